// Package managed measures a cluster as "apus cluster init" and "join" set it up: three machines with two disks
// each. Speed measures its S3 requests, Events their notifications, and Idle its start-up and its idle use.
package managed

import (
	"context"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/ci/bench/load"
)

const (
	s3Port    = "18080"
	agentPort = "6204"
	region    = "us-east-1"
)

// cluster is a managed apus cluster.
type cluster struct {
	binary   string
	machines []*machine
	timeout  time.Duration // of each wait
	admin    load.Credentials
	joined   time.Time // when the last join ended
}

// command runs "apus cluster" on m.
func (c *cluster) command(m *machine, args ...string) (string, error) {
	out, err := m.command(slices.Concat([]string{c.binary, "cluster"}, args, []string{"--dir", m.path("etc")})...).CombinedOutput()
	return string(out), load.Unless(err == nil, "apus cluster %s: %w: %s", args[0], err, out)
}

// printed returns the word after a label in the output of a command.
func printed(out, label string) string {
	_, rest, _ := strings.Cut(out, label)
	return append(strings.Fields(rest), "")[0]
}

// setUp creates the cluster on its first machine, with further flags for "init", and joins the other machines.
func (c *cluster) setUp(ctx context.Context, r *load.Run, flags ...string) error {
	args := append([]string{"init", "--port", s3Port}, flags...)
	for n, m := range c.machines {
		out, err := c.command(m, slices.Concat(args, m.disks(), []string{"--name", m.name, "--address", m.ip, "--directories"})...)
		if err != nil {
			return err
		}
		if n == 0 {
			c.admin = load.Credentials{AccessKey: "admin", SecretKey: printed(out, "secret key "), Region: region}
			args = []string{"join", "apus1-" + printed(out, "apus1-")}
		}
		c.joined = time.Now()
		if err := c.boot(ctx, r, m); err != nil {
			return err
		}
	}
	return nil
}

// boot starts the agent and the servers of a machine, and waits until the agent listens.
func (c *cluster) boot(ctx context.Context, r *load.Run, m *machine) error {
	for _, args := range [][]string{{c.binary, "cluster", "agent", "--dir"}, {c.binary, "node", "--follow"}} {
		if err := m.start(r, m.command(append(args, m.path("etc"))...)); err != nil {
			return err
		}
	}
	return load.Await(ctx, 50*time.Millisecond, c.timeout, func() error {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(m.ip, agentPort), time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// checkHealthy returns an error unless the status shows a policy and no problem.
func (c *cluster) checkHealthy(policy string) error {
	out, _ := c.command(c.machines[0], "status", "--verbose") // out includes the reason for a failure
	return load.Unless(regexp.MustCompile(`^Healthy: (.*\n)*`+policy).MatchString(out), "the cluster is not healthy:\n%s", out)
}

func (c *cluster) awaitHealthy(ctx context.Context, policy string) error {
	return load.Await(ctx, 2*time.Second, c.timeout, func() error { return c.checkHealthy(policy) })
}

// addUser creates an IAM user who may use all buckets, and returns its key.
func (c *cluster) addUser() (load.Credentials, error) {
	m := c.machines[0]
	cmd := m.command(c.binary, "user", "add", "bench", "--policy", "read-write", "--endpoint", "http://"+m.endpoint())
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "AWS_ACCESS_KEY_ID=" + c.admin.AccessKey, "AWS_SECRET_ACCESS_KEY=" + c.admin.SecretKey}
	out, err := cmd.CombinedOutput()
	keys := load.Credentials{AccessKey: printed(string(out), "access key "), SecretKey: printed(string(out), "secret key "), Region: region}
	return keys, load.Unless(err == nil, "apus user add: %w: %s", err, out)
}

// enableProfiles adds the xprofile filter to the proxies. Only the benchmark's bridge can reach them.
func (c *cluster) enableProfiles() error {
	m := c.machines[0]
	out, err := c.command(m, "config", "proxy-server")
	if err == nil {
		_, err = c.command(m, "set", "proxy-server", "filter:xprofile", "use=egg:swift#xprofile", "allow_remote=true")
	}
	if err == nil {
		_, filters, _ := strings.Cut(regexp.MustCompile(`(?m)^pipeline = .*`).FindString(out), "= ")
		_, err = c.command(m, "set", "proxy-server", "pipeline:main", "pipeline="+strings.Replace(filters, "healthcheck", "healthcheck xprofile", 1))
	}
	return err
}
