package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Timing of the scenarios that run single passes.
const (
	manualPassInterval = 10000 * time.Hour // so long that daemons run only on request
	replicaReclaimAge  = 6 * time.Hour
	writeAge           = time.Hour // how far in the past the writes are dated
)

// replicaRun is a cluster whose daemons run single passes.
type replicaRun struct {
	world  *engine.World
	c      *cluster.Cluster
	rng    *rand.Rand
	http   *http.Client
	report *engine.Report
	ticks  int64 // timestamp of the latest write
}

// next returns the timestamp for the next write.
func (s *replicaRun) next() swift.Timestamp {
	if s.ticks == 0 {
		s.ticks = swift.TimestampOf(s.c.Host(0).Clock.Now().Add(-writeAge)).Ticks()
	}
	s.ticks += 1 + s.rng.Int64N(swift.TicksPerSecond)
	return swift.NewTimestamp(s.ticks, 0)
}

// change is a write that each replica may or may not receive.
type change struct {
	method string
	path   swift.Path
	body   string
	header harness.Header
}

// send sends a change to a node's storage server for the given ring.
func (s *replicaRun) send(ctx context.Context, node int, ring string, what change) error {
	hashed, port := what.path, 6200
	switch ring {
	case "account":
		hashed, port = swift.Path{Account: hashed.Account}, 6202
	case "container":
		hashed, port = swift.Path{Account: hashed.Account, Container: hashed.Container}, 6201
	}
	part := s.c.Ring(ring).Partition(s.c.Hasher().Hash(hashed))
	url := fmt.Sprintf("http://%s:%d/d1/%d%s", s.c.Nodes()[node].IP, port, part, swift.QuotePath(what.path.String()))
	req, err := http.NewRequestWithContext(ctx, what.method, url, strings.NewReader(what.body))
	if err != nil {
		return err
	}
	for k, v := range what.header {
		req.Header.Set(k, v)
	}
	resp, err := s.http.Do(req)
	if err != nil {
		return err
	}
	s.report.Requests++
	if resp.StatusCode >= 500 || resp.StatusCode == http.StatusBadRequest {
		err = fmt.Errorf("%s %s %v returned %s", what.method, url, what.header, resp.Status)
	}
	return errors.Join(err, resp.Body.Close())
}

// passErrors runs one pass and returns its errors, logged or returned.
func (s *replicaRun) passErrors(ctx context.Context, kind daemon.Kind, node int, tamper func(*host.Host)) (errs []string) {
	var log harness.ErrorLog
	err := s.c.Once(ctx, node, kind, func(h *host.Host) {
		log.Handler = h.Log.Handler()
		h.Log = slog.New(&log)
		if tamper != nil {
			tamper(h)
		}
	})
	log.Mu.Lock()
	defer log.Mu.Unlock()
	if err != nil {
		return append(log.Errors, err.Error())
	}
	return log.Errors
}
