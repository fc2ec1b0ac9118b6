// Package limit measures how close apus comes to the limits of the machine: its GETs against
// nginx, and its PUTs against the bare disk. It prints Markdown tables of the rates and of the
// targets. A missed target is reported but is not an error.
//
//	make bench-limit ARGS="--cases get-4k --contenders one-swift,nginx --profiles out/prof"
//
// The contenders take turns in every round, and the tables show the medians of the rounds:
//
//	one-swift, one-s3            the proxy in the process of the four storage nodes; three replicas
//	separate-swift, separate-s3  a second proxy of the same cluster, in its own process
//	nginx                        the same objects as plain files, with sendfile and no access log
//	nginx-proxy                  that nginx behind another, with keep-alive connections
//	disk                         three files per object, durable through a shared syncfs
//	peer                         the S3 endpoint that --peer names
//
// All servers are measured with the same client. It checks the status and the length of every
// response, and the bytes of each connection's first GET. S3 requests are signed with Signature
// Version 4 and UNSIGNED-PAYLOAD. A round of PUTs ends once all deferred writes are on disk.
//
// The case "large" compares a multipart upload and parallel ranged downloads with plain
// transfers. Because it writes 6 GiB, it runs only on the peer and on one apus contender
// (separate-s3, or else one-s3), and by default uploads only once in each way.
package limit

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"time"

	"apus/ci/bench/load"
)

type options struct {
	profiles              string
	cases, contenders     []string
	clients, threads      int
	putMiB, objects       int
	largeMiB, largeRounds int
	peer                  string
	peerKeys              load.Credentials
}

func caseNames() []string {
	return []string{"get-4k", "get-1m", "get-64m", "put-4k", "put-1m", "large"}
}

func contenderNames() []string {
	return []string{"one-swift", "one-s3", "separate-swift", "separate-s3", "nginx", "nginx-proxy", "disk"}
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b, f := &bench{Run: r}, r.Flags
	r.BinaryFlag()
	r.RoundFlags(3, 3*time.Second)
	f.StringSliceVar(&b.cases, "cases", caseNames(), "cases to measure")
	f.StringSliceVar(&b.contenders, "contenders", contenderNames(), "contenders to measure, in addition to --peer")
	r.IntFlag(&b.clients, "clients", 32, 1, "concurrent connections")
	r.IntFlag(&b.threads, "threads", max(1, runtime.NumCPU()/2), 1, "CPUs that the clients may use at once")
	r.IntFlag(&b.objects, "objects", 64, 1, "objects of each size that the GETs choose from, up to 128 MiB; 32768 exceed the object servers' metadata cache")
	r.IntFlag(&b.putMiB, "put-mib", 160, 0, "end a round of PUTs early after this many MiB of objects, to spare the disk; 0 means no limit")
	r.IntFlag(&b.largeMiB, "large-mib", 1024, 1, "object size in the case \"large\", in MiB; a multiple of 8")
	r.IntFlag(&b.largeRounds, "large-rounds", 1, 1, "uploads of each kind in the case \"large\"")
	f.StringVar(&b.profiles, "profiles", "", "directory for CPU profiles of the apus processes, taken in an extra round of each case but \"large\"")
	f.StringVar(&b.peer, "peer", "", "also measure the S3 endpoint with this plain HTTP URL, in a temporary bucket")
	f.StringVar(&b.peerKeys.AccessKey, "peer-access-key", "", "access key for --peer")
	f.StringVar(&b.peerKeys.SecretKey, "peer-secret-key", "", "secret key for --peer")
	f.StringVar(&b.peerKeys.Region, "peer-region", "us-east-1", "region for --peer")
	r.Require(func() error { return b.validate() })
	return b.run
}

// maxLargeMiB is the limit of a plain upload.
const maxLargeMiB = 5 << 10

