package clustercmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/devices"
)

// This file has the commands that pass a cluster between an operator's hands and its agents.

const maxConfSize = 4 << 20

// epochFile has the epoch of an exported cluster, so that an adoption begins a later one whatever its clock says.
const epochFile = "cluster-epoch"

// repairFile has the operator's choice for self-repair, which an adoption keeps: "off", or the grace period.
const repairFile = "cluster-self-repair"

// pendingFile has the commands of cluster.Document.Pending, if there are any.
const pendingFile = "pending-changes"

// ownFiles is what a machine that was set up by hand has in its directory.
type ownFiles struct {
	swift *config.Swift
	rings map[string]*ring.Ring
}

func (s *session) readOwnFiles() (own ownFiles, err error) {
	file, err := config.Load(s.host.FS, path.Join(string(s.dir), cluster.SwiftConf))
	if err == nil {
		own.swift, err = config.ReadSwift(file)
	}
	if err != nil {
		return own, err
	}
	own.rings = map[string]*ring.Ring{"account": nil, "container": nil}
	for _, p := range own.swift.Policies.All() {
		own.rings[p.RingName()] = nil
	}
	for _, name := range slices.Sorted(maps.Keys(own.rings)) {
		if own.rings[name], err = ring.Load(s.host.FS, path.Join(string(s.dir), name+".ring.gz")); err != nil {
			return own, err
		}
	}
	return own, nil
}

// describeOwnFiles completes the application of a machine that was set up by hand. It returns the machine's disks: those in
// its rings, unless the operator has named some.
func (s *session) describeOwnFiles(m *machine, app *agent.Application, disks []string) ([]string, error) {
	own, err := s.readOwnFiles()
	if err != nil {
		return nil, fmt.Errorf("%s has a swift.conf, but is no working configuration: %w", s.dir, err)
	}
	m.hasFiles, m.node.OwnConfig = true, !m.replaceConfig
	app.HasFiles, app.Hash, app.Rings = true, own.swift.Hasher.Fingerprint(), map[string]int64{}
	app.CA, _ = s.dir.Trust(s.host.FS)
	if own.swift.NodeTLS.Mode != config.TLSOff && s.dir.CheckOwnTLS(s.host.FS) != nil {
		return nil, cluster.ErrForeignTLS
	}
	for _, server := range []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer} {
		if confs, _ := daemon.Files(s.host.FS, string(s.dir), server); len(confs) > 0 { // a proxy has none
			if m.replaceConfig && !slices.Equal(confs, []string{path.Join(string(s.dir), string(server)+".conf")}) {
				return nil, fmt.Errorf("--replace-config needs one file for each server, and this machine has %s", strings.Join(confs, ", "))
			}
			file, err := config.Load(s.host.FS, confs[0])
			if err != nil {
				return nil, err
			}
			defaults := file.Section("DEFAULT")
			m.node.Root, m.node.Directories = path.Clean(devices.ReadRoot(defaults)), !defaults.Bool("mount_check", true)
		}
	}
	return s.ownDisks(m, own, app, disks)
}

func (s *session) ownDisks(m *machine, own ownFiles, app *agent.Application, disks []string) ([]string, error) {
	local, err := s.addresses()
	var mine, listed []string
	for _, name := range slices.Sorted(maps.Keys(own.rings)) {
		app.Rings[name] = own.rings[name].Info().Version
		for _, d := range own.rings[name].Devices() {
			if d.IP == m.node.IP || m.node.IP == "" && slices.Contains(local, d.IP) {
				mine, listed = append(mine, d.IP), append(listed, path.Join(m.node.Root, d.Device))
			}
		}
	}
	if mine = slices.Compact(slices.Sorted(slices.Values(mine))); len(mine) > 1 {
		return nil, usagef("the rings have several addresses of this machine, %s; name one with --address", strings.Join(mine, ", "))
	} else if len(mine) == 1 {
		m.node.IP = mine[0]
	}
	if len(disks) == 0 { // one that has failed must not keep the machine from joining
		disks = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(listed))), func(dir string) bool {
			_, err := agent.Inspect(s.host.FS, dir, m.node.Directories)
			return err != nil
		})
	}
	return disks, err
}

