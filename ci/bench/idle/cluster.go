package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"apus/ci/bench/load"
)

const (
	machines  = 3
	proxyPort = "18080"
	agentPort = "6204"
)

// cluster is a managed cluster whose machines are directories and loopback addresses.
type cluster struct {
	options
	root, network, key string
	processes          [machines][]*exec.Cmd
	joined             time.Time // when the last join ended
}

func newCluster(o options, root string) *cluster {
	return &cluster{options: o, root: root, network: fmt.Sprintf("127.%d.%d.", 100+rand.IntN(100), rand.IntN(250))}
}

func (c *cluster) path(n int, name string) string {
	return filepath.Join(c.root, fmt.Sprint("s", n+1), name)
}

func (c *cluster) address(n int) string { return fmt.Sprint(c.network, n+1) }

// command runs "apus cluster" on machine n.
func (c *cluster) command(ctx context.Context, n int, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, c.binary, append(append([]string{"cluster"}, args...), "--dir", c.path(n, "etc"))...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("apus cluster %s: %w: %s", args[0], err, out)
	}
	return string(out), err
}

func (c *cluster) setUp(ctx context.Context) error {
	if err := os.Chmod(c.root, 0o755); err != nil { // if there is a user swift, root's processes switch to it
		return err
	}
	args := []string{"init", "--part-power", fmt.Sprint(c.power), "--port", proxyPort}
	for n := range machines {
		for _, disk := range []string{c.path(n, "srv/a"), c.path(n, "srv/b")} {
			if err := os.MkdirAll(disk, 0o755); err != nil {
				return err
			}
			args = append(args, disk)
		}
		out, err := c.command(ctx, n, append(args, "--name", fmt.Sprint("s", n+1), "--address", c.address(n), "--directories")...)
		if err != nil {
			return err
		}
		if args = args[:2]; n == 0 {
			c.key = strings.TrimPrefix(regexp.MustCompile(`secret key \S+`).FindString(out), "secret key ")
			args = []string{"join", regexp.MustCompile(`apus1-\S+`).FindString(out)}
		}
		c.joined = time.Now()
		if err := c.boot(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// boot starts the agent and the servers of a machine, and waits until the agent listens.
func (c *cluster) boot(ctx context.Context, n int) error {
	log, err := os.Create(c.path(n, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	for _, args := range [][]string{{"cluster", "agent", "--dir"}, {"node", "--follow"}} {
		cmd := exec.Command(c.binary, append(args, c.path(n, "etc"))...)
		cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return err
		}
		c.processes[n] = append(c.processes[n], cmd)
	}
	return c.await(ctx, 50*time.Millisecond, func() error {
		conn, err := net.Dial("tcp", net.JoinHostPort(c.address(n), agentPort))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (c *cluster) stop() {
	for _, all := range c.processes {
		for _, cmd := range all {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its children; the data is of no further use
			_ = cmd.Wait()
		}
	}
}

// await repeats try until it succeeds, or the timeout has passed. Slow tries get longer pauses, since they burden the cluster.
func (c *cluster) await(ctx context.Context, pause time.Duration, try func() error) error {
	for begun := time.Now(); ; {
		tried := time.Now()
		if err := try(); err == nil || time.Since(begun) > c.timeout || sleep(ctx, max(pause, time.Since(tried))) != nil {
			return err
		}
	}
}

// awaitHealthy waits until the status shows a policy and no problem.
func (c *cluster) awaitHealthy(ctx context.Context, policy string) error {
	healthy := regexp.MustCompile(`^Healthy: (.*\n)*` + policy)
	return c.await(ctx, 2*time.Second, func() error {
		if out, _ := c.command(ctx, 0, "status", "--verbose"); !healthy.MatchString(out) {
			return fmt.Errorf("the cluster is not healthy:\n%s", out)
		}
		return nil
	})
}

func (c *cluster) createBuckets(ctx context.Context) error {
	keys := load.Credentials{AccessKey: "admin", SecretKey: c.key, Region: "us-east-1"}
	e := (&load.Endpoint{Host: net.JoinHostPort(c.address(0), proxyPort)}).WithS3(keys)
	for n := range c.buckets {
		if err := e.Create(ctx, fmt.Sprint("bucket-", n), nil); err != nil {
			return err
		}
	}
	return nil
}

// usage is what the processes of a machine have used.
type usage struct {
	cpu      time.Duration
	logBytes int64
}

func (c *cluster) usages() (all []usage) {
	for n, processes := range c.processes {
		var u usage
		for _, cmd := range processes {
			u.cpu += load.CPUTime(withDescendants(cmd.Process.Pid)...)
		}
		if info, err := os.Stat(c.path(n, "log")); err == nil {
			u.logBytes = info.Size()
		}
		all = append(all, u)
	}
	return all
}

// busiest returns the most that any machine has used since before.
func (c *cluster) busiest(before []usage) (most usage) {
	for n, u := range c.usages() {
		most = usage{max(most.cpu, u.cpu-before[n].cpu), max(most.logBytes, u.logBytes-before[n].logBytes)}
	}
	return most
}

func withDescendants(pid int) []int {
	all := []int{pid}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file) // the thread may have ended
		for _, field := range strings.Fields(string(text)) {
			if _, err := fmt.Sscan(field, &pid); err == nil {
				all = append(all, withDescendants(pid)...)
			}
		}
	}
	return all
}
