package expirer

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"apus/impl/client/backend"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxClockLead is how far the expirer's clock may be ahead of the servers' while it applies lifecycle rules.
const maxClockLead = 5 * time.Minute

// compareClocks returns an error if this machine's clock is ahead of most of the servers that have the list of
// buckets and respond. Rules would then delete objects early, even locked ones, and with tombstones from the
// future, which hide the uploads that follow.
func (x *Expirer) compareClocks(ctx context.Context) error {
	r, err := x.rings.Ring("container")
	if err != nil {
		return err
	}
	client := backend.New(x.host.Net, x.nodes)
	defer client.Close()
	var agree, behind int
	var lead time.Duration
	for _, dev := range r.Primaries(r.Partition(x.swift.Hasher.Hash(swift.Path{Account: registry.Account, Container: registry.Container}))) {
		now := x.host.Clock.Now()
		resp, err := client.Do(ctx, &backend.Request{Method: http.MethodOptions, Addr: dev.ReplicationAddr(), Path: "/", Header: http.Header{"User-Agent": {Agent}}})
		if err != nil {
			continue
		}
		resp.Discard()
		if theirs, ok := web.ParseDate(resp.Header.Get("Date")); ok && now.Sub(theirs) > maxClockLead {
			behind, lead = behind+1, now.Sub(theirs)
		} else if ok {
			agree++
		}
	}
	if isOutvoted(agree, behind) {
		return fmt.Errorf("this machine's clock is %v ahead of the container servers'; correct the one that is wrong", lead.Round(time.Second))
	}
	return nil
}

// isOutvoted reports whether a clock is wrong, given the numbers of servers that agree with it and that are
// behind it. A tie counts against it, because a server that agrees may be on the same machine.
func isOutvoted(agree, behind int) bool { return behind > 0 && behind >= agree }
