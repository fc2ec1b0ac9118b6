package main

import (
	"context"
	"fmt"
)

// memoryLimit returns the limit on the proxy's resident memory while it serves the slow
// readers.
func (o options) memoryLimit() int64 {
	const base = 200 << 20
	if o.ecType != "" {
		return base + int64(o.readers)*2*segment
	}
	return base
}

// watchMemory reads a huge object with many slow clients and fails if the proxy's resident
// memory exceeds the limit.
func (s *side) watchMemory(ctx context.Context, readers int, memoryLimit int64) error {
	peak, err := s.load.SlowReaders(ctx, readers, s.cluster.Proxies[0])
	if err != nil {
		return fmt.Errorf("%w\n%s", err, s.cluster.Logs())
	}
	fmt.Printf("proxy memory with %d slow readers of 1 GiB: peak %d MiB (limit %d MiB)\n", readers, peak>>20, memoryLimit>>20)
	if peak > memoryLimit {
		return fmt.Errorf("the proxy used %d MiB for %d slow readers, more than the limit of %d MiB", peak>>20, readers, memoryLimit>>20)
	}
	return nil
}
