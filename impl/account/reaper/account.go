package reaper

import (
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/web"
)

// reapAccount reaps this node's share of an account.
func (p *pass) reapAccount(ctx context.Context, db *store.Account, info *broker.AccountInfo, at placement) {
	watch := host.StartStopwatch()
	states, early := p.replicaStates(ctx, info, at)
	switch {
	case ctx.Err() != nil:
		return
	case tooEarly(early, len(states)):
		return // this node's clock is fast
	case !safeToReap(states, info.PutTimestamp.After(info.DeleteTimestamp)):
		rare.AccountAlone.Hit()
		p.host.Log.Warn("Not reaping account " + info.Account + ": it is deleted on this node, but other nodes have recreated it or too few responded")
		return
	}
	if assert.Check(info.StatusDeleted() && !slices.Contains(states, recreated), "only an account that is deleted and not recreated is reaped", info, states) != nil {
		return
	}
	p.host.Log.Info("Beginning pass on account " + info.Account)
	a := &accountJob{pass: p, name: info.Account, at: at, slices: assignSlices(states, at.own)}
	err := a.containers(ctx, db)
	if ctx.Err() != nil {
		return
	}
	state := "Completed"
	if err != nil {
		state = "Incomplete"
		p.host.Log.Error("Exception with account "+info.Account, "error", err)
	}
	p.host.Log.Info(fmt.Sprintf("%s pass on account %s%s, elapsed: %.02fs", state, info.Account, &a.tally, watch.Elapsed().Seconds()))
	p.events.EmitTiming(event.Timing{Name: "timing", Duration: watch.Elapsed()})
	if a.tally.count("containers_remaining") > 0 && p.age(info) >= p.delay+p.warnAfter {
		p.host.Log.Warn(fmt.Sprintf("Account %s has not been reaped since %s", info.Account, info.DeleteTimestamp.ISO()))
	}
}

// accountJob is the state of one account while it is reaped.
type accountJob struct {
	*pass
	name   string
	at     placement
	slices []bool // for each primary, whether this node reaps its containers
	tally  tally
}

// pageSize is how many containers per slice are listed at a time.
const pageSize = 1000

func (a *accountJob) containers(ctx context.Context, db *store.Account) error {
	marker := ""
	for ctx.Err() == nil {
		var page []broker.ContainerEntry
		err := db.View(ctx, func(x *broker.AccountTx) (err error) {
			limit := perturb.Choose(perturb.ReaperPageOfOne, pageSize*len(a.at.nodes), 1)
			page, err = x.List(broker.ListOptions{Limit: limit, Marker: marker, AllowReserved: true})
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		var g panics.Group
		g.SetLimit(a.concurrent)
		for _, c := range page {
			if a.slices[slice(c.Name, len(a.slices))] && ctx.Err() == nil {
				g.Go(func() error {
					a.container(ctx, c.Name)
					return nil
				})
			}
		}
		_ = g.Wait() // the functions return no errors
		marker = page[len(page)-1].Name
	}
	return nil
}

// slice assigns a container to a primary. It uses upstream's hash, so that apus and Python
// Swift reapers can share the work.
func slice(container string, primaries int) (n int) {
	for _, b := range md5.Sum([]byte(container)) {
		n = (n*256 + int(b)) % primaries
	}
	return n
}

// replicaState is the state of an account on one primary.
type replicaState int

const (
	unavailable    replicaState = iota // no usable response
	missedDeletion                     // the node has missed the deletion
	recreated                          // the account was recreated after the deletion
	deleted                            // the account is deleted
)

// replicaStates queries the primaries of a locally deleted account. early is the number of
// nodes by whose clocks delay_reaping has not yet passed.
func (p *pass) replicaStates(ctx context.Context, info *broker.AccountInfo, at placement) (states []replicaState, early int) {
	states = make([]replicaState, len(at.nodes))
	var waits atomic.Int64
	var wg panics.WaitGroup
	for i, dev := range at.nodes {
		if i == at.own {
			states[i] = deleted
			continue
		}
		wg.Go(func() {
			resp, err := p.request(ctx, http.MethodHead, dev, at.part, swift.Path{Account: info.Account}, "", http.Header{})
			if err != nil {
				return
			}
			resp.Discard()
			if now, ok := web.ParseDate(resp.Header.Get("Date")); ok && p.delay > 0 && now.Sub(info.DeleteTimestamp.Time()) <= p.delay {
				waits.Add(1)
			}
			created, err := swift.ParseTimestamp(resp.Header.Get("X-Put-Timestamp"))
			switch {
			case strings.EqualFold(resp.Header.Get("X-Account-Status"), "deleted"):
				states[i] = deleted
			case resp.OK() && err == nil && created.After(info.DeleteTimestamp):
				states[i] = recreated
			case resp.OK() || resp.Status == http.StatusNotFound:
				states[i] = missedDeletion
			}
		})
	}
	wg.Wait()
	return states, int(waits.Load())
}

// tooEarly reports whether enough nodes consider it too early to reap the account that the
// reaper must wait.
func tooEarly(early, nodes int) bool { return early >= swift.WriteQuorum(nodes) }

// safeToReap reports whether an account may be reaped. A node that was down for a long time
// may hold the database of an account that was deleted, reclaimed by the other nodes and
// recreated. So no node may report it as recreated, and a majority must respond.
//
// putIsNewer means that the local database has a put timestamp after its deletion. Replication
// merges timestamps but not the status, so any one replica may then be the live account, and all
// primaries must report the deletion.
func safeToReap(states []replicaState, putIsNewer bool) bool {
	count := map[replicaState]int{}
	for _, v := range states {
		count[v]++
	}
	if putIsNewer {
		return count[deleted] == len(states)
	}
	return count[recreated] == 0 && len(states)-count[unavailable] >= swift.Majority(len(states))
}

// assignSlices returns, for each primary, whether this node reaps its containers. A node reaps
// its own and, if it is the first node that has the deletion, those of the nodes that do not.
func assignSlices(states []replicaState, own int) []bool {
	first := 0
	for states[first] != deleted {
		first++
	}
	mine := make([]bool, len(states))
	for i, v := range states {
		mine[i] = i == own || own == first && v != deleted
		rare.AccountHalfDeleted.HitIf(mine[i] && i != own)
	}
	return mine
}
