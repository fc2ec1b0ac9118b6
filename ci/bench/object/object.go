// Package object compares the apus object server with that of Debian's Python Swift: PUT and
// GET of 4 KiB with 32 clients, sent directly to one object server with one device. It fails
// unless apus is at least --factor times as fast.
//
// Both servers run at the same time on the file system that holds --dir, on separate devices,
// with as many processes as Swift's documentation recommends (one worker per core for Python
// Swift; apus needs one process). Rounds alternate between them, and the table shows the
// medians of the rounds. In both, a PUT is durable (fsync) before the response. Nothing is
// deleted before the end: after bulk deletions ext4 creates files slowly for minutes, so one
// round would slow down another.
//
// The client shares the machine with the servers and takes the same CPU time from both, so the
// cheaper a server is, the more the client masks its advantage. The table therefore shows CPU time
// per request for both client and server. The latter is that of the server and its children, which
// a busy machine distorts less than the rate.
package object

import (
	"context"
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
)

const (
	partPower = 10
	size      = 4 << 10
	// readObjects is the number of objects that GETs choose from.
	readObjects  = 256
	policyHeader = "X-Backend-Storage-Policy-Index: 0\r\n"
)

// bench is one run.
type bench struct {
	*load.Run
	clients int
	factor  float64
	methods []string
	clock   atomic.Int64 // gives every PUT a later timestamp and a new name
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b := &bench{Run: r}
	r.RoundFlags(5, 3*time.Second)
	r.IntFlag(&b.clients, "clients", 32, 1, "concurrent connections")
	r.Flags.StringSliceVar(&b.methods, "methods", []string{"PUT", "GET"}, "rows: PUT, GET")
	r.Flags.Float64Var(&b.factor, "factor", 5, "minimum speedup of apus over Python Swift")
	r.Require(func() error { return load.CheckNames("--methods", b.methods, []string{"PUT", "GET"}) })
	r.Require(peer.CheckPythonSwift)
	return b.run
}

func (b *bench) run(ctx context.Context) error {
	runtime.GOMAXPROCS(1) // enough for the clients; idle threads would take time from the servers
	var gets []load.Request
	for i := range readObjects {
		gets = append(gets, request("GET", fmt.Sprint("read-", i), make([]byte, size)))
	}
	var servers []*load.Endpoint
	for _, m := range []peer.Implementation{peer.Apus, peer.PythonSwift} {
		e, err := b.start(ctx, m, gets)
		if err != nil {
			return fmt.Errorf("%s: %w", m, err)
		}
		servers = append(servers, e)
	}
	bodies := make([][size]byte, b.clients)
	results, err := load.Alternate(b.Run, b.methods, servers, func(method string, e *load.Endpoint) (load.Sample, error) {
		return e.MeasureRequests(ctx, load.Row{Op: load.Operation(method), Clients: b.clients}, b.Length, func(client int) load.Request {
			if method == "GET" {
				return gets[rand.IntN(readObjects)]
			}
			return b.put(request(method, fmt.Sprint("put-", b.clock.Add(1)), bodies[client][:]))
		})
	})
	if err != nil {
		return err
	}
	t := load.NewTable(fmt.Sprint("4 KiB, ", b.clients, " clients | server | ops/s | p50 ms | p99 ms | server CPU µs | client CPU µs | ratio | at least ", b.factor))
	for i, method := range b.methods {
		ours, theirs := results[i][0].Median(), results[i][1].Median()
		ratio := ours.PerSec / theirs.PerSec
		t.Add(method, "apus", ours.PerSec, ours.P50, ours.P99, ours.CPU.Microseconds(), ours.ClientCPU.Microseconds(), ratio, b.Target(method, ratio >= b.factor))
		t.Add("", "swift "+peer.Version, theirs.PerSec, theirs.P50, theirs.P99, theirs.CPU.Microseconds(), theirs.ClientCPU.Microseconds())
	}
	b.Print(t)
	return nil
}

// start starts an object server, and stores the objects that gets read.
func (b *bench) start(ctx context.Context, m peer.Implementation, gets []load.Request) (*load.Endpoint, error) {
	l, err := b.WriteNodes(string(m), 1, partPower, load.ServerOptions(runtime.NumCPU(), "ERROR"))
	if err != nil {
		return nil, err
	}
	d, err := b.Serve(ctx, m, l.Nodes[0], "object")
	if err != nil {
		return nil, err
	}
	e, stored := &load.Endpoint{Name: string(m), Host: d.Addr, Flush: b.Sync, CPU: func() time.Duration { return load.CPUTime(d.PIDs()...) }}, 0
	_, err = e.MeasureRequests(ctx, load.Row{Clients: 1, MaxOps: len(gets) - 1}, time.Hour, func(int) load.Request {
		stored++
		return b.put(gets[stored-1])
	})
	return e, err
}

// request returns a backend request for an object, and writes the name to the start of its body. Every body must
// be different: ext4 finds extended attribute blocks to share by a weak hash, and the metadata of identical bodies,
// which differs in only a few digits, maps to the same few hashes. A server would spend its time comparing them.
func request(method, name string, body []byte) load.Request {
	path := "/AUTH_bench/c/" + name
	sum := md5.Sum([]byte(path + load.HashSuffix))
	copy(body, name)
	partition := binary.BigEndian.Uint32(sum[:4]) >> (32 - partPower)
	return load.Request{Method: method, Path: fmt.Sprint("/d1/", partition, path), Header: policyHeader, Status: 200, Body: body}
}

// put turns q into a PUT with a new timestamp.
func (b *bench) put(q load.Request) load.Request {
	n := b.clock.Add(1)
	q.Method, q.Status = "PUT", 201
	q.Header += fmt.Sprintf("X-Timestamp: %d.%05d\r\nContent-Type: application/octet-stream\r\n", 1700000000+n/100000, n%100000)
	return q
}
