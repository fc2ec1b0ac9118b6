//go:build linux && !portable && !race

package aio_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	invariants "apus/impl/assert"
)

// Unlike rates, allocations and system calls are the same on every machine. The bounds are about a tenth above them.
// They exclude the work that timers start, whose share of a request grows with the load on the machine.
func TestCostOfSmallRequests(t *testing.T) {
	defer invariants.AsInProduction()()
	type cost struct{ allocations, systemCalls float64 }
	for _, c := range []struct {
		name     string
		config   aio.Config
		put, get cost
	}{
		{"three eventual replicas", aio.Config{Consistency: aio.Eventual}, cost{1420, 160}, cost{335, 21}},
		{"one strong replica", aio.Config{Nodes: 1, Consistency: aio.Strong}, cost{950, 57}, cost{390, 25}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if testing.Short() && c.config.Nodes != 1 {
				t.Skip("writes three times as much; run by make test-long")
			}
			c.config.Dir, c.config.Reconfigure, c.config.Buckets = t.TempDir(), true, oneBucket()
			require.NoError(t, aiotest.Start(t, c.config).Close())
			removeDaemons(t, c.config.Dir)
			r := newReplayer(t, aiotest.Start(t, c.config))
			r.send(r.requests("PUT", "warm", 1500)) // creates the partitions
			for i, want := range []cost{c.put, c.get} {
				method := []string{"PUT", "GET"}[i]
				if method == "GET" {
					r.send(r.requests(method, "a", 300), r.requests(method, "b", 300)) // fills the caches
				}
				got := cost{r.allocations(r.requests(method, "a", 300)), r.systemCalls(r.requests(method, "b", 300))}
				t.Logf("%s: %.0f allocations, %.0f system calls", method, got.allocations, got.systemCalls)
				assert.LessOrEqual(t, got.allocations, want.allocations, "allocations of a %s", method)
				assert.LessOrEqual(t, got.systemCalls, want.systemCalls, "system calls of a %s", method)
			}
		})
	}
}

// removeDaemons leaves a cluster only its servers and updaters.
func removeDaemons(t *testing.T, dir string) {
	files, err := filepath.Glob(dir + "/etc/node*/*-server.conf")
	require.NoError(t, err)
	background := regexp.MustCompile(`(?ms)^\[(account|container|object)-.*`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, background.ReplaceAll(text, nil), 0o600))
	}
	require.NoError(t, os.Remove(dir+"/etc/node1/container-reconciler.conf"))
}

// replayer sends signed S3 requests for objects of 4 KiB, one at a time and without allocating.
type replayer struct {
	t       testing.TB
	cluster *aio.Cluster
	conn    net.Conn
	in      *bufio.Reader
}

func newReplayer(t testing.TB, c *aio.Cluster) *replayer {
	conn, err := net.Dial("tcp", strings.TrimPrefix(c.Endpoint, "http://"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return &replayer{t, c, conn, bufio.NewReaderSize(conn, 16<<10)}
}

func (r *replayer) requests(method, prefix string, n int) (all [][]byte) {
	for i := range n {
		body := map[string]string{"PUT": fmt.Sprintf("%4096d", i)}[method]
		req, err := http.NewRequest(method, fmt.Sprint(r.cluster.Endpoint, "/bucket/", prefix, i), strings.NewReader(body))
		require.NoError(r.t, err)
		req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		keys := aws.Credentials{AccessKeyID: r.cluster.AccessKey, SecretAccessKey: r.cluster.SecretKey}
		require.NoError(r.t, v4.NewSigner().SignHTTP(req.Context(), keys, req, "UNSIGNED-PAYLOAD", "s3", r.cluster.Region, time.Now()))
		var text bytes.Buffer
		require.NoError(r.t, req.Write(&text))
		all = append(all, text.Bytes())
	}
	return all
}

func (r *replayer) send(batches ...[][]byte) {
	for _, requests := range batches {
		for _, request := range requests {
			_, err := r.conn.Write(request)
			line, _ := r.in.ReadSlice('\n')
			if err != nil || !bytes.HasPrefix(line, []byte("HTTP/1.1 200")) {
				r.t.Fatalf("%.40q: %q, %v", request, line, err)
			}
			for len(line) > len("\r\n") {
				line, _ = r.in.ReadSlice('\n')
			}
			if request[0] == 'G' {
				_, _ = r.in.Discard(4096) // the next response shows a failure
			}
		}
	}
}

func (r *replayer) allocations(requests [][]byte) float64 {
	return r.least(requests, func(batch [][]byte) float64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r.send(batch)
		runtime.ReadMemStats(&after)
		return float64(after.Mallocs - before.Mallocs)
	})
}

// least returns the count of a request that no timer has disturbed. That is the tenth percentile, because the lowest
// counts are those of requests whose last steps have been counted with the next.
func (r *replayer) least(requests [][]byte, count func([][]byte) float64) float64 {
	var counts []float64
	for one := range slices.Chunk(requests, 1) {
		counts = append(counts, count(one))
	}
	slices.Sort(counts)
	return counts[len(counts)/10]
}

// systemCalls counts the calls on files and sockets, including the client's two or three.
func (r *replayer) systemCalls(requests [][]byte) float64 {
	if _, err := exec.LookPath("strace"); err != nil && os.Getenv("CI") == "" {
		r.t.Skip("counting system calls needs strace")
	}
	_ = unix.Prctl(unix.PR_SET_PTRACER, unix.PR_SET_PTRACER_ANY, 0, 0, 0) // only Yama needs it
	trace := filepath.Join(r.t.TempDir(), "trace")
	strace := exec.Command("strace", "-f", "-o", trace, "-e", "trace=%file,%desc,%network,getppid", "-p", strconv.Itoa(os.Getpid()))
	messages, err := strace.StderrPipe()
	require.NoError(r.t, err)
	require.NoError(r.t, strace.Start())
	line, _ := bufio.NewReader(messages).ReadString('\n')
	require.Contains(r.t, line, "attached")
	r.least(requests, func(batch [][]byte) float64 {
		r.send(batch)
		return float64(os.Getppid()) // marks the end of the request in the trace
	})
	require.NoError(r.t, strace.Process.Signal(os.Interrupt))
	_ = strace.Wait() // it reports the signal
	text, err := os.ReadFile(trace)
	require.NoError(r.t, err)
	batches := strings.Split(string(text), " getppid(")
	return r.least(requests, func([][]byte) (calls float64) {
		for line := range strings.Lines(batches[0]) {
			if strings.Contains(line, "(") && !strings.Contains(line, " epoll_") && !strings.Contains(line, " resumed>") {
				calls++
			}
		}
		batches = batches[1:]
		return calls
	})
}

func BenchmarkSmallRequests(b *testing.B) {
	defer invariants.AsInProduction()()
	for _, method := range []string{"PUT", "GET"} {
		for _, nodes := range []int{1, 4} {
			b.Run(fmt.Sprint(method, "/nodes=", nodes), func(b *testing.B) {
				c := aio.Config{Dir: b.TempDir(), Reconfigure: true, Buckets: oneBucket(), Nodes: nodes}
				r := newReplayer(b, aiotest.Start(b, c))
				requests := r.requests(method, "key", 64)
				r.send(r.requests("PUT", "key", 64), requests)
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					r.send(requests[i%len(requests):][:1])
				}
			})
		}
	}
}
