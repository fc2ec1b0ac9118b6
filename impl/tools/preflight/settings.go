package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/devices"
	"apus/impl/swift"
)

// checker holds the state of one run of the command.
type checker struct {
	host     *host.Host // with a read-only file system
	sample   int
	report   *report
	clusters map[string]*cluster // by swift_dir
	devices  map[string]*cluster // by directory
	storage  bool                // a storage server's file was read
	sqlite   *broker.Files

	listeners   []listener
	encrypted   atomic.Bool // a proxy encrypts, or a device has encrypted objects
	withoutKeys []string    // internal clients that read objects and cannot decrypt them
}

// cluster holds the swift.conf and the rings of one swift_dir.
type cluster struct {
	*config.Swift // nil if swift.conf cannot be loaded
	rings         *ring.Store
	missing       map[string]error // the rings that do not exist and have not been reported
}

func newChecker(h *host.Host, sample int) *checker {
	l := &checker{sample: sample, report: &report{found: map[*topic][]string{}, known: map[[2]string]bool{}}, clusters: map[string]*cluster{}, devices: map[string]*cluster{}}
	l.host = &host.Host{Name: h.Name, FS: readOnly{h.FS}, Net: h.Net, Clock: h.Clock, Rsync: h.Rsync, Log: slog.New(slog.DiscardHandler)}
	l.sqlite = broker.NewFiles(l.host, 0)
	return l
}

func (l *checker) close() { l.sqlite.Close() }

// addError records a read error under topic t, or under unreadable if it is a permission
// error. Joined errors are recorded individually.
func (l *checker) addError(t *topic, err error) {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range several.Unwrap() {
			l.addError(t, one)
		}
		return
	}
	if errors.Is(err, fs.ErrPermission) {
		t = unreadable
	}
	l.report.add(t, errorText(err))
}

// errorText returns the message of err without the names of internal operations.
func errorText(err error) string {
	var e *swift.Error
	if !errors.As(err, &e) || e.Err == nil {
		return err.Error()
	}
	if text := errorText(e.Err); e.Path == "" || strings.Contains(text, e.Path) {
		return text
	}
	return e.Path + ": " + errorText(e.Err)
}

// checkConfigDir checks all configuration files that the machine's servers and daemons read,
// locating them as the daemons do.
func (l *checker) checkConfigDir(dir string) error {
	entries, err := l.host.FS.ReadDir(dir)
	if err != nil {
		return err
	}
	before := l.report.checked.Files
	kinds := daemon.OwnFiles()
	for _, kind := range daemon.Kinds() {
		if kind.IsServer() {
			kinds = append(kinds, kind)
		}
	}
	found := map[daemon.Kind][]string{}
	for _, kind := range kinds {
		files, err := daemon.Files(l.host.FS, dir, kind)
		if err != nil { // continue with the other kinds
			l.addError(unreadable, err)
		}
		found[kind] = files
		for _, conf := range files {
			l.checkFile(kind, conf)
		}
	}
	for _, kind := range daemon.Kinds() { // Kolla-Ansible gives each daemon a file that is named after it
		name := string(kind) + ".conf"
		if !slices.Contains(kinds, kind) && slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name }) {
			l.checkFile(kind, path.Join(dir, name))
		}
	}
	l.checkExpirers(found[daemon.ObjectExpirer], found[daemon.ObjectServer])
	if l.report.checked.Files == before {
		return fmt.Errorf("%s has no Swift configuration: found no server or daemon, such as proxy-server or object-replicator, "+
			"as a file NAME.conf or a directory NAME or NAME.conf.d; specify the directory that contains it", dir)
	}
	if l.storage && len(l.devices) == 0 {
		l.report.add(noDevices, dir+" has a storage server")
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), "-uwsgi.ini") {
			l.report.add(underUWSGI, path.Join(dir, e.Name()))
		}
	}
	return nil
}

// checkFile checks the configuration file of a server, or of a daemon that has its own.
func (l *checker) checkFile(kind daemon.Kind, conf string) {
	l.report.count(&l.report.checked.Files)
	file, err := config.Load(l.host.FS, conf)
	if err != nil {
		l.addError(invalidConfig, err)
		return
	}
	own := file.Section("DEFAULT")
	if _, app, err := file.Pipeline(); err == nil && kind.IsServer() {
		own = app.Options
	} else if !kind.IsServer() {
		own = file.Section(string(kind))
	}
	l.checkUser(own.String("user", ""), conf)
	if kind.IsServer() {
		l.checkPort(kind, own, conf)
	}
	c := l.loadCluster(own.SwiftDir())
	for _, k := range daemon.Kinds() {
		configured := k == kind || k.Home() == kind && file.Has(string(k))
		if configured {
			l.requireRings(k, c)
		}
		if configured || k.Home() == kind && !k.NeedsSection() {
			l.tryDaemon(k, conf)
		}
	}
	if !kind.HasDevices() {
		return
	}
	l.storage = true
	l.checkInterop(file)
	if kind.IsServer() || strings.HasSuffix(string(kind), "-replicator") {
		l.checkRingMembership(kind.Server(), file, own, c)
	}
	l.findDevices(devices.ReadConfig(own), c)
}

