// Package daemon builds a running Swift daemon from a host and a configuration file. It wires
// all components together, and is the single entry point shared by production and simulation.
//
// Servers (proxy, account, container, object) build their pipeline from the paste sections of
// the file; background daemons read the section named after them. As everywhere in Swift, the
// section of the app or daemon overrides [DEFAULT]. [New] reads and validates the
// configuration and has no other effect. [Daemon.Run] runs until its context is canceled and
// then drains, or shuts down gracefully after [Daemon.Finish].
package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/devices"
	"apus/impl/storage/label"
	"apus/impl/swift"
	"apus/impl/telemetry/logs"
	"apus/impl/telemetry/metrics"
	"apus/impl/web"
)

// worker is the server or background loop that a Daemon runs.
type worker interface {
	// run runs until ctx is canceled, and returns once everything it started has stopped. It
	// closes ready when it is serving requests or has begun its work. Once finish is closed it
	// starts no new work, and returns when the current work is done.
	run(ctx context.Context, ready chan<- struct{}, finish <-chan struct{}) error
	// once runs a single pass of a background daemon.
	once(ctx context.Context) error
}

// builder builds a worker from the configuration that New has read.
type builder func(*buildEnv) (worker, error)

// buildEnv holds the dependencies that every builder needs.
type buildEnv struct {
	kind           Kind
	host           *host.Host
	filterHost     *host.Host // host for filters, each of which applies its own log options
	conf           *config.File
	clientSections []string        // sections of conf that make up an internal client
	advice         []string        // warnings about likely mistakes in other files
	own            *config.Section // the daemon's own section
	swift          *config.Swift
	swiftDir       string
	rings          *ring.Store
	guard          *label.Guard      // nil without devices
	identity       *nodetls.Identity // nil unless the nodes use TLS
	metrics        *metrics.Set
	events         *event.Sink // configured from the daemon's own section
	log            *slog.Logger
	newConnGrace   time.Duration
	drainTimeout   time.Duration
	journalsWrites bool                                                        // the pipeline gets the journaling filter, even without versioned_writes
	front, between func(h *host.Host, kind Kind, next web.Handler) web.Handler // may be nil
	outermost      []web.Filter                                                // see middleware.Env.WrapServer
	filters        *middleware.Lifecycle                                       // of all the daemon's pipelines
	services       *services                                                   // of the last one
	newConsole     func(ConsoleEnv) (Console, error)                           // may be nil
	consoleAddress string
	targetsAccount string
	uploadInUse    func(uploadID string) bool // may be nil
}

// Daemon is one configured daemon.
type Daemon struct {
	kind          Kind
	log           *slog.Logger
	worker        worker
	user          string
	devices       string
	lacksSection  bool
	ready         chan struct{}
	finishing     chan struct{}
	finishOnce    sync.Once
	finishTimeout time.Duration // how long shutdown may take after Finish
}

// loadSwift reads the swift.conf of a directory.
func loadSwift(fsys host.FS, dir string) (*config.Swift, error) {
	file, err := config.Load(fsys, path.Join(dir, "swift.conf"))
	if err != nil {
		return nil, err
	}
	return config.ReadSwift(file)
}

// withOptions sets the group's options in a file, and returns the daemon's own section.
func (g *Group) withOptions(file *config.File, kind Kind) *config.Section {
	own := ownSection(file, kind)
	for name, value := range g.Options {
		own.Set(name, value)
		if defaults := file.Section("DEFAULT"); kind.IsServer() && slices.Contains(defaults.Keys(), name) {
			defaults.Set(name, value) // in a pipeline [DEFAULT] overrides the sections
		}
	}
	return own
}

// New builds a daemon in a Group of its own; see Group.New.
func New(h *host.Host, kind Kind, conf string, events *event.Sink) (*Daemon, error) {
	return new(Group).New(h, kind, conf, events)
}