func (s *session) adoptCommand(f *pflag.FlagSet) action {
	m := s.machineOptions(f)
	m.node.Region, m.node.Zone = -1, -1
	m.replaceOption(f)
	return func(ctx context.Context, args []string) error {
		if err := s.requireNew(); err != nil {
			return err
		}
		from := s.std.Abs(cmp.Or(strings.Join(args, ""), string(s.dir)))
		doc, err := s.readCluster(from)
		if err != nil {
			return err
		}
		var app agent.Application
		disks, err := s.describeOwnFiles(m, &app, nil)
		if err == nil {
			app.Volumes, err = s.inspect(disks, m.node.Directories)
		}
		if err == nil && m.node.IP == "" {
			m.node.IP, err = s.onlyAddress(withOption)
		}
		self, key := s.dir.NewNode(s.host.FS, m.node)
		if app.Node = self; err == nil {
			err = cmp.Or(s.checkAddress(&self, withOption), agent.CheckOwnFiles(doc, &app), doc.Spec.Join(app.Applicant), s.checkOwner(&self, app.Volumes))
		}
		if err == nil && m.replaceConfig {
			err = doc.CompleteFiles()
		}
		if err != nil {
			return err
		}
		doc.CalibrateWeights(doc.Member(self.ID))
		token, err := doc.Invite(&self, s.host.Clock.Now().Add(defaultTokenLifetime))
		if err == nil {
			err = s.protect()
		}
		if err == nil {
			err = s.dir.Found(s.host, doc, self.ID, key, "adopt")
		}
		if err != nil {
			return err
		}
		s.printAdoption(doc)
		s.printInvitation(token, defaultTokenLifetime, map[bool]string{true: "--replace-config"}[m.replaceConfig])
		s.warnOfPending(from, "Once all machines have joined")
		return s.start(ctx, m, doc.Member(self.ID))
	}
}

func (s *session) printAdoption(doc *cluster.Document) {
	if s.recovers {
		s.printf("Started a new group of agents. ")
		return
	}
	s.printf("Adopted a cluster of %s. No data moves, and the rings change only once all have joined.\n", count(len(doc.Nodes), "machine"))
	s.printf("Join the proxies too, or they keep their old rings. ")
}

// readCluster returns the document of the cluster whose configuration this machine has, and whose builders are in a directory.
func (s *session) readCluster(from string) (*cluster.Document, error) {
	own, err := s.readOwnFiles()
	if err != nil {
		return nil, fmt.Errorf("%w; run this on a machine of the cluster, or name its configuration directory with --dir", err)
	}
	builders := map[string]*builder.Builder{}
	for _, name := range slices.Sorted(maps.Keys(own.rings)) {
		file := path.Join(from, name+".builder")
		b, err := builder.Load(s.host.FS, s.host.Clock.Now, file)
		if err != nil {
			return nil, fmt.Errorf("%w; name the directory with the builder files", err)
		}
		if r, err := b.Ring(); err != nil || !b.DevsChanged() && !r.Equal(own.rings[name]) {
			return nil, fmt.Errorf("%s does not match %s.ring.gz in %s; use the newest builder, and distribute its ring first", file, name, s.dir)
		}
		builders[name] = b
	}
	h := cluster.Handover{Builders: builders}
	if h.Files, err = s.readConfs(); err != nil {
		return nil, err
	}
	if ca, err := host.ReadText(s.host.FS, path.Join(from, agent.AuthorityFile), maxConfSize); err == nil {
		h.CA = string(ca)
		_, h.Members = s.dir.Trust(s.host.FS)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if h.Epoch, err = s.readEpoch(path.Join(from, epochFile)); err != nil {
		return nil, err
	}
	if h.Certificate, err = s.readCertificate(from, h.Files["proxy-server.conf"]); err != nil {
		return nil, err
	}
	doc, err := cluster.Adopt(h, s.host.Clock.Now())
	if err != nil {
		return nil, err
	}
	doc.RepairAfter, err = s.readRepairAfter(path.Join(from, repairFile))
	return doc, err
}

// readCertificate returns the certificate that the agents of a former cluster have distributed, or nil unless the proxy uses it.
func (s *session) readCertificate(from, proxyConf string) (*tls.Certificate, error) {
	if cert, _ := cluster.CertificateFilesIn(proxyConf); !strings.HasSuffix(cert, "/"+cluster.CertificateFile) {
		return nil, nil
	}
	file := path.Join(from, cluster.CertificateFile)
	if !s.exists(file) {
		file = path.Join(string(s.dir), cluster.CertificateFile)
	}
	pair, err := tlsconfig.LoadPair(s.host.FS, file, file)
	if err != nil {
		return nil, fmt.Errorf("%w; put the proxies' certificate and key in that file, or remove cert_file from proxy-server.conf", err)
	}
	return pair, nil
}

// warnOfPending names the changes that the builders in a directory lack, and when to repeat them.
func (s *session) warnOfPending(dir, when string) {
	file := path.Join(dir, pendingFile)
	if text, _ := host.ReadRawText(s.host.FS, file, maxConfSize); len(text) > 0 { // most have no such file
		fmt.Fprintf(s.std.Err, "warning: the builders lack changes that had not reached the rings. %s, run the commands in %s:\n\n", when, file)
		for line := range strings.Lines(string(text)) {
			fmt.Fprint(s.std.Err, "    ", line)
		}
		fmt.Fprintln(s.std.Err)
	}
}

// readEpoch returns 0 if there is no such file.
func (s *session) readEpoch(file string) (int64, error) {
	text, err := host.ReadText(s.host.FS, file, maxConfSize)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	epoch, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 52) // JSON tools keep 53 bits
	if err != nil {
		return 0, fmt.Errorf("%s is damaged; remove it, and check this machine's clock", file)
	}
	return int64(epoch), nil
}

