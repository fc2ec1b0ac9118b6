package scale

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"apus/ci/bench/load"
	"apus/ci/harness"
)

// node is the only machine of a managed cluster.
type node struct {
	load.Endpoint
	run      *load.Run
	disk     *disk
	cgroup   *cgroup
	etc, log string
	process  *harness.Process // the servers
}

// newNode creates the cluster, stores one object through it, and stops it.
func newNode(ctx context.Context, r *load.Run, d *disk, c *cgroup) (*node, error) {
	n := &node{run: r, disk: d, cgroup: c, etc: filepath.Join(r.Dir, "etc"), log: filepath.Join(r.Dir, "log")}
	if err := os.Chmod(r.Dir, 0o755); err != nil { // if there is a user swift, root's processes switch to it
		return nil, err
	}
	ip := fmt.Sprintf("127.%d.%d.1", 100+rand.IntN(100), rand.IntN(250))
	out, err := output(r.Binary, "cluster", "init", "--dir", n.etc, "--machines", "1", "--address", ip, "--port", "18080", "--no-start", d.dir)
	if err != nil {
		return nil, err
	}
	_, secret, _ := strings.Cut(out, "secret key ")
	secret, _, _ = strings.Cut(secret, "\n")
	n.Host, n.S3 = ip+":18080", &load.Credentials{AccessKey: "admin", SecretKey: secret, Region: "us-east-1"}
	agent, err := r.Start(c.command(r.Binary, "cluster", "agent", "--dir", n.etc), n.log)
	if err == nil {
		err = n.launch("--follow")
	}
	if err == nil {
		err = load.Await(ctx, time.Second, startTimeout, func() error {
			_, err := output(r.Binary, "cluster", "status", "--dir", n.etc)
			return err
		})
	}
	if err == nil {
		err = load.Await(ctx, time.Second, startTimeout, func() error { return n.Create(ctx, bucket, nil) })
	}
	if err == nil {
		err = n.Create(ctx, bucket+"/"+objectName(0), objectBody(0))
	}
	if err != nil {
		return nil, err
	}
	agent.SignalTree(syscall.SIGTERM)
	if err := n.stop(ctx); err != nil {
		return nil, err
	}
	return n, n.separateDaemons()
}

const daemonSections = `
[object-replicator]
[object-auditor]
log_time = 86400
files_per_second = 1000000000
bytes_per_second = 1000000000000
zero_byte_files_per_second = 0
`

// separateDaemons removes the daemons that scan the device from the servers' files, and configures those that pass runs.
// All then run as root, who owns the files that the benchmark writes.
func (n *node) separateDaemons() error {
	scanners := regexp.MustCompile(`(?m)^\[\w+-(replicator|reconstructor|auditor|sharder)\]\n(\w.*\n)*`)
	for _, server := range []string{"proxy", "account", "container", "object"} {
		file := filepath.Join(n.etc, server+"-server.conf")
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		text = bytes.Replace(scanners.ReplaceAll(text, nil), []byte("[DEFAULT]\n"), []byte("[DEFAULT]\nuser = root\n"), 1)
		if err = os.WriteFile(file, text, 0o600); err == nil && server == "object" {
			err = os.WriteFile(n.daemonsConf(), append(text, daemonSections...), 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *node) daemonsConf() string { return filepath.Join(n.run.Dir, "daemons.conf") }

func (n *node) launch(flags ...string) (err error) {
	n.process, err = n.run.Start(n.cgroup.command(append([]string{n.run.Binary, "node", n.etc}, flags...)...), n.log)
	return err
}

// start starts the servers, and waits until they return an object.
func (n *node) start(ctx context.Context) error {
	if err := n.launch(); err != nil {
		return err
	}
	return load.Await(ctx, 250*time.Millisecond, startTimeout, func() error {
		_, err := n.MeasureRequests(ctx, load.Row{Clients: 1}, 0, func(int) load.Request { return get(0) })
		return err
	})
}

func (n *node) stop(ctx context.Context) error {
	n.process.SignalTree(syscall.SIGTERM)
	return n.cgroup.awaitEmpty(ctx)
}

// pass runs one pass of a daemon over the given number of objects. Its log must match the pattern.
func (n *node) pass(ctx context.Context, objects int, pattern, daemon string, flags ...string) (work, error) {
	var log bytes.Buffer
	w, cmd := work{objects: objects}, n.cgroup.command(append([]string{n.run.Binary, daemon, n.daemonsConf(), "--once"}, flags...)...)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		return w, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for { // The peak in the exit status would include the memory of this process.
		select {
		case <-time.After(5 * time.Millisecond):
			peak, _ := load.PeakMemory(cmd.Process.Pid) // 0 once it has exited
			w.memory = max(w.memory, peak)
		case <-ctx.Done():
			_ = cmd.Process.Kill() // it may have exited
			return w, errors.Join(ctx.Err(), <-exited)
		case err := <-exited:
			if err != nil || !regexp.MustCompile(pattern).Match(log.Bytes()) {
				return w, errors.Join(err, fmt.Errorf("the log should match %q:\n%s", pattern, &log))
			}
			w.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return w, nil
		}
	}
}
