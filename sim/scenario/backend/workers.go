package backend

import (
	"context"
	"fmt"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/scenario/harness"
)

// secondPort is added to the port of a server for its second worker.
const secondPort = 100

// startSecondWorker runs another server on the disks of the round's node, as during a reload or with a separate
// replication network. It gets half of the requests until stop is called.
func (rd *round) startSecondWorker() (stop func()) {
	kind, ring := daemon.ContainerServer, "container"
	if rd.hot[0].isObject() {
		kind, ring = daemon.ObjectServer, rd.hot[0].ring()
	}
	_, port := harness.Locate(rd.cluster, ring, rd.hot[0].path)
	ctx, cancel := context.WithCancel(rd.ctx)
	done := make(chan struct{})
	rd.note(nil, "a second %s starts on %s", kind, rd.name(rd.node))
	go func() {
		defer close(done)
		err := rd.cluster.RunKillable(ctx, rd.node, kind, map[string]string{"bind_port": fmt.Sprint(port + secondPort)}, func(_ *host.Host, kill func()) {
			rd.onCrash(rd.node, func() { kill(); cancel() })
		})
		rd.note(nil, "the second %s has stopped: %.200v", kind, err) // a fault may have kept it from closing its files
	}()
	time.Sleep(100 * time.Millisecond) // until it listens
	rd.secondWorker = func(req request) bool {
		return ctx.Err() == nil && req.node == rd.node && req.ring == ring && rd.oneIn(2)
	}
	return func() {
		cancel()
		<-done
	}
}

// do is like run.do, but may choose the second worker.
func (rd *round) do(req request) response {
	if req.second = rd.secondWorker != nil && rd.secondWorker(req); req.second {
		req.remark += ", second worker"
	}
	return rd.run.do(rd.ctx, req)
}

// onCrash adds a function that ends a process when its node crashes.
func (rd *round) onCrash(node int, kill func()) { rd.kills[node] = append(rd.kills[node], kill) }

// killDaemons ends the processes of a node that the cluster does not manage.
func (rd *round) killDaemons(node int) {
	for _, kill := range rd.kills[node] {
		kill()
	}
}
