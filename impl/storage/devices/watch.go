package devices

import (
	"cmp"
	"context"
	"path"
	"slices"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

// Watch emits the status of the devices every interval until ctx is done. It covers the
// devices that the rings assign to this server, as returned by assigned, and any other usable
// device below Root; spare mount points are omitted. A disk that does not respond within an
// interval is reported as unusable until it does.
func (c Config) Watch(ctx context.Context, h *host.Host, interval time.Duration, assigned func() []string, ev *event.Sink) {
	probes := map[string]*probe{}
	for {
		limit, stop := context.WithTimeout(ctx, interval)
		all, inRing := event.Devices{}, assigned()
		for _, name := range c.candidates(h.FS, inRing) {
			if probes[name] == nil {
				probes[name] = c.startProbe(h, name)
			}
		}
		for name, l := range probes {
			if !l.await(limit) {
				all = append(all, event.Device{Name: name})
				continue
			}
			delete(probes, name) // the next round starts a new probe
			all = append(all, l.status)
		}
		stop()
		if ctx.Err() != nil {
			return
		}
		slices.SortFunc(all, func(a, b event.Device) int { return cmp.Compare(a.Name, b.Name) })
		ev.EmitDevices(slices.DeleteFunc(all, func(d event.Device) bool {
			return !d.Usable && !slices.Contains(inRing, d.Name)
		}))
		if host.Sleep(ctx, interval) != nil {
			return
		}
	}
}

// candidates returns the assigned devices and the directories that may be devices.
func (c Config) candidates(fsys host.FS, assigned []string) []string {
	names := slices.Clone(assigned)
	entries, _ := fsys.ReadDir(c.Root) // on error, the assigned devices are reported as unusable
	for _, e := range entries {
		if validName(e.Name()) && !e.Type().IsRegular() { // it may be a symlink
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// probe is one status check of a device. status is valid once done is closed.
type probe struct {
	done   chan struct{}
	status event.Device
}

// await waits for the probe until ctx is done and reports whether it finished. A finished
// probe takes precedence over a done ctx.
func (l *probe) await(ctx context.Context) (finished bool) {
	select {
	case <-l.done:
		return true
	case <-ctx.Done():
	}
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

func (c Config) startProbe(h *host.Host, name string) *probe {
	l := &probe{done: make(chan struct{}), status: event.Device{Name: name}}
	go func() { // may block forever on a dead disk
		defer close(l.done)
		panics.Run(h.Log, "the probe of a device", func() { l.status = c.status(h, name) }, "device", name)
	}()
	return l
}

func (c Config) status(h *host.Host, name string) event.Device {
	if c.Check(h, name) != nil {
		return event.Device{Name: name}
	}
	st, err := h.FS.StatFS(path.Join(c.Root, name))
	if err != nil {
		return event.Device{Name: name}
	}
	return event.Device{Name: name, Usable: true, Size: st.Total, Available: st.Avail, Full: !c.Reserve.Left(st, 1)}
}
