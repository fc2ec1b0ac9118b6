package interop

import (
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"apus/ci/interop/peer"
	"apus/conformance/s3"
	"apus/conformance/suite"
	"apus/conformance/target"
	"apus/impl/tools/layout"
)

var (
	raceRounds = flag.Int("race-rounds", 2, "number of times TestRaces runs each race")
	raceMatch  = flag.String("race-match", "", "glob over the IDs of the races that TestRaces runs")
	raceACL    = flag.Bool("race-s3-acl", true, "the value of s3_acl in TestRaces")
)

// TestRaces runs the race suite against real processes: three storage nodes, and two proxies
// that share a memcached.
func TestRaces(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{peer.Apus, peer.Apus, peer.Apus}, Proxies: []peer.Implementation{peer.Apus, peer.Apus}, Replicas: 3,
		Tune: func(l *layout.Cluster) {
			l.PartPower = 3
			peer.WaitForAllReplicas(l)
			// A node that was down stays stale until the suite requests a repair, and the
			// proxies still use it meanwhile.
			l.Updater = []string{"interval = 100000"}
			l.Proxy = append(l.Proxy, "error_suppression_interval = 0")
			l.Filters = map[string][]string{"s3api": {"min_segment_size = 1", fmt.Sprint("s3_acl = ", *raceACL)}}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Down)
	outages := 0
	control := s3.Cluster{
		StopNode: func() (func() error, error) {
			outages++
			node := outages % len(c.Layout.Nodes)
			c.End(node, true)
			return func() error { return c.Begin(t.Context(), node, peer.Apus) }, nil
		},
		Converge: func() error { return converge(b, c.Layout.Nodes) },
	}
	for _, p := range c.Layout.Proxies {
		control.Proxies = append(control.Proxies, fmt.Sprintf("%s:%d", p.IP, p.Port))
	}
	endpoint := &target.Target{
		AuthURL: c.Auth[0], Client: target.NewClient(),
		Owner: target.User{Name: "test:tester", Key: "testing", Storage: &url.URL{Scheme: "http", Host: control.Proxies[0]}},
	}
	results, err := s3.RunRaces(t.Context(), endpoint, control, s3.RaceOptions{Rounds: *raceRounds, Match: *raceMatch})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range results {
		if r.Verdict != suite.Passed {
			t.Errorf("%s %s: %s", r.ID, r.Verdict, r.Message)
			continue
		}
		t.Logf("%s: %d rounds passed in %v", r.ID, *raceRounds, r.Took)
	}
}

// converge runs one pass of the updaters and replicators of every node, then one of the object-expirer.
func converge(b *peer.Binaries, nodes []layout.Node) (err error) {
	once := func(n layout.Node, daemon string) {
		server, _, _ := strings.Cut(daemon, "-")
		out, failure := exec.Command(b.Path("apus"), daemon, filepath.Join(n.ConfDir, server+"-server.conf"), "--once").CombinedOutput()
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s on %s: %w\n%s", daemon, n.Name, failure, out))
		}
	}
	for _, daemon := range []string{"object-updater", "object-replicator", "container-replicator", "container-updater"} {
		for _, n := range nodes {
			once(n, daemon)
		}
	}
	once(nodes[0], "object-expirer")
	return err
}
