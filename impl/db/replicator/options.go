package replicator

import (
	"math"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/storage/sweep"
)

// options holds the options of the daemon's configuration section.
type options struct {
	devices   devices.Config
	machine   devices.Machine
	overrides sweep.Overrides

	perDiff, maxDiffs int
	concurrency       int
	interval          time.Duration
	perSecond         float64 // databases per second; 0 is unlimited
	nodeTimeout       time.Duration
	connTimeout       time.Duration
	reclaimAge        time.Duration
	rsyncModule       string
	rsyncCompress     bool
	handoffsOnly      bool
	handoffDelete     int // 0: all
}

func readOptions(s *config.Section, k kind, h *host.Host, connTimeout time.Duration) options {
	o := options{
		devices: devices.ReadConfig(s), machine: devices.ReadMachine(s, k.port), overrides: sweep.ReadOverrides(s),
		perDiff:       int(s.Int("per_diff", 1000, 1, 1<<20)),
		maxDiffs:      int(s.Int("max_diffs", 100, 0, 1<<30)),
		concurrency:   int(s.Int("concurrency", 8, 1, 1<<10)),
		interval:      readInterval(s, k, h),
		perSecond:     s.Float("databases_per_second", 50, 0, 1e6),
		nodeTimeout:   s.Seconds("node_timeout", 10*time.Second),
		connTimeout:   s.Seconds("conn_timeout", connTimeout),
		reclaimAge:    s.Seconds("reclaim_age", 7*24*time.Hour),
		rsyncModule:   strings.TrimRight(s.String("rsync_module", ""), "/"),
		rsyncCompress: s.Bool("rsync_compress", false),
		handoffsOnly:  s.Bool("handoffs_only", false),
	}
	if o.maxDiffs == 0 {
		o.maxDiffs = 100
	}
	if o.rsyncModule == "" {
		o.rsyncModule = "{replication_ip}::" + k.name
	}
	if v := strings.TrimSpace(s.String("handoff_delete", "auto")); !strings.EqualFold(v, "auto") {
		o.handoffDelete = int(s.Int("handoff_delete", 0, 0, math.MaxInt32))
	}
	return o
}

// readInterval reads the option interval, or its deprecated name run_pause.
func readInterval(s *config.Section, k kind, h *host.Host) time.Duration {
	section := k.name + "-replicator"
	old := s.Seconds("run_pause", 30*time.Second)
	_, hasOld := s.Lookup("run_pause")
	_, hasNew := s.Lookup("interval")
	switch {
	case hasOld && hasNew:
		h.Log.Warn("Option " + section + "/run_pause is deprecated and " + section + "/interval is already configured. " +
			"You can safely remove run_pause; it is ignored.")
	case hasOld:
		h.Log.Warn("Option " + section + "/run_pause is deprecated. Update your configuration to use option " + section + "/interval.")
		return old
	}
	if d := s.Seconds("interval", 30*time.Second); d > 0 {
		return d
	}
	return 30 * time.Second
}
