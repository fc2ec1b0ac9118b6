package cluster

import (
	"net/http"
	"sync"
	"time"

	"apus/sim/keystone"
)

// KeystoneService adapts a simulated Keystone to [Service].
func KeystoneService(server *keystone.Server) Service { return &keystoneService{server: server} }

type keystoneService struct {
	server *keystone.Server
	mu     struct {
		sync.Mutex
		fault keystone.Fault
	}
}

func (k *keystoneService) Start() (func(), error) { return k.server.Stop, k.server.Start() }

func (k *keystoneService) SetDown(down bool) {
	if down {
		k.server.Stop()
	} else if err := k.server.Start(); err != nil {
		panic("cluster: nothing else listens on Keystone's machine, yet: " + err.Error())
	}
}

func (k *keystoneService) SetDelay(d time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.fault.Delay = d
	k.server.SetFault(k.mu.fault)
}

func (k *keystoneService) SetFailing(failing bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.fault.Status = 0; failing {
		k.mu.fault.Status = http.StatusInternalServerError
	}
	k.server.SetFault(k.mu.fault)
}
