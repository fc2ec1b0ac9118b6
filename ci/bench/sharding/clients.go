package sharding

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

const (
	// Every second PUT overwrites one of hotObjects, which halves the disk space that objects need.
	hotObjects = 5000
	// listPause is the time between the pages of the client that lists. One page in largeEvery is large.
	listPause            = 100 * time.Millisecond
	smallPage, largePage = 1000, 10_000
	largeEvery           = 5
	// addedMark is in the name of every object that a client has written.
	addedMark = "~"
)

// clients is the load on the container.
type clients struct {
	*cluster
	initial   names
	next, put atomic.Int64 // PUTs begun and acknowledged

	mu    sync.Mutex
	added map[string]bool
	pages map[int][]time.Duration // by limit
}

// putObjects writes objects all over the namespace until ctx ends, each at one of the ticks. A tick
// at which all clients are busy is lost.
func (l *clients) putObjects(ctx context.Context, ticks <-chan time.Time) error {
	for <-ticks; ctx.Err() == nil; <-ticks {
		i := int(l.next.Add(1))
		if i%2 == 0 {
			i %= 2 * hotObjects
		}
		name := fmt.Sprint(l.initial.at(i*2_654_435_761%l.initial.count), addedMark, i)
		if _, _, err := l.do(http.MethodPut, "/"+name); err != nil {
			return err
		}
		l.put.Add(1)
		l.mu.Lock()
		l.added[name] = true
		l.mu.Unlock()
	}
	return nil
}

// listPages reads pages from random markers until ctx ends. No page may skip or repeat an initial name.
func (l *clients) listPages(ctx context.Context) error {
	for turn := 1; host.Sleep(ctx, listPause) == nil; turn++ {
		limit := smallPage
		if turn%largeEvery == 0 {
			limit = largePage
		}
		at, begun := rand.IntN(l.initial.count-limit), time.Now()
		page, err := l.page(l.initial.at(at), limit)
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.pages[limit] = append(l.pages[limit], time.Since(begun))
		l.mu.Unlock()
		if len(page) != limit {
			return fmt.Errorf("the page after %q has %d names instead of %d", l.initial.at(at), len(page), limit)
		}
		for _, name := range page {
			if strings.Contains(name, addedMark) {
				continue
			}
			if at++; name != l.initial.at(at) {
				return fmt.Errorf("a page has %q instead of %q", name, l.initial.at(at))
			}
		}
	}
	return nil
}

// takePages returns the sorted latencies of the pages since the last call.
func (l *clients) takePages() map[int][]time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	pages := l.pages
	l.pages = map[int][]time.Duration{}
	for _, took := range pages {
		slices.Sort(took)
	}
	return pages
}

// addedNames returns the names that were written, in order. The clients must have stopped.
func (l *clients) addedNames() []string { return slices.Sorted(maps.Keys(l.added)) }

// rate waits for the given time, and returns the PUTs per second meanwhile.
func (l *clients) rate(ctx context.Context, length time.Duration) (float64, error) {
	before, begun := l.put.Load(), time.Now()
	err := host.Sleep(ctx, length)
	return float64(l.put.Load()-before) / time.Since(begun).Seconds(), err
}