// readRepairAfter returns 0 if there is no such file.
func (s *session) readRepairAfter(file string) (time.Duration, error) {
	content, err := host.ReadText(s.host.FS, file, maxConfSize)
	text := strings.TrimSpace(string(content))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, nil
	case err != nil:
		return 0, err
	case text == "off":
		return cluster.NoRepair, nil
	}
	after, err := time.ParseDuration(text)
	if err != nil || after < cluster.MinRepairAfter || after > cluster.MaxRepairAfter {
		return 0, fmt.Errorf(`%s has %.40q instead of "off" or a duration from 1m to 24h; correct or remove it`, file, text)
	}
	return after, nil
}

// readConfs returns this machine's configuration files by name.
func (s *session) readConfs() (map[string]string, error) {
	entries, err := s.host.FS.ReadDir(string(s.dir))
	files := map[string]string{}
	for _, e := range entries {
		if !e.IsDir() && strings.HasSuffix(e.Name(), ".conf") && err == nil {
			var text []byte
			text, err = host.ReadRawText(s.host.FS, path.Join(string(s.dir), e.Name()), maxConfSize)
			files[e.Name()] = string(text)
		}
	}
	return files, err
}

// backupDir is where a machine's own configuration files are saved before its agent replaces them.
const backupDir = "before-adoption"

func (s *session) saveReplacedFiles(m *machine) error {
	if !m.hasFiles || !m.replaceConfig {
		return nil
	}
	files, err := s.readConfs()
	dir := path.Join(string(s.dir), backupDir)
	err = cmp.Or(err, s.host.FS.MkdirAll(dir, 0o700))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		err = cmp.Or(err, host.ReplaceSecret(s.host.FS, path.Join(dir, name), []byte(files[name])))
	}
	return err
}

func (s *session) exportCommand(*pflag.FlagSet) action {
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		doc, dir := s.document(ctx, c, agent.Current), s.std.Abs(args[0])
		if !doc.Built() {
			return errors.New("the cluster has no rings yet")
		} else if entries, _ := s.host.FS.ReadDir(dir); len(entries) > 0 { // it need not exist
			return fmt.Errorf("%s is not empty; name a new directory", dir)
		}
		err := cmp.Or(s.host.FS.MkdirAll(dir, 0o700), s.writeBuilders(doc, dir), agent.Dir(dir).ExportTLS(s.host.FS, doc))
		for _, name := range doc.FileNames() {
			err = cmp.Or(err, host.ReplaceSecret(s.host.FS, path.Join(dir, name), []byte(doc.Files[name])))
		}
		for _, spec := range doc.Rings {
			r, failed := doc.Builders[spec.Name].Ring()
			if err = cmp.Or(err, failed); err == nil {
				err = r.Save(s.host.FS, path.Join(dir, spec.Name+".ring.gz"))
			}
		}
		if err == nil {
			s.printf("Wrote version %d of the cluster's files to %s. They contain its secrets.\n", doc.Version, dir)
			s.warnOfPending(dir, "After adopting them")
		}
		return err
	})
}

