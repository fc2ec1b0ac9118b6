// Package scan walks the devices of one storage node, counts what depends on each root secret,
// and optionally rewraps what depends on one of them. Servers and daemons may be running.
//
// A pass over a device sees every stored copy: .data and .meta files in any state, async pending
// files, the rows of every database file and pending file, and the records of both write-ahead
// logs. It saves its position and its result on the device (package secretusage), and resumes
// from there.
//
// Rewrapping changes neither timestamps nor bodies, so it does not replicate: every node rewraps
// its own copies. IVs are kept, so that all replicas end up with the same bytes.
package scan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"apus/impl/config"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/secretusage"
)

// Options controls a run. Rates are for each device, and 0 means no limit.
type Options struct {
	// Rewrap, if not nil, selects what to rewrap.
	Rewrap *Rewrap
	// Concurrency is the number of devices that are scanned at a time; at least 1.
	Concurrency                                   int
	FilesPerSecond, RowsPerSecond, BytesPerSecond float64
	// Left, if not nil, is called for each copy that the pass leaves depending on a secret. Calls
	// for different devices may be concurrent.
	Left func(secret, file, name string)
}

// Rewrap moves data from the secret with the ID From to the active one of Secrets.
type Rewrap struct {
	From    string
	Secrets *atrest.Secrets
	// Fingerprints vouch for secrets that the node's data may not verify; see [Fingerprint].
	Fingerprints []string
	// AllowOverflow lets metadata that has outgrown the extended attributes follow the body, where Python
	// Swift cannot read it. Otherwise such a file is left as it is, and passed to TooLarge if that is not nil.
	AllowOverflow bool
	TooLarge      func(file, name string)
}

// Result is the outcome of a pass over the objects or the containers of one device.
type Result struct {
	Server  secretusage.Server `json:"server"`
	Device  string             `json:"device"` // its path
	Resumed bool               `json:"resumed"`
	// Complete is false if the pass was interrupted, or ended by an error that is in Tally.
	Complete bool              `json:"complete"`
	Tally    secretusage.Tally `json:"tally"`
}

// Node holds the object and container servers of a machine.
type Node struct {
	host    *host.Host
	servers []*server
}

// server is the configuration of an object or container server.
type server struct {
	kind     secretusage.Server
	swiftDir string
	swift    *config.Swift
	rings    *ring.Store
	files    diskfile.Config
	dbs      store.Config
}

// Load reads the configuration files of a node's object and container servers. It ignores files
// of other daemons.
func Load(h *host.Host, files []string) (*Node, error) {
	n := &Node{host: h}
	for _, name := range files {
		s, err := loadServer(h, name)
		if err != nil {
			return nil, err
		}
		if s != nil && !slices.ContainsFunc(n.servers, func(o *server) bool { return o.kind == s.kind && o.dbs.Devices == s.dbs.Devices }) {
			n.servers = append(n.servers, s)
		}
	}
	if len(n.servers) == 0 {
		return nil, errors.New("found no configuration of an object or container server; run this on a storage node, and name its configuration directory")
	}
	return n, nil
}

func loadServer(h *host.Host, name string) (*server, error) {
	file, err := config.Load(h.FS, name)
	if err != nil || !file.Has("pipeline:main") {
		return nil, err
	}
	_, app, err := file.Pipeline()
	kind := secretusage.Server(app.Use)
	if err != nil || kind != secretusage.Object && kind != secretusage.Container {
		return nil, err
	}
	s := &server{kind: kind, swiftDir: app.Options.SwiftDir(), files: diskfile.ReadConfig(app.Options), dbs: store.ReadDaemonConfig(h.FS, app.Options, 1)}
	s.dbs.KeepDamaged = true // that is for the auditor to decide
	common, err := config.Load(h.FS, path.Join(s.swiftDir, "swift.conf"))
	if err == nil {
		s.swift, err = config.ReadSwift(common)
	}
	if err = file.Join(err); err != nil {
		return nil, err
	}
	s.rings = s.swift.Policies.Rings(h.FS, s.swiftDir)
	return s, nil
}

// DeviceRoots returns the directories that hold the node's devices.
func (n *Node) DeviceRoots() (roots []string) {
	for _, s := range n.servers {
		roots = append(roots, s.dbs.Devices)
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// Run makes or resumes one pass over each device. An error means that it was refused or
// interrupted; trouble with single devices and files is in the results.
func (n *Node) Run(ctx context.Context, o Options) ([]Result, error) {
	devices, err := n.devices()
	if err != nil {
		return nil, err
	}
	var g *guard
	if o.Rewrap != nil {
		if g, err = newGuard(o, devices); err != nil {
			return nil, err
		}
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	results := make([]Result, len(devices))
	var group errgroup.Group
	group.SetLimit(max(o.Concurrency, 1))
	for i, d := range devices {
		group.Go(func() error {
			results[i] = (&pass{device: d, options: o, guard: g, stopAll: stop}).run(ctx)
			return nil
		})
	}
	_ = group.Wait() // the functions return no errors
	return results, context.Cause(ctx)
}

// device is the objects or the containers of one device.
type device struct {
	*server
	host *host.Host
	name string
}

func (d device) path() string { return path.Join(d.dbs.Devices, d.name) }

// devices returns the devices that are usable, or whose names are in a ring.
func (n *Node) devices() (all []device, err error) {
	for _, s := range n.servers {
		inRing := map[string]bool{}
		for _, name := range s.kind.Rings(s.swift.Policies) {
			r, err := s.rings.Ring(name)
			if err != nil {
				return nil, err
			}
			for _, d := range r.Devices() {
				inRing[d.Device] = true
			}
		}
		entries, err := n.host.FS.ReadDir(s.dbs.Devices)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if inRing[e.Name()] || e.Name() != "lost+found" && s.files.Devices.Check(n.host, e.Name()) == nil {
				all = append(all, device{s, n.host, e.Name()})
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("found no device in %q", n.DeviceRoots())
	}
	return all, nil
}

// checkPartPower returns an error during a partition power increase. Files then have two names,
// and Swift's relinker fails if they do not refer to the same file.
func (s *server) checkPartPower() error {
	for _, name := range s.kind.Rings(s.swift.Policies) {
		if r, err := s.rings.Ring(name); err != nil || r.Info().NextPartPower != 0 {
			return cmp.Or(err, fmt.Errorf("the partition power of the ring %s is being increased; finish that first", name))
		}
	}
	return nil
}