// New reads the configuration file conf (or conf.d directory) and swift.conf on h and builds
// the daemon. All invalid options are reported in a single error. events may be nil.
func (g *Group) New(h *host.Host, kind Kind, conf string, events *event.Sink) (*Daemon, error) {
	const op = "daemon.New"
	build := kind.builder()
	if build == nil {
		return nil, swift.E(op, string(kind), swift.Invalid, fmt.Errorf("unknown daemon; the daemons are %v", Kinds()))
	}
	file, err := config.Load(h.FS, conf)
	if err != nil {
		return nil, err
	}
	if g.dryRun != nil {
		g.dryRun.prune(file)
	}
	lacksSection := kind.DisabledBy(file)
	own := g.withOptions(file, kind)
	swiftDir := own.SwiftDir()
	common, err := loadSwift(h.FS, swiftDir)
	if err != nil {
		return nil, err
	}
	all := *h
	all.FS = withBallast(h.FS, kind, common, own)
	all.Log = h.Log.With("server", string(kind))
	h = withLog(&all, own, "", kind)
	identity, err := nodetls.Attach(h, common.NodeTLS)
	if all.Nodes = h.Nodes; err != nil {
		return nil, err
	}
	guard := Guard(kind, common, own, h, &all)
	o := g.instrument(h, own, kind, common, events)
	p := &buildEnv{
		kind: kind, host: h, filterHost: &all, conf: file, own: own, swift: common, newConnGrace: g.NewConnGrace, drainTimeout: g.DrainTimeout,
		metrics: o.metrics, events: o.metrics.Section(own, ""), log: h.Log, front: g.Front, between: g.Between, filters: &o.filters, guard: guard,
		identity: identity, newConsole: g.Console, consoleAddress: g.ConsoleAddress, targetsAccount: g.TargetsAccount, uploadInUse: g.UploadInUse,
	}
	p.openRings(swiftDir)
	if o.prometheus != nil {
		o.watchDevices = p.watchDevices()
	}
	d := &Daemon{
		kind: kind, log: h.Log, worker: o, ready: make(chan struct{}), finishing: make(chan struct{}),
		user: strings.TrimSpace(own.String("user", "")), lacksSection: lacksSection,
	}
	if kind.HasDevices() {
		d.devices = devices.ReadRoot(own)
	}
	if kind.IsServer() {
		d.finishTimeout = own.Seconds("stale_worker_timeout", 24*time.Hour)
	}
	o.worker, err = build(p)
	if err = file.Join(err); err == nil && g.dryRun == nil {
		if err = p.checkStrongRings(swiftDir); err == nil {
			err = p.requireRings()
		}
	}
	if err != nil {
		return nil, err
	}
	if g.dryRun != nil {
		g.dryRun.noteEncryption(p)
	}
	g.advise(p, slices.Concat(common.Advice, file.Advice(p.sections()...), file.Misspelt(kind.sections()), p.advice, p.risks()))
	return d, nil
}

// advise logs warnings about settings that are valid but probably unintended.
func (g *Group) advise(p *buildEnv, lines []string) {
	if g.dryRun != nil {
		g.dryRun.Advice = append(g.dryRun.Advice, lines...)
		return
	}
	for _, line := range lines {
		p.log.Warn(line)
	}
}

// sections returns the configuration sections that the daemon uses.
func (p *buildEnv) sections() []string {
	if !p.kind.IsServer() {
		return append([]string{string(p.kind)}, p.clientSections...)
	}
	filters, app, err := p.conf.Pipeline()
	if err != nil {
		return nil // reported when the pipeline was built
	}
	names := []string{app.Options.Name}
	if p.kind == ProxyServer && p.conf.Section(ConsoleSection).String("address", p.consoleAddress) != "" {
		names = append(names, ConsoleSection)
	}
	for _, f := range filters {
		names = append(names, f.Options.Name)
	}
	return names
}

// ownSection returns the section that configures the daemon itself.
func ownSection(file *config.File, kind Kind) *config.Section {
	if kind.IsServer() {
		if _, app, err := file.Pipeline(); err == nil {
			return app.Options
		}
	}
	return file.Section(string(kind))
}

// withLog returns a copy of h with its log configured from section. Options with the given
// prefix override those without.
func withLog(h *host.Host, section *config.Section, prefix string, kind Kind) *host.Host {
	if _, dryRun := h.Log.Handler().(warningRecorder); dryRun { // log_level must not hide a warning
		return h
	}
	own := *h
	own.Log = logs.Configured(h.Log, logs.ReadOptions(section, prefix, string(kind)))
	return &own
}

// openRings sets up the ring store for a directory, which logs replacement rings that cannot
// be used.
func (p *buildEnv) openRings(dir string) {
	p.swiftDir, p.rings = dir, p.swift.Policies.Rings(p.host.FS, dir)
	p.rings.Report = func(name string, err error) {
		if err != nil {
			p.log.Error("cannot use the new ring; keeping the old one", "ring", name, "error", err)
		}
	}
}

