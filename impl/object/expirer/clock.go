package expirer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"apus/impl/client/backend"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxClockLead is how far the expirer's clock may be ahead of the servers' while it applies lifecycle rules.
const maxClockLead = 5 * time.Minute

// compareClocks returns an error unless a majority of the machines that have the list of buckets confirm that this
// machine's clock is not ahead. Rules would otherwise delete objects early, even locked ones, and with tombstones
// from the future, which hide the uploads that follow.
func (x *Expirer) compareClocks(ctx context.Context) error {
	r, err := x.rings.Ring("container")
	if err != nil {
		return err
	}
	client := backend.New(x.host.NodeNet(), x.nodes)
	defer client.Close()
	servers := r.Primaries(r.Partition(x.swift.Hasher.Hash(swift.Path{Account: registry.Account, Container: registry.Container})))
	machines, agree, failures := map[string]bool{}, map[string]bool{}, []error{}
	for _, dev := range servers {
		machine, _, _ := net.SplitHostPort(dev.ReplicationAddr()) // the ring joins a valid host and port
		machines[machine] = true
		now := x.host.Clock.Now()
		resp, err := client.Do(ctx, &backend.Request{Method: http.MethodOptions, Addr: dev.ReplicationAddr(), Path: "/", Header: http.Header{"User-Agent": {Agent}}})
		if err != nil {
			failures = append(failures, err)
			continue
		}
		resp.Discard()
		if theirs, _ := web.ParseDate(resp.Header.Get("Date")); now.Sub(theirs) <= maxClockLead {
			agree[machine] = true
		} else {
			failures = append(failures, fmt.Errorf("%s has the time %q, and this machine %q; correct the clock that is wrong",
				dev.ReplicationAddr(), resp.Header.Get("Date"), now.UTC().Format(http.TimeFormat)))
		}
	}
	if len(agree) < swift.Majority(len(machines)) {
		return fmt.Errorf("only %d of %d machines confirm this machine's clock: %w", len(agree), len(machines), errors.Join(failures...))
	}
	return nil
}