// tryDaemon builds a daemon from a configuration file, and records its errors and warnings.
func (l *checker) tryDaemon(kind daemon.Kind, conf string) {
	t, err := daemon.DryRun(l.host, kind, conf)
	if err != nil {
		l.addError(invalidConfig, err)
	}
	for _, lack := range t.Unsupported {
		l.report.add(unsupportedTopic(lack), errorText(lack.Err))
	}
	for _, line := range t.Advice {
		if config.IgnoredBySwift(line) {
			l.report.add(ignoredBySwift, line)
		} else {
			l.report.add(options, line)
		}
	}
	if t.Encrypts {
		l.encrypted.Store(true)
	}
	if t.ClientWithoutKeys != "" {
		l.withoutKeys = append(l.withoutKeys, fmt.Sprintf("%s: the pipeline of the %s", t.ClientWithoutKeys, kind))
	}
}

// checkKeys reports the internal clients that cannot decrypt, if a proxy encrypts or the sampled
// objects are encrypted.
func (l *checker) checkKeys() {
	if l.encrypted.Load() {
		for _, client := range l.withoutKeys {
			l.report.add(clientWithoutKeys, client)
		}
	}
}

// checkInterop records the settings in a storage server's file that involve other nodes or
// third-party daemons.
func (l *checker) checkInterop(file *config.File) {
	for _, name := range daemon.ThirdParty(file) {
		l.report.add(thirdPartyDaemon, file.Path+": ["+name+"]")
	}
	if file.Section("container-sharder").Bool("auto_shard", false) {
		l.report.add(autoSharding, file.Path+": [container-sharder] auto_shard")
	}
	for _, section := range file.Sections() {
		if !strings.HasSuffix(section, "-replicator") {
			continue
		}
		l.report.add(rsyncd, file.Path+": ["+section+"]")
		if _, set := file.Section(section).Lookup("sync_method"); !set && section == string(daemon.ObjectReplicator) {
			l.report.add(bySSYNC, file.Path+": ["+section+"] has no sync_method")
		}
	}
}

// loadCluster loads swift.conf and the rings from a swift_dir, once per directory.
func (l *checker) loadCluster(dir string) *cluster {
	if c := l.clusters[dir]; c != nil {
		return c
	}
	c := &cluster{rings: ring.NewStore(l.host.FS, dir), missing: map[string]error{}}
	l.clusters[dir] = c
	file, err := config.Load(l.host.FS, path.Join(dir, "swift.conf"))
	if err == nil {
		c.Swift, err = config.ReadSwift(file)
	}
	if err != nil {
		return c // tryDaemon has already reported the error
	}
	c.rings = c.Policies.Rings(l.host.FS, dir)
	for _, name := range daemon.ProxyServer.Rings(c.Policies) {
		r, err := c.rings.Ring(name)
		if errors.Is(err, policy.ErrVoters) {
			l.addError(invalidConfig, err)
		} else if errors.Is(err, fs.ErrNotExist) {
			c.missing[name] = err
		} else if err != nil {
			l.addError(noRing, err)
		} else if next := r.Info().NextPartPower; next != 0 {
			l.report.add(partPowerIncrease, fmt.Sprintf("%s: next_part_power is %d", path.Join(dir, name+".ring.gz"), next))
		}
	}
	return c
}

// requireRings reports the missing rings without which a daemon does no work.
func (l *checker) requireRings(kind daemon.Kind, c *cluster) {
	if c.Swift == nil {
		return
	}
	for _, name := range kind.Rings(c.Policies) {
		if err := c.missing[name]; err != nil {
			l.addError(noRing, err)
			delete(c.missing, name)
		}
	}
}

// noteMissingRings reports the missing rings that no daemon requires.
func (l *checker) noteMissingRings() {
	for _, c := range l.clusters {
		for _, err := range c.missing {
			l.addError(optionalRing, err)
		}
	}
}

// findDevices records a server's devices. Several servers may share them.
func (l *checker) findDevices(c devices.Config, owner *cluster) {
	entries, err := l.host.FS.ReadDir(c.Root)
	if errors.Is(err, fs.ErrNotExist) {
		l.report.add(absentDevice, c.Root+" does not exist")
		return
	}
	if err != nil {
		l.addError(unreadable, err)
	}
	for _, e := range entries {
		dir := path.Join(c.Root, e.Name())
		if info, err := l.host.FS.Stat(dir); err == nil && !info.IsDir() {
			continue
		}
		switch err := c.Check(l.host, e.Name()); {
		case err == nil:
			l.devices[dir] = owner
		case devices.IsAbsent(err):
			l.report.add(absentDevice, dir+" is not mounted")
		default:
			l.addError(unreadable, fmt.Errorf("%s: %w", dir, err))
		}
	}
}
