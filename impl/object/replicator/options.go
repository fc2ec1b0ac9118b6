package replicator

import (
	"strings"
	"time"

	"apus/impl/client/rsync"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/object/repair"
	"apus/impl/ring"
)

// options holds the options specific to the object-replicator, with OpenStack Swift's names
// and, except for sync_method, its defaults.
type options struct {
	handoffsFirst bool
	handoffDelete int // confirmations required to remove a handoff; 0 means all primaries

	useRsync bool
	rsync    rsyncOptions
}

type rsyncOptions struct {
	timeout      time.Duration // for an entire partition
	ioTimeout    string
	bandwidth    string
	compress     bool // to other regions
	module       string
	logTransfers bool
	logLine      int // maximum length of an error line; 0 means unlimited
}

func readOptions(s *config.Section, h *host.Host, tls config.TLSMode) options {
	o := options{
		handoffsFirst: s.Bool("handoffs_first", false),
		rsync: rsyncOptions{
			timeout:      s.Seconds("rsync_timeout", 15*time.Minute),
			ioTimeout:    s.String("rsync_io_timeout", "30"),
			bandwidth:    s.String("rsync_bwlimit", "0"),
			compress:     s.Bool("rsync_compress", false),
			module:       strings.TrimRight(s.String("rsync_module", ""), "/"),
			logTransfers: s.Bool("log_rsync_transfers", true),
			logLine:      int(s.Int("rsync_error_log_line_length", 0, 0, 1<<20)),
		},
	}
	if text := s.String("handoff_delete", "auto"); text != "auto" {
		o.handoffDelete = int(s.Int("handoff_delete", 0, 0, repair.MaxCount))
	}
	if o.rsync.module == "" {
		o.rsync.module = "{replication_ip}::object"
	}
	if _, err := rsync.Module(o.rsync.module, &ring.Device{}); err != nil {
		s.Fail("rsync_module", err.Error())
	}
	switch method := s.String("sync_method", "ssync"); method {
	case "ssync":
	case "rsync":
		if tls == config.TLSRequire {
			s.Fail("sync_method", "must be ssync if [node-tls] in swift.conf has mode = require, because rsync bypasses TLS")
		} else if o.useRsync = h.Rsync != nil; !o.useRsync {
			h.Log.Warn("rsync is not installed; using ssync instead")
		}
	default:
		s.Fail("sync_method", "must be ssync or rsync")
	}
	if o.handoffDelete > 0 || o.handoffsFirst {
		h.Log.Warn("Handoff only mode is not intended for normal operation, please disable handoffs_first and handoff_delete before the next normal rebalance")
	}
	return o
}
