package consistency

import (
	"context"
	"sync"

	"apus/conformance/spec"
)

// ReadBack reads and lists every key through every endpoint, to detect lost writes. Each version is read through one endpoint.
func (s *Session) ReadBack(ctx context.Context) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	var reads []spec.Request
	for _, name := range s.workload.writtenKeys() {
		reads = append(reads, spec.Request{Kind: spec.Get, Key: name})
		if s.options.has(Tags) {
			reads = append(reads, spec.Request{Kind: spec.GetTags, Key: name})
		}
	}
	reads = append(reads, s.workload.finalListings()...)
	var readers sync.WaitGroup
	var claimed sync.Map // the versions that a reader has taken on
	for id, e := range s.endpoints {
		readers.Go(func() {
			if len(s.options.Faults) > 0 {
				e.awaitRecovery(ctx)
			}
			for _, r := range reads {
				for _, entry := range s.readFinally(ctx, id, r).Entries {
					if entry.VersionID == "" || entry.Marker || entry.Latest {
						continue
					}
					if _, taken := claimed.LoadOrStore(entry, true); !taken {
						s.readFinally(ctx, id, spec.Request{Kind: spec.Get, Key: entry.Key, VersionID: entry.VersionID})
					}
				}
			}
		})
	}
	readers.Wait()
}

// readFinally sends a read to one endpoint, and repeats it if the store responds with an error.
func (s *Session) readFinally(ctx context.Context, endpoint int, r spec.Request) spec.Response {
	const attempts = 3
	for n := 1; ; n++ { // once the time is up, the history still gets the read, as one that was not sent
		op := Op{Client: endpoint, Request: r, Final: true}
		s.record(ctx, s.endpoints[endpoint], &op, "")
		if op.HasResult() || op.Status == noConnection || ctx.Err() != nil || n == attempts {
			return op.Response
		}
		wait(ctx, s.options.ErrorPause)
	}
}

// awaitRecovery waits until the endpoint serves a read again, but no longer than a request may take.
func (e *endpoint) awaitRecovery(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	for {
		op := Op{Request: spec.Request{Kind: spec.Get, Key: probeKey}}
		e.do(ctx, &op, "")
		if op.HasResult() || !wait(ctx, e.ErrorPause) {
			return
		}
	}
}
