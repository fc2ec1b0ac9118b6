package backend

import (
	"net/http"
	"strings"

	"apus/impl/daemon"
	"apus/impl/web"
	"apus/sim/message"
)

// hideMajority lets daemons read the state of the round's container from only one replica, which may have the wrong policy.
func (rd *round) hideMajority() (end func()) {
	spared := pick(rd.rng, rd.lastReplica(rd.container), rd.lastReplica(rd.container), rd.anyNode())
	rd.hidden.Store(rd.container)
	endNoise := rd.setNoise(message.Noise{
		Server: daemon.ContainerServer, Method: http.MethodHead, Path: rd.container.path.String(), Spared: rd.name(spared), OneIn: 1, Effect: message.Fail,
	})
	return func() {
		endNoise()
		rd.hidden.Store(nil)
	}
}

// observeDeletion reports a daemon that deletes an object, or its entry in the reconciler's queue, during hideMajority.
func (r *run) observeDeletion(node string, req *web.Request) {
	c := r.hidden.Load()
	if c == nil || req.Method != http.MethodDelete || message.Tag(req.Header.Get("X-Trans-Id")) == clientTag || r.failed() {
		return
	}
	if strings.Contains(req.Path, c.path.String()+"/") {
		r.violate("copies/removed", nil, "%s gets a DELETE of %q from a daemon, although no majority has confirmed the policy of %q", node, req.Path, c.path)
	}
}
