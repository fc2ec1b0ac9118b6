// Command limit measures how close apus comes to the limits of the machine: its GETs against
// nginx, and its PUTs against the bare disk. It prints Markdown tables of the rates and of the
// targets. A missed target is reported but is not an error.
//
//	make bench-limit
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
package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"apus/ci/bench/load"
)

type options struct {
	binary, dir, profiles    string
	cases, contenders        []string
	rounds, clients, threads int
	length                   time.Duration
	putMiB, objects          int
	largeMiB, largeRounds    int
	peer                     string
	peerKeys                 load.Credentials
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-limit:", err)
		os.Exit(1)
	}
}

func caseNames() []string {
	return []string{"get-4k", "get-1m", "get-64m", "put-4k", "put-1m", "large"}
}

func contenderNames() []string {
	return []string{"one-swift", "one-s3", "separate-swift", "separate-s3", "nginx", "nginx-proxy", "disk"}
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "limit", Short: "Compare apus with nginx, the bare disk and another S3 endpoint",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.binary, "binary", "bin/apus", "apus binary to measure")
	f.StringVar(&o.dir, "dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	f.StringSliceVar(&o.cases, "cases", caseNames(), "cases to measure")
	f.StringSliceVar(&o.contenders, "contenders", contenderNames(), "contenders to measure, in addition to --peer")
	f.IntVar(&o.rounds, "rounds", 3, "rounds per case and contender")
	f.DurationVar(&o.length, "length", 3*time.Second, "duration of each round")
	f.IntVar(&o.clients, "clients", 32, "concurrent connections")
	f.IntVar(&o.threads, "threads", max(1, runtime.NumCPU()/2), "CPUs that the clients may use at once")
	f.IntVar(&o.objects, "objects", 64, "objects of each size that the GETs choose from, up to 128 MiB; 32768 exceed the object servers' metadata cache")
	f.IntVar(&o.putMiB, "put-mib", 160, "end a round of PUTs early after this many MiB of objects, to spare the disk; 0 means no limit")
	f.IntVar(&o.largeMiB, "large-mib", 1024, "object size in the case \"large\", in MiB; a multiple of 8")
	f.IntVar(&o.largeRounds, "large-rounds", 1, "uploads of each kind in the case \"large\"")
	f.StringVar(&o.profiles, "profiles", "", "directory for CPU profiles of the apus processes, taken in an extra round of each case but \"large\"")
	f.StringVar(&o.peer, "peer", "", "also measure the S3 endpoint with this plain HTTP URL, in a temporary bucket")
	f.StringVar(&o.peerKeys.AccessKey, "peer-access-key", "", "access key for --peer")
	f.StringVar(&o.peerKeys.SecretKey, "peer-secret-key", "", "secret key for --peer")
	f.StringVar(&o.peerKeys.Region, "peer-region", "us-east-1", "region for --peer")
	cmd.MarkFlagsRequiredTogether("peer", "peer-access-key", "peer-secret-key")
	return cmd
}

// maxLargeMiB is the limit of a plain upload.
const maxLargeMiB = 5 << 10

func (o options) validate() error {
	if min(o.rounds, o.clients, o.threads, o.objects, o.largeRounds) < 1 || o.length <= 0 || o.putMiB < 0 {
		return errors.New("--rounds, --length, --clients, --threads, --objects and --large-rounds must be positive, and --put-mib must not be negative")
	}
	if o.largeMiB < 1 || o.largeMiB > maxLargeMiB || o.largeMiB<<20%load.PartSize != 0 {
		return fmt.Errorf("--large-mib %d: must be a positive multiple of %d, up to %d", o.largeMiB, load.PartSize>>20, maxLargeMiB)
	}
	if _, err := o.peerHost(); o.peer != "" && err != nil {
		return err
	}
	if err := errors.Join(checkNames("--cases", o.cases, caseNames()), checkNames("--contenders", o.contenders, contenderNames())); err != nil {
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

func checkNames(flag string, names, known []string) error {
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("%s %s: choose from %s", flag, name, strings.Join(known, ", "))
		}
	}
	return nil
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

func run(ctx context.Context, o options) (err error) {
	if err := o.validate(); err != nil {
		return err
	}
	dir, remove, err := load.TempDir(o.dir, "bench-limit")
	if err != nil {
		return err
	}
	defer remove()
	runtime.GOMAXPROCS(o.threads) // idle threads would take time from the servers
	b := &bench{options: o, root: dir}
	defer b.stop()
	if err := b.start(ctx); err != nil {
		return err
	}
	for i := range o.rows() {
		if err := b.measure(ctx, i); err != nil {
			return err
		}
	}
	if slices.Contains(o.cases, "large") {
		if err := b.measureLarge(ctx); err != nil {
			return err
		}
	}
	b.print(os.Stdout)
	return nil
}

// measure runs all rounds of one case. Each round starts with a different contender.
func (b *bench) measure(ctx context.Context, row int) error {
	for round := range b.rounds {
		for i := range b.all {
			c := b.all[(i+round)%len(b.all)]
			r := &c.rows[row]
			if c.only != "" && c.only != r.Op {
				continue
			}
			s, err := c.measure(ctx, *r, b.length)
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			r.Rounds = append(r.Rounds, s)
			fmt.Fprintf(os.Stderr, "bench-limit: %s, round %d: %s %.0f/s\n", caseName(*r), round+1, c.name, s.PerSec)
		}
	}
	for _, c := range b.all {
		if err := b.profile(ctx, c, c.rows[row]); err != nil {
			return fmt.Errorf("profiling %s: %w", c.name, err)
		}
	}
	return nil
}

func (b *bench) measureLarge(ctx context.Context) error {
	for range b.largeRounds {
		for _, c := range b.all {
			if c.name != "peer" && c.name != "separate-s3" && (c.name != "one-s3" || b.selected("separate-s3")) {
				continue
			}
			for i, multipart := range []bool{false, true} {
				t, err := c.endpoint.Transfer(ctx, b.largeMiB<<20/load.PartSize, multipart, b.rounds)
				if err != nil {
					return fmt.Errorf("%s: large object: %w", c.name, err)
				}
				c.large[i].add(t)
			}
		}
	}
	return nil
}
