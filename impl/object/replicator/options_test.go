package replicator_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/object/replicator"
	"apus/impl/policy"
	"apus/impl/swift"
)

// The options of Swift's sample configuration are accepted, and invalid values are reported.
func TestOptions(t *testing.T) {
	for options, want := range map[string]string{
		"daemonize = on\ninterval = 30.0\nrun_pause = 30.0\nconcurrency = 1\nreplicator_workers = 0\nstats_interval = 300.0\nsync_method = rsync\n" +
			"rsync_timeout = 900\nrsync_bwlimit = 0\nrsync_io_timeout = 30\nrsync_compress = no\nrsync_module = {replication_ip}::object_{device}\n" +
			"node_timeout = 10\nhttp_timeout = 60\nlockup_timeout = 1800\nring_check_interval = 15.0\nlog_rsync_transfers = true\n" +
			"rsync_error_log_line_length = 0\nhandoffs_first = False\nhandoff_delete = auto\nnice_priority =\n": "",
		"handoff_delete = 2":      "",
		"handoff_delete = some":   "handoff_delete",
		"sync_method = pigeon":    "sync_method",
		"rsync_module = {device":  "rsync_module",
		"concurrency = 0":         "concurrency",
		"override_partitions = x": "override_partitions",
	} {
		f, err := config.Parse("[x]\n"+options, "x.conf")
		must(t, err)
		h := &host.Host{Log: slog.New(slog.DiscardHandler)}
		hasher, err := swift.NewHasher("", "x")
		must(t, err)
		_, err = replicator.New(h, &config.Swift{Hasher: hasher, Policies: policy.Default()}, f.Section("x"), nil, nil)
		must(t, err)
		if err := f.Err(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", options, err)
		}
	}
}

func TestOverrides(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		n := c.nodes[0]
		for i := range 20 {
			n.put(fmt.Sprint("o", i), 1, "body")
		}
		for _, options := range []string{"override_devices = d2", "override_policies = 1", "override_partitions = 1"} {
			n.pass(options)
			if want := options == "override_partitions = 1"; (len(n.found) == 1) != want || n.last.Attempted != 0 {
				t.Errorf("%s: %v; reported to recon: %+v", options, n.found, n.last.Stats)
			}
			if lines := n.takeWarnings(); (len(lines) == 1) != (options != "override_partitions = 1") {
				t.Errorf("%s: %q", options, lines)
			}
		}
		if _, ok := n.found[1]; !ok || c.nodes[1].partitions() != 1 {
			t.Errorf("partition 1 was not the only one replicated: %v", n.found)
		}
	})
}

// With handoffs_first, primary partitions are not replicated while a handoff is still
// draining.
func TestHandoffsFirst(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 4, withSpares(ringOf(4, 0, 1, 2), 3, 0, 1))
		defer c.close()
		n := c.nodes[3]
		for i := range 20 {
			n.put(fmt.Sprint("o", i), 1, "body")
		}
		c.nodes[2].stop()
		r := n.pass("handoffs_first = yes")
		if _, checked := n.found[3]; checked || r.Attempted != 3 {
			t.Errorf("%+v, found %v", r.Stats, n.found)
		}
		c.nodes[2].serve()
		n.pass()
		if _, checked := n.found[3]; !checked || n.partitions() != 1 {
			t.Errorf("%+v, found %v", r.Stats, n.found)
		}
	})
}

// A remote region receives each object once, and replicates it internally.
func TestRegions(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := ringOf(3, 0, 1, 2)
		for _, d := range r.Devices()[1:] {
			d.Region = 2
		}
		c := newCluster(t, 3, r)
		defer c.close()
		for i := range 20 {
			c.nodes[0].put(fmt.Sprint("o", i), 1, "body")
		}
		c.nodes[0].pass()
		if n := len(c.nodes[1].files()) + len(c.nodes[2].files()); n != 20 {
			t.Errorf("%d copies went to the other region", n)
		}
		for _, found := range c.nodes[0].found {
			if len(found.Unknown) != 1 {
				t.Errorf("the copy that was not sent is not reported as unknown: %+v", found)
			}
		}
		c.nodes[1].pass()
		c.nodes[2].pass()
		c.checkSameFiles(0, 1, 2)
	})
}

// The daemon runs pass after pass, picks up new rings, and stops when canceled.
func TestRun(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1))
		defer c.close()
		n := c.nodes[0]
		n.put("o", 1, "body")
		n.pass("interval = 10")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- n.replicator.Run(ctx) }()
		time.Sleep(time.Minute)
		c.nodes[1].put("late", 2, "body")
		n.put("late", 3, "newer")
		n.mu.Lock()
		n.ring = ringOf(3, 1, 2)
		n.mu.Unlock()
		time.Sleep(time.Minute)
		cancel()
		start := time.Now()
		if err := <-done; err != nil || time.Since(start) > time.Second {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		c.checkSameFiles(1, 2)
		if len(n.files()) != 0 || len(c.nodes[2].files()) != 2 {
			t.Errorf("old primary has %v, new primary has %v", n.files(), c.nodes[2].files())
		}
	})
}
