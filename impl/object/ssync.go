package object

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/object/ssync"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// ssyncSettings are the limits of SSYNC.
type ssyncSettings struct {
	concurrency int64 // maximum concurrent exchanges; 0 means unlimited
	perDevice   int64 // the same, per device
	wait        time.Duration
	limits      ssync.Limits
}

func readSsync(s *config.Section) ssyncSettings {
	perDevice := int64(1)
	if old, ok := s.Lookup("replication_one_per_device"); ok && !config.Truth(old) { // the option's name in early Swift versions
		perDevice = 0
	}
	return ssyncSettings{
		concurrency: s.Int("replication_concurrency", 4, 0, 1<<20),
		perDevice:   s.Int("replication_concurrency_per_device", perDevice, 0, 1<<10),
		wait:        s.Seconds("replication_lock_timeout", 15*time.Second),
		limits: ssync.Limits{
			ClientTimeout:    s.Seconds("client_timeout", web.DefaultClientTimeout),
			FailureThreshold: s.Int("replication_failure_threshold", 100, 0, 1<<40),
			FailureRatio:     s.Float("replication_failure_ratio", 1, 0, 1e12),
		},
	}
}

// ssync receives a partition's objects from another device. It returns the response
// immediately; the exchange runs as the response body is read.
func (c *call) ssync(ctx context.Context) *web.Response {
	if strings.Trim(c.suffixes, "/") != "" {
		return web.Plain(http.StatusBadRequest, "Invalid path: %s", c.Path)
	}
	index := c.Header.Get(swift.BackendSsyncFragIndex)
	if _, err := strconv.Atoi(strings.TrimSpace(index)); index != "" && err != nil {
		return web.Escaped(http.StatusBadRequest, "Invalid X-Backend-Ssync-Frag-Index '"+index+"'")
	}
	r := &ssync.Receiver{
		Device: c.dev, Policy: c.policy, Partition: c.part, NextPartPower: c.nextPower, FragIndex: index,
		SenderResends: config.Truth(c.Header.Get(ssync.ResendsFragmentsHeader)),
		CatchUp:       c.boolHeader(ssync.CatchUpHeader),
		Apply:         c.s.Serve, Acquire: c.acquireSsync, Limits: c.s.cfg.ssync.limits, Log: c.s.log,
	}
	header := http.Header{"Content-Type": {"text/html; charset=UTF-8"}, swift.BackendAcceptNoCommit: {"True"}, ssync.AcceptOffsetsHeader: {"True"}}
	return &web.Response{
		Status: http.StatusOK, ContentLength: -1, Duplex: true,
		Header: swift.WithNextPartPower(header, c.nextPower),
		Body:   web.Track("SSYNC "+c.Path, r.Serve(ctx, c.Request)),
	}
}

// acquireSsync acquires a server-wide SSYNC slot, the partition lock and a per-device slot. It
// waits only for the last two.
func (c *call) acquireSsync(ctx context.Context) (release func(), err error) {
	if c.boolHeader(ssync.UrgentHeader) {
		return c.dev.LockPartition(ctx, c.policy, c.part, c.s.cfg.ssync.wait)
	}
	free := func() {}
	if c.s.senders != nil {
		select {
		case c.s.senders <- struct{}{}:
			free = func() { <-c.s.senders }
		default:
			return nil, ssync.ErrBusy
		}
	}
	cfg, watch := &c.s.cfg.ssync, host.StartStopwatch()
	unlock, err := c.dev.LockPartition(ctx, c.policy, c.part, cfg.wait)
	if err != nil {
		free()
		return nil, err
	}
	if cfg.perDevice == 0 {
		return func() { unlock(); free() }, nil
	}
	releaseSlot, err := c.s.ssyncSlots.acquire(ctx, c.dev, int(cfg.perDevice), cfg.wait-watch.Elapsed())
	if err != nil {
		unlock()
		free()
		return nil, err
	}
	unlockDevice, err := c.dev.LockDevice(ctx, int(cfg.perDevice), cfg.wait-watch.Elapsed())
	if err != nil {
		releaseSlot()
		unlock()
		free()
		return nil, err
	}
	return func() { unlockDevice(); releaseSlot(); unlock(); free() }, nil
}

// deviceSlots limits this server's concurrent SSYNC exchanges on each device. A waiter gets a
// slot as soon as one is free, whereas the device lock, which other processes share, can only
// be polled.
type deviceSlots struct {
	mu       sync.Mutex
	byDevice map[string]chan struct{} // a semaphore for each device name
}

func (t *deviceSlots) acquire(ctx context.Context, d *diskfile.Device, limit int, wait time.Duration) (release func(), err error) {
	t.mu.Lock()
	if t.byDevice == nil {
		t.byDevice = map[string]chan struct{}{}
	}
	taken := t.byDevice[d.Name]
	if taken == nil {
		taken = make(chan struct{}, limit)
		t.byDevice[d.Name] = taken
	}
	t.mu.Unlock()
	release = func() { <-taken }
	select {
	case taken <- struct{}{}:
		return release, nil
	default:
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case taken <- struct{}{}:
		return release, nil
	case <-timer.C:
		return nil, swift.E("object.SSYNC", d.Path+"/.lock", swift.Unavailable, diskfile.ErrBusy)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
