// Command bench measures PUT and GET of small and large objects through "apus aio": a complete
// cluster in one process on loopback, with three durable replicas of every object.
//
//	make bench                   builds bin/apus and runs
//	go run ./ci/bench
//	go run ./ci/bench --json     one JSON object per row
//	make bench-encryption        compares clusters with and without encryption
//	make bench-tls               compares clusters with and without TLS between nodes
//	make bench-consistency       compares an eventually and a strongly consistent policy
//	make bench-versioning        compares versioned keys with those of another commit
//
// Each row of the table is measured in several rounds, which alternate with those of the other
// rows, and shows the median of the rounds. The client holds one raw keep-alive connection per
// worker, to use as little of a shared machine as possible. Throughput depends on the disk
// that holds --dir: every PUT waits until its replicas are durable.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"apus/ci/bench/load"
	"apus/ci/bench/managed"
)

type options struct {
	binary, dir     string
	base            string
	auth, user, key string
	rounds          int
	length          time.Duration
	asJSON          bool
	encryption, tls bool
	consistency     bool
	only            string
}

func main() {
	if len(os.Args) > 1 {
		if b := map[string]load.Benchmark{"managed": managed.Speed, "idle": managed.Idle}[os.Args[1]]; b != nil {
			load.Main(os.Args[1], b, os.Args[2:])
			return
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "bench", Short: "Measure PUT and GET through a cluster on loopback",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.binary, "binary", "bin/apus", "apus binary used to start the \"aio\" cluster")
	f.StringVar(&o.dir, "dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	f.StringVar(&o.auth, "auth", "", "measure the cluster with this auth URL instead of starting one")
	f.StringVar(&o.user, "user", "test:tester", "user, with --auth")
	f.StringVar(&o.key, "key", "testing", "the user's key, with --auth")
	f.IntVar(&o.rounds, "rounds", 5, "rounds per row")
	f.DurationVar(&o.length, "length", 2*time.Second, "duration of each round")
	f.BoolVar(&o.asJSON, "json", false, "print rows as JSON lines")
	f.BoolVar(&o.encryption, "encryption", false, "compare 64 MiB objects in clusters with and without encryption")
	f.BoolVar(&o.tls, "tls", false, "compare clusters with and without mutual TLS between their nodes")
	f.BoolVar(&o.consistency, "consistency", false, "compare the policies bronze (eventual) and gold (strong) of \"apus aio --consistency strong\"")
	f.StringVar(&o.only, "only", "", "with --consistency or --versioning: run only the workloads whose names contain this text, such as \"strong GET of 4 KiB\"")
	f.StringVar(&o.base, "versioning", "", "compare versioned keys in a strong policy with those of this other apus `binary`")
	cmd.MarkFlagsMutuallyExclusive("consistency", "encryption", "tls", "versioning", "json")
	cmd.MarkFlagsMutuallyExclusive("tls", "auth")
	cmd.MarkFlagsMutuallyExclusive("versioning", "auth")
	cmd.MarkFlagsMutuallyExclusive("encryption", "auth")
	return cmd
}

func run(ctx context.Context, o options) (err error) {
	if o.rounds < 1 || o.length <= 0 {
		return fmt.Errorf("--rounds %d --length %v: both must be positive", o.rounds, o.length)
	}
	if o.consistency {
		return compareConsistency(ctx, o)
	}
	if o.base != "" {
		return compareVersioning(ctx, o)
	}
	if o.only != "" {
		return errors.New("--only requires --consistency or --versioning")
	}
	if o.encryption {
		return compareEncryption(ctx, o)
	}
	if o.tls {
		return compareTLS(ctx, o)
	}
	if o.auth == "" {
		c, err := start(o.binary, o.dir)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.stop()) }()
		o.auth, o.user, o.key = c.Auth, c.User, c.Key
	}
	b, err := load.Login(o.auth, o.user, o.key)
	if err != nil {
		return err
	}
	rows, progress := rows(), isTerminal(os.Stderr)
	if err := b.Prepare(ctx, rows); err != nil {
		return err
	}
	for round := range o.rounds {
		for i := range rows {
			if progress {
				fmt.Fprintf(os.Stderr, "\r\x1b[Kround %d of %d: %s", round+1, o.rounds, rows[i].Name())
			}
			s, err := b.Measure(ctx, rows[i], o.length)
			if err != nil {
				return err
			}
			rows[i].Rounds = append(rows[i].Rounds, s)
		}
	}
	if progress {
		fmt.Fprint(os.Stderr, "\r\x1b[K")
	}
	if o.asJSON {
		return printJSON(os.Stdout, rows)
	}
	return printTable(os.Stdout, rows, o)
}

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// cluster is a running all-in-one cluster.
type cluster struct {
	Auth string `json:"auth"`
	User string `json:"user"`
	Key  string `json:"key"`
	dir  string
	cmd  *exec.Cmd
}

const startTimeout = time.Minute

// start runs "apus aio" with the given additional flags in a new subdirectory of parent.
func start(binary, parent string, flags ...string) (*cluster, error) {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "bench")
	if err != nil {
		return nil, err
	}
	c := &cluster{dir: dir}
	if err := c.start(binary, flags); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return c, nil
}

func (c *cluster) start(binary string, flags []string) error {
	c.cmd = exec.Command(binary, append([]string{"aio", filepath.Join(c.dir, "aio"), "--port", "0", "--json"}, flags...)...)
	c.cmd.Stderr = os.Stderr
	// A terminal interrupt must reach only this process, which then stops the cluster.
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.cmd.Start(); err != nil {
		return fmt.Errorf("%w; build it with \"make build\"", err)
	}
	watchdog := time.AfterFunc(startTimeout, func() { _ = c.cmd.Process.Kill() })
	line, err := bufio.NewReader(out).ReadBytes('\n')
	watchdog.Stop()
	if err == nil {
		err = json.Unmarshal(line, c)
	}
	if err != nil {
		_ = c.cmd.Process.Kill()
		return errors.Join(fmt.Errorf("%s aio did not report its address: %w", binary, err), c.cmd.Wait())
	}
	go func() { _, _ = io.Copy(io.Discard, out) }() // ends with the process
	return nil
}

// stop drains the cluster and removes its directory.
func (c *cluster) stop() error {
	err := c.cmd.Process.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(startTimeout, func() { _ = c.cmd.Process.Kill() })
	defer kill.Stop()
	return errors.Join(err, c.cmd.Wait(), os.RemoveAll(c.dir))
}