// writeBuilders writes what a later adoption needs.
func (s *session) writeBuilders(doc *cluster.Document, dir string) error {
	err := host.ReplaceSecret(s.host.FS, path.Join(dir, agent.AuthorityFile), []byte(doc.CA))
	err = cmp.Or(err, host.ReplaceFile(s.host.FS, path.Join(dir, epochFile), fmt.Appendln(nil, doc.Epoch)))
	repair := doc.GracePeriod().String()
	if doc.RepairAfter == cluster.NoRepair {
		repair = "off"
	}
	err = cmp.Or(err, host.ReplaceFile(s.host.FS, path.Join(dir, repairFile), []byte(repair+"\n")))
	for _, r := range doc.Rings {
		err = cmp.Or(err, host.ReplaceFile(s.host.FS, path.Join(dir, r.Name+".builder"), doc.Builders[r.Name].File))
	}
	pending, failed := doc.Pending()
	if err = cmp.Or(err, failed); err != nil {
		return err
	} else if len(pending) == 0 {
		return s.host.FS.RemoveAll(path.Join(dir, pendingFile)) // as in a restored backup
	}
	return host.ReplaceFile(s.host.FS, path.Join(dir, pendingFile), []byte(strings.Join(pending, "\n")+"\n"))
}

// document returns the newest document, or the one on the disk if no agent responds. It warns if that has less than the wanted freshness.
func (s *session) document(ctx context.Context, c *agent.Client, want agent.Freshness) *cluster.Document {
	r, err := c.Read(ctx, want)
	switch {
	case err != nil:
		fmt.Fprintf(s.std.Err, "warning: %v; using version %d from this machine's disk, which may be out of date\n", err, c.Installed.Version)
		return c.Installed
	case r.Freshness == agent.Stale:
		fmt.Fprintf(s.std.Err, "warning: %s\n", staleWarning(r))
	case r.Freshness < want:
		fmt.Fprintln(s.std.Err, "warning: a change that the agents have not confirmed may yet take effect")
	}
	return r.Document
}

func staleWarning(r *agent.Reading) string {
	return fmt.Sprintf("no majority of the agents has confirmed version %d, which %s has; it may be out of date", r.Version, r.Via.Name)
}

func (s *session) releaseCommand(f *pflag.FlagSet) action {
	consent := s.consentOptions(f)
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		doc, _, err := c.Document(ctx)
		if err == nil && !doc.Built() {
			return errors.New(`the cluster has no rings yet; "apus cluster reset --force" erases it`)
		} else if err == nil && !doc.Released {
			s.printf("The agents stop changing rings, configuration files and certificates for good. The servers keep running.\n")
			if err = consent.ask(nil); err == nil {
				doc, err = c.Update(ctx, "release", func(next *cluster.Document) error { next.Released = true; return nil })
			}
		}
		if err == nil {
			err = s.writeBuilders(doc, string(s.dir))
		}
		if err == nil {
			s.printf("The builder files are in %s on this machine. Run \"apus cluster reset\" on every machine to remove its agent.\n", s.dir)
			s.warnOfPending(string(s.dir), "After adopting them")
		}
		return unlessDryRun(err)
	})
}

func (s *session) resetCommand(f *pflag.FlagSet) action {
	force := f.Bool("force", false, "also if the cluster still counts on this machine")
	keepFiles := f.Bool("keep-files", false, "keep the configuration, the rings and the running servers; a released cluster always does")
	return func(ctx context.Context, _ []string) error {
		if !s.dir.IsMember(s.host.FS) {
			return fmt.Errorf("%s: %w", s.dir, agent.ErrNotMember)
		}
		keepsServers, err := s.checkReset(ctx)
		if err != nil && !*force {
			return fmt.Errorf("%w; --force overrides this", err)
		}
		keepsServers = keepsServers || *keepFiles
		if err := s.sys.Stop(ctx, string(s.dir), !keepsServers); err != nil {
			return err
		} else if err := s.dir.Reset(s.host.FS, keepsServers); err != nil {
			return err
		} else if err := s.sys.Grant(string(s.dir)); err != nil { // it has been the agent's
			return err
		}
		s.printf("This machine is no longer in a managed cluster. Its disks are as they were.\n")
		return nil
	}
}

// checkReset returns an error if the cluster needs this machine's agent. keepsServers reports that its files are the operator's.
func (s *session) checkReset(ctx context.Context) (keepsServers bool, err error) {
	c, err := agent.NewClient(s.host, s.dir)
	if err != nil {
		return false, err
	}
	defer c.Close()
	self := c.Self(c.Installed)
	switch {
	case self == nil, errors.Is(c.Standing(ctx), agent.ErrExcluded):
		return self != nil && self.OwnConfig, nil
	case s.dir.IsReleased(s.host.FS):
		return true, nil
	case c.Installed.Released:
		return true, errors.New("the agent has not written its last files yet; start it, and try again")
	}
	return self.OwnConfig, fmt.Errorf(`%s is still in the cluster; run "apus cluster remove %s" first`, self.Name, self.Name)
}