func (o options) validate() error {
	if (o.peer == "") != (o.peerKeys.AccessKey == "") || (o.peer == "") != (o.peerKeys.SecretKey == "") {
		return errors.New("--peer, --peer-access-key and --peer-secret-key go together")
	}
	if o.largeMiB > maxLargeMiB || o.largeMiB<<20%load.PartSize != 0 {
		return fmt.Errorf("--large-mib %d: must be a positive multiple of %d, up to %d", o.largeMiB, load.PartSize>>20, maxLargeMiB)
	}
	if _, err := o.peerHost(); o.peer != "" && err != nil {
		return err
	}
	if err := errors.Join(load.CheckNames("--cases", o.cases, caseNames()), load.CheckNames("--contenders", o.contenders, contenderNames())); err != nil {
		return err
	}
	if !slices.ContainsFunc(o.cases, o.hasContender) {
		return fmt.Errorf("--cases %q: none applies to --contenders %q; nginx serves GETs, the disk PUTs, and the S3 API \"large\"", o.cases, o.contenders)
	}
	return nil
}

func (o options) hasContender(caseName string) bool {
	op, _, _ := strings.Cut(caseName, "-")
	return o.peer != "" || o.selected("one-s3", "separate-s3") || op != "large" && o.selected("one-swift", "separate-swift") ||
		op == "get" && o.selected("nginx", "nginx-proxy") || op == "put" && o.selected("disk")
}

func (o options) peerHost() (string, error) {
	u, err := url.Parse(o.peer)
	if err != nil || u.Scheme != "http" || u.Hostname() == "" || u.Port() == "" || strings.Trim(u.Path, "/") != "" {
		return "", fmt.Errorf("--peer %s: must be a plain HTTP URL with a port and no path, such as http://127.0.0.1:9000", o.peer)
	}
	return u.Host, nil
}

// selected reports whether any of the named contenders is to be measured.
func (o options) selected(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(o.contenders, name) })
}

// rows returns the selected cases, except "large".
func (o options) rows() (rows []load.Row) {
	for i, r := range []load.Row{ // in the order of caseNames
		{Op: load.Get, Size: 4 << 10}, {Op: load.Get, Size: 1 << 20}, {Op: load.Get, Size: 64 << 20},
		{Op: load.Put, Size: 4 << 10}, {Op: load.Put, Size: 1 << 20},
	} {
		if r.Clients = o.clients; r.Op == load.Put {
			r.MaxOps = o.putMiB << 20 / r.Size
		}
		if slices.Contains(o.cases, caseNames()[i]) {
			rows = append(rows, r)
		}
	}
	return rows
}

func (b *bench) run(ctx context.Context) error {
	runtime.GOMAXPROCS(b.threads) // idle threads would take time from the servers
	if err := b.start(ctx); err != nil {
		return err
	}
	for _, r := range b.rows() {
		results, err := load.Alternate(b.Run, []load.Row{r}, b.all, func(r load.Row, c *contender) (load.Sample, error) {
			if c.only != "" && c.only != r.Op {
				return load.Sample{}, nil
			}
			return c.measure(ctx, r, b.Length)
		})
		if err != nil {
			return err
		}
		for n, c := range b.all {
			c.rounds = append(c.rounds, results[0][n])
			if err := b.profile(ctx, c, r); err != nil {
				return fmt.Errorf("profiling %s: %w", c, err)
			}
		}
	}
	if slices.Contains(b.cases, "large") {
		if err := b.measureLarge(ctx); err != nil {
			return err
		}
	}
	b.print()
	return nil
}

func (b *bench) measureLarge(ctx context.Context) error {
	for range b.largeRounds {
		for _, c := range b.all {
			if c.name != "peer" && c.name != "separate-s3" && (c.name != "one-s3" || b.selected("separate-s3")) {
				continue
			}
			for i, multipart := range []bool{false, true} {
				t, err := c.endpoint.Transfer(ctx, b.largeMiB<<20/load.PartSize, multipart, b.Rounds)
				if err != nil {
					return fmt.Errorf("%s: large object: %w", c.name, err)
				}
				c.large[i].add(t)
			}
		}
	}
	return nil
}
