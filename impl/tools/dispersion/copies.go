package dispersion

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
)

const (
	nodeConnTimeout = 5 * time.Second
	nodeTimeout     = 15 * time.Second
	// maxSilentDevices is the number of consecutive devices that may fail to respond before
	// their node is skipped for the rest of the round.
	maxSilentDevices = 3
)

// sample is the container or object that represents a partition.
type sample struct {
	part  uint32
	path  swift.Path
	nodes []*ring.Device
}

// sampleCopy is the expected copy of a sample on one device.
type sampleCopy struct {
	*sample
	index  int // of the sample
	device *ring.Device
}

func (c sampleCopy) String() string { return c.device.Addr() + "/" + c.device.Device }

// copyCounter counts the copies of samples. It sends one request at a time to each node, and
// queries a limited number of nodes concurrently. Failed requests are retried after the node's
// other requests, so an unresponsive device delays no others. It is abandoned after about two
// minutes.
type copyCounter struct {
	client     *backend.Client
	header     http.Header
	retries    int
	slots      chan struct{} // semaphore for requests in flight
	progress   *progress
	printError func(format string, args ...any)
	debug      bool

	mu struct {
		sync.Mutex
		found    []int           // copies, by sample
		pending  []int           // copies without a result yet, by sample
		reported map[string]bool // device errors already printed
	}
}

// count checks all copies and returns the number found for each sample.
func (c *copyCounter) count(ctx context.Context, h *host.Host, samples []sample) []int {
	c.client = backend.New(h.NodeNet(), backend.Config{ConnTimeout: nodeConnTimeout, NodeTimeout: nodeTimeout})
	defer c.client.Close()
	c.mu.found, c.mu.pending = make([]int, len(samples)), make([]int, len(samples))
	c.mu.reported = map[string]bool{}
	nodes := map[string][]sampleCopy{}
	for i := range samples {
		s := &samples[i]
		c.mu.pending[i] = len(s.nodes)
		for _, d := range s.nodes {
			nodes[d.Addr()] = append(nodes[d.Addr()], sampleCopy{s, i, d})
		}
	}
	var wg sync.WaitGroup
	for addr, copies := range nodes {
		wg.Go(func() { c.checkNode(ctx, addr, copies) })
	}
	wg.Wait()
	return c.mu.found
}

// checkNode checks the copies on one node.
func (c *copyCounter) checkNode(ctx context.Context, addr string, copies []sampleCopy) {
	pause := initialBackoff
	for try := 0; len(copies) > 0; try++ {
		if try > 0 {
			if try > c.retries || host.Sleep(ctx, pause) != nil {
				c.printError("ERROR: %s: Giving up on %d copies", addr, len(copies))
				for _, one := range copies {
					c.record(one, false, 0)
				}
				return
			}
			pause *= 2
		}
		copies = c.round(ctx, copies, try)
	}
}

// round checks each copy once and returns those to retry, with the ones that it skipped first.
func (c *copyCounter) round(ctx context.Context, copies []sampleCopy, try int) []sampleCopy {
	var untried, tried []sampleCopy
	silent, inARow := map[string]bool{}, 0
	for _, one := range copies {
		if silent[one.device.Device] || inARow == maxSilentDevices {
			untried = append(untried, one)
			continue
		}
		status, err := c.head(ctx, one)
		if err == nil {
			inARow = 0
		}
		switch {
		case err != nil:
			c.printError("ERROR: %s: %v", one, err)
			silent[one.device.Device] = true
			inARow++
			tried = append(tried, one)
		case status/100 == 5 && status != http.StatusInsufficientStorage:
			c.printError("ERROR: %s: /%d%s gave status %d", one, one.part, one.path, status)
			tried = append(tried, one)
		default:
			c.reportStatus(one, status)
			c.record(one, status/100 == 2, try)
		}
	}
	return append(untried, tried...)
}

func (c *copyCounter) head(ctx context.Context, one sampleCopy) (status int, err error) {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	resp, err := c.client.Do(ctx, &backend.Request{
		Method: http.MethodHead, Addr: one.device.Addr(), Header: c.header,
		Path: fmt.Sprintf("/%s/%d%s", one.device.Device, one.part, one.path),
	})
	if err != nil {
		return 0, err
	}
	resp.Discard()
	return resp.Status, nil
}

// reportStatus prints an error for a final status that means the copy is missing. 404 (with
// debug) and 507 are printed once per device.
func (c *copyCounter) reportStatus(one sampleCopy, status int) {
	text := ""
	switch {
	case status/100 == 2, status == http.StatusNotFound && !c.debug:
		return
	case status == http.StatusNotFound:
		text = "returned a 404"
	case status == http.StatusInsufficientStorage:
		text = "is unmounted -- its copies count as missing until it is remounted or removed from the ring"
	default:
		c.printError("ERROR: %s: /%d%s gave status %d", one, one.part, one.path, status)
		return
	}
	line := fmt.Sprintf("ERROR: %s %s", one, text)
	c.mu.Lock()
	reported := c.mu.reported[line]
	c.mu.reported[line] = true
	c.mu.Unlock()
	if !reported {
		c.printError("%s", line)
	}
}

// record records the result for one copy.
func (c *copyCounter) record(one sampleCopy, found bool, retries int) {
	c.mu.Lock()
	c.mu.pending[one.index]--
	complete := 0
	if c.mu.pending[one.index] == 0 {
		complete = 1
	}
	if found {
		c.mu.found[one.index]++
	} else {
		retries = 0
	}
	c.mu.Unlock()
	c.progress.add(complete, retries)
}