// checkStrongRings returns an error if the replica count of a ring in dir rules out the strong
// consistency of a policy. Rings that are missing or unreadable are left to the code that needs
// them, and account daemons use none of these rings.
func (p *buildEnv) checkStrongRings(dir string) error {
	policies := p.swift.Policies
	if !policies.HasStrong() || p.kind.Server() == AccountServer {
		return nil
	}
	names := []string{"container"}
	for _, one := range policies.All() {
		if one.Strong {
			names = append(names, one.RingName())
		}
	}
	rings := policies.Rings(p.host.FS, dir) // p.rings would retain rings that the daemon never uses
	var errs []error
	for _, name := range names {
		if _, err := rings.Ring(name); errors.Is(err, policy.ErrVoters) {
			errs = append(errs, fmt.Errorf("the %s ring cannot be used: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// requireRings loads the rings without which a proxy cannot serve requests. For an updater a
// missing ring is only a warning, because it may share its file with servers that need none.
func (p *buildEnv) requireRings() error {
	if !slices.Contains([]Kind{ProxyServer, ContainerUpdater, ObjectUpdater}, p.kind) {
		return nil
	}
	var errs []error
	for _, name := range p.kind.Rings(p.swift.Policies) {
		if _, err := p.rings.Ring(name); err != nil {
			errs = append(errs, fmt.Errorf("the %s ring cannot be used: %w", name, err))
		}
	}
	err := errors.Join(errs...)
	if err != nil && p.kind != ProxyServer {
		p.log.Warn("cannot send updates until a ring is available", "error", err)
		return nil
	}
	return err
}

// User returns the user that the daemon should run as, or "" if none is configured.
func (d *Daemon) User() string { return d.user }

// LacksSection reports whether the daemon's file has no section for it; see [Kind.DisabledBy].
func (d *Daemon) LacksSection() bool { return d.lacksSection }

// Log returns the daemon's logger.
func (d *Daemon) Log() *slog.Logger { return d.log }

// Devices returns the directory of the devices that the daemon writes to, or "" if it writes
// to none.
func (d *Daemon) Devices() string { return d.devices }

// Address returns the address on which a server listens. It returns "" for a background
// daemon, and for a server that takes its ports from the rings.
func (d *Daemon) Address() string {
	if s, ok := d.worker.(*instrumented).worker.(*server); ok && s.ports == nil {
		return s.at.addr()
	}
	return ""
}

// Port returns the port on which a server listens, which the system chooses if bind_port is 0.
// Call it once the daemon is ready. It returns 0 if Address returns "".
func (d *Daemon) Port() int {
	if s, ok := d.worker.(*instrumented).worker.(*server); ok {
		return s.port
	}
	return 0
}

// Bind starts listening early if the daemon's port is privileged. Call it before dropping
// privileges and before Run.
func (d *Daemon) Bind(ctx context.Context) error {
	if s, ok := d.worker.(*instrumented).worker.(*server); ok {
		return s.bind(ctx)
	}
	return nil
}

// Run runs the daemon until ctx is canceled, then drains and returns nil. It returns an error
// if the daemon cannot start or continue. Call it only once.
func (d *Daemon) Run(ctx context.Context) error {
	limited, stop := cancelAfterClose(ctx, d.finishing, d.finishTimeout)
	defer stop()
	err := d.worker.run(limited, d.ready, d.finishing)
	if err != nil && ctx.Err() == nil {
		d.log.Error("daemon is exiting", "error", err)
	}
	return err
}

// cancelAfterClose returns a child of ctx that is also canceled once timeout has passed since
// finish was closed. stop cancels it.
func cancelAfterClose(ctx context.Context, finish <-chan struct{}, timeout time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-finish:
		case <-ctx.Done():
			return
		}
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		select {
		case <-timer.C:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel()
		<-watched
	}
}

// Finish makes Run return once the current work is done. A server stops accepting connections,
// and gives active requests up to stale_worker_timeout to complete.
func (d *Daemon) Finish() { d.finishOnce.Do(func() { close(d.finishing) }) }

// Once runs a single pass of a background daemon. It returns an error for a server.
func (d *Daemon) Once(ctx context.Context) error { return d.worker.once(ctx) }

// Ready returns a channel that is closed when the daemon is serving requests or has begun its
// work.
func (d *Daemon) Ready() <-chan struct{} { return d.ready }
