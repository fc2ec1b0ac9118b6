package clustercmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/lib/usertext"
)

// This file has the commands that make a machine a node.

const defaultTokenLifetime = time.Hour

// machine holds the options that describe this machine.
type machine struct {
	node             cluster.Node
	noStart, started bool
	// hasFiles reports that it has a configuration, which replaceConfig lets the cluster replace.
	hasFiles, replaceConfig bool
}

func (s *session) machineOptions(f *pflag.FlagSet) *machine {
	m := &machine{}
	short, _, _ := strings.Cut(s.sys.HostName(), ".")
	f.StringVar(&m.node.Name, "name", "", "name of this machine (default: its host name)")
	m.node.Name = short
	f.StringVar(&m.node.IP, "address", "", "IP address at which the other machines reach this one (default: detected)")
	f.BoolVar(&m.node.Directories, "directories", false, "accept disks that are not mount points, for a trial")
	f.BoolVar(&m.noStart, "no-start", false, "do not enable the systemd units")
	return m
}

func (m *machine) placeOptions(f *pflag.FlagSet) {
	number := func(to *int) func(string) error {
		return func(text string) (err error) {
			if *to, err = strconv.Atoi(text); err != nil || *to < 0 {
				return errors.New("it must be a number from 0")
			}
			return nil
		}
	}
	f.Func("region", "`number` of this machine's region (default 1)", number(&m.node.Region))
	f.Func("zone", "`number` of its zone, such as a rack (default: one of its own)", number(&m.node.Zone))
	m.node.Region, m.node.Zone = -1, -1
}

func (m *machine) replaceOption(f *pflag.FlagSet) {
	f.BoolVar(&m.replaceConfig, "replace-config", false, "let the cluster replace this machine's configuration files, which are saved in "+backupDir+", and run its servers")
}

// requireNew returns an error if this machine is in a cluster already.
func (s *session) requireNew() error {
	if s.dir.IsMember(s.host.FS) {
		return fmt.Errorf(`this machine is already in a cluster; "apus cluster status" shows it, "apus cluster set-address" gives it a new address, and "apus cluster reset" erases its state in %s`, s.dir)
	}
	return nil
}

// hasOwnConfig reports whether this machine has been set up by hand.
func (s *session) hasOwnConfig() bool {
	_, err := s.host.FS.Stat(path.Join(string(s.dir), cluster.SwiftConf))
	return !errors.Is(err, fs.ErrNotExist)
}

func (s *session) inspect(args []string, directories bool) ([]cluster.Volume, error) {
	paths := make([]string, len(args))
	for i, arg := range args {
		paths[i] = s.std.Abs(arg)
	}
	return agent.InspectAll(s.host.FS, paths, directories)
}

// addresses returns the IP addresses of this machine.
func (s *session) addresses() ([]string, error) {
	if n, ok := s.host.Net.(host.AddressLister); ok {
		return n.Addresses()
	}
	return nil, nil
}

// withOption is how most commands take the address of this machine.
const withOption = "with --address"

// onlyAddress returns the address of a machine that has one network. how says how the operator can name another.
func (s *session) onlyAddress(how string) (string, error) {
	all, err := s.addresses()
	all = slices.DeleteFunc(all, func(ip string) bool {
		addr, err := netip.ParseAddr(ip)
		return err != nil || !addr.IsGlobalUnicast()
	})
	if v4 := slices.DeleteFunc(slices.Clone(all), func(ip string) bool { return strings.Contains(ip, ":") }); len(v4) > 0 {
		all = v4
	}
	if err == nil && len(all) != 1 {
		return "", usagef("name the address of this machine on the cluster's network %s; it has %s", how, cmp.Or(strings.Join(all, ", "), "only loopback"))
	} else if err != nil {
		return "", err
	}
	return all[0], nil
}

// checkAddress returns an error unless this machine can listen on the agent's ports and on some others.
func (s *session) checkAddress(n *cluster.Node, how string, servers ...int) error {
	addr, err := netip.ParseAddr(n.IP)
	if !n.OwnConfig && (err != nil || addr.IsUnspecified() || addr.IsMulticast() || addr.Zone() != "" || addr.Unmap().String() != n.IP) {
		return usagef("%q is not an IP address such as 10.0.0.11; name one %s", n.IP, how)
	}
	for _, port := range append(servers, agent.Port, agent.JoinPort) {
		ln, err := s.host.Net.Listen(net.JoinHostPort(n.IP, strconv.Itoa(port)))
		if errors.Is(err, host.ErrAddrInUse) {
			return fmt.Errorf("port %d of %s is in use; stop the program that listens there", port, n.IP)
		} else if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w; run the command as root", err)
		} else if err != nil {
			return fmt.Errorf("%s is not an address of this machine (%w); name one %s", n.IP, err, how)
		}
		if err := ln.Close(); err != nil {
			return err
		}
	}
	return nil
}

// initOptions describe a new cluster.
type initOptions struct {
	power, replicas, machines, port int
	oneDisk                         bool
}

func (s *session) initCommand(f *pflag.FlagSet) action {
	var o initOptions
	m := s.machineOptions(f)
	m.placeOptions(f)
	f.IntVar(&o.power, "part-power", cluster.DefaultPartPower, "partition power of the rings; the default suits up to about 40 disks, and each step doubles that")
	f.IntVar(&o.replicas, "replicas", cluster.DefaultReplicas, "number of replicas; with fewer than 3 on several disks, the policy is eventually consistent")
	f.IntVar(&o.machines, "machines", 0, "number of machines with disks for which the first rings wait; with 1 and fewer than three disks, the cluster starts with one replica (default: --replicas)")
	f.IntVar(&o.port, "port", 8080, "port of the proxies")
	return func(ctx context.Context, args []string) error {
		if err := s.requireNew(); err != nil {
			return err
		} else if s.hasOwnConfig() {
			return fmt.Errorf(`%s has a swift.conf; take its cluster over with "apus cluster adopt", or move the files away`, s.dir)
		}
		adminKey := rand.Text()
		if o.oneDisk = o.startsOnOneDisk(len(args), f.Changed("replicas")); o.oneDisk {
			o.replicas = 1
		}
		doc, err := o.document(adminKey, s.host.Clock.Now())
		if err != nil {
			return err
		}
		volumes, err := s.inspect(args, m.node.Directories)
		if err == nil && m.node.IP == "" {
			m.node.IP, err = s.onlyAddress(withOption)
		}
		self, key := s.dir.NewNode(s.host.FS, m.node)
		if err == nil {
			err = cmp.Or(s.checkAddress(&self, withOption, doc.Ports()...), doc.Join(cluster.Applicant{Node: self, Volumes: volumes}), s.checkOwner(&self, volumes))
		}
		if err != nil {
			return err
		}
		token, err := doc.Invite(&self, s.host.Clock.Now().Add(defaultTokenLifetime))
		if err == nil {
			err = s.protect()
		}
		if err == nil {
			err = s.dir.Found(s.host, doc, self.ID, key, "init")
		}
		if err != nil {
			return err
		}
		s.printf("Created a cluster on %s (%s) with %s. ", self.Name, self.IP, count(len(volumes), "disk"))
		s.printInvitation(token, defaultTokenLifetime, disksIn(doc.Nodes[0].Root))
		if s.printCredentials(doc, &self, adminKey); o.replicas == 1 {
			s.printf("The cluster keeps "+noRedundancy+"%q.\n\n", cluster.RaiseCommand)
		}
		if !doc.IsStrong(doc.Rings[0]) {
			s.printf("With %s, its policy is only eventually consistent, and stays so.\n\n", count(o.replicas, "replica"))
		}
		if err := s.start(ctx, m, doc.Member(self.ID)); err != nil || !m.started || !needsNoOthers(doc) {
			return err
		}
		return s.withClient(s.awaitServers)(ctx, nil)
	}
}

// needsNoOthers reports whether the first machine of a cluster suffices for its rings.
func needsNoOthers(doc *cluster.Document) bool {
	return doc.MinNodes == 1 && len(doc.Disks()) >= doc.Rings[0].Replicas
}

func (o initOptions) document(adminKey string, now time.Time) (*cluster.Document, error) {
	if o.machines < 0 || o.machines > cluster.MaxNodes {
		return nil, usagef("--machines is %d; it must be from 1 to %d", o.machines, cluster.MaxNodes)
	}
	spec, err := cluster.NewSpec(o.power, o.replicas, adminKey, now)
	spec.MinNodes = cmp.Or(o.machines, spec.MinNodes)
	if o.oneDisk {
		spec.SetStrong()
	}
	if o.port == cluster.DefaultMetricsPort {
		spec.SetMetricsPort(o.port + 1)
	}
	return &cluster.Document{Spec: spec}, errors.Join(err, spec.Set("proxy-server.conf", "DEFAULT", "bind_port", strconv.Itoa(o.port)))
}

func (s *session) printInvitation(token cluster.Token, lifetime time.Duration, args string) {
	s.printf("Within %s, run this on each further machine:\n\n    apus cluster join %s\n\n", duration(lifetime), strings.TrimSpace(token.String()+" "+args))
}

// disksIn returns the shell's pattern for the disks in a directory.
func disksIn(root string) string { return usertext.ShellWord(cmp.Or(root, "/srv/node")) + "/*" }

func (s *session) printCredentials(doc *cluster.Document, n *cluster.Node, key string) {
	url := endpoint(doc, n)
	if needsNoOthers(doc) {
		s.printf("This machine serves both APIs:\n\n")
	} else if replicas := doc.Rings[0].Replicas; doc.MinNodes < replicas {
		s.printf("Once it has %s on at least %s, it serves both APIs:\n\n", count(replicas, "disk"), count(doc.MinNodes, "machine"))
	} else {
		s.printf("Once it has %s with disks, each of them serves both APIs:\n\n", count(doc.MinNodes, "machine"))
	}
	s.printf("    S3     endpoint %s   access key %s   secret key %s\n", url, cluster.AdminUser, key)
	s.printf("    Swift  auth URL %s/auth/v1.0   user %s:%s   key %s\n\n", url, cluster.AdminAccount, cluster.AdminUser, key)
}

func endpoint(doc *cluster.Document, n *cluster.Node) string {
	return map[bool]string{false: "http://", true: "https://"}[doc.HasTLS()] + net.JoinHostPort(n.IP, strconv.Itoa(doc.Port("proxy")))
}

// protect takes the node's directory, if it exists, from the servers' user. That must precede the first write of the
// agent's state, which the owner of the directory could redirect, and be repeated for the new files.
func (s *session) protect() error {
	if sys, ok := s.sys.(Separator); ok && s.exists(string(s.dir)) {
		return sys.Protect(string(s.dir))
	}
	return nil
}

// start gives the node's files and disks to their users, and starts its processes.
func (s *session) start(ctx context.Context, m *machine, n *cluster.Node) error {
	started, err := false, s.saveReplacedFiles(m)
	if err == nil {
		err = s.protect()
	}
	for _, d := range n.Disks {
		if disk := path.Join(n.Root, d.Name); err == nil && !n.OwnConfig && s.exists(disk) {
			err = s.sys.Grant(disk)
		}
	}
	if err == nil && !m.noStart {
		started, err = s.sys.Start(ctx, string(s.dir), !n.OwnConfig)
	}
	if m.started = started; started {
		s.awaitAgent(ctx, n)
		return err
	}
	s.printf("Keep these running on this machine:\n\n    apus cluster agent --dir %s\n", usertext.ShellWord(string(s.dir)))
	if !n.OwnConfig {
		s.printf("    apus node --follow %s\n", usertext.ShellWord(string(s.dir)))
	}
	return err
}

// awaitAgent gives this machine's agent a few seconds to listen, so that the next command of a script finds it.
func (s *session) awaitAgent(ctx context.Context, n *cluster.Node) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for ; ctx.Err() == nil; _ = host.Sleep(ctx, time.Second/20) {
		if c, err := s.host.Net.Dial(ctx, net.JoinHostPort(n.IP, strconv.Itoa(agent.JoinPort))); err == nil {
			_ = c.Close() // nothing was written
			return
		}
	}
}

func (s *session) exists(name string) bool {
	_, err := s.host.FS.Stat(name)
	return err == nil
}

func (s *session) joinCommand(f *pflag.FlagSet) action {
	m := s.machineOptions(f)
	m.placeOptions(f)
	m.replaceOption(f)
	consent := s.riskOptions(f)
	return func(ctx context.Context, args []string) error {
		token, err := s.readToken(args[0])
		if err != nil {
			return usageError{err}
		} else if err := s.requireNew(); err != nil {
			return err
		}
		inviter := agent.NewInviter(s.host, token)
		defer inviter.Close()
		app, err := s.application(ctx, inviter, m, args[1:])
		if err != nil {
			return err
		}
		self, key := s.dir.NewNode(s.host.FS, app.Node)
		app.Node = self
		offer, err := inviter.Apply(ctx, app)
		if err == nil {
			err = s.checkOffer(&app, offer)
		}
		if err != nil {
			return err
		}
		err = consent.reviewOffer(&app, offer)
		if app.Commit = true; err == nil {
			offer, err = inviter.Apply(ctx, app)
		}
		if err != nil {
			return unlessDryRun(err)
		}
		var doc *cluster.Document
		if err = s.protect(); err == nil {
			doc, err = s.dir.Accept(s.host, offer, self.ID, key)
		}
		if err != nil {
			return fmt.Errorf("%w; the cluster lists this machine now, so run the command again", err)
		}
		isLast := s.printJoined(doc, doc.Member(self.ID))
		if err := s.start(ctx, m, doc.Member(self.ID)); err != nil || !isLast || !m.started {
			return err
		}
		return s.withClient(s.awaitServers)(ctx, nil)
	}
}

// reviewOffer returns an error unless the operator agrees to what joining changes.
func (c *consent) reviewOffer(app *agent.Application, offer *agent.Offer) error {
	moves := offer.MovesFrom != ""
	if moves {
		c.printMove(&app.Node, offer.MovesFrom)
	}
	switch p := offer.Plan; {
	case p != nil && (p.Moved > 0 || c.dryRun):
		p.Down = slices.DeleteFunc(p.Down, func(name string) bool { return name == app.Node.Name })
		if app.Revision = offer.Revision; len(app.Volumes) == 0 {
			p.Risks = nil // they are those of another change
		}
		return c.ask(p)
	case moves:
		return c.ask(nil)
	case c.dryRun:
		c.printf("This machine can join.\n")
		return errDryRun
	}
	return nil
}

// checkOffer returns an error unless the servers could run on this machine.
func (s *session) checkOffer(app *agent.Application, offer *agent.Offer) error {
	if !app.HasFiles { // otherwise its servers are running
		if err := s.checkAddress(&app.Node, withOption, offer.Ports...); err != nil {
			return err
		}
	}
	if offer.CertFile != "" && !app.Node.OwnConfig {
		if _, err := tlsconfig.LoadPair(s.host.FS, offer.CertFile, offer.KeyFile); err != nil {
			return fmt.Errorf(`the proxies serve HTTPS, and this machine lacks their certificate (%w); copy it here, or run "apus cluster set-certificate" on a machine that has it`, err)
		}
	}
	return s.checkOwner(&app.Node, app.Volumes)
}

// checkOwner returns an error if the servers that the cluster starts on a node could not use the data on its disks.
func (s *session) checkOwner(n *cluster.Node, volumes []cluster.Volume) error {
	sys, ok := s.sys.(OwnerChecker)
	if !ok || n.OwnConfig {
		return nil
	}
	var disks []string
	for _, v := range volumes {
		disks = append(disks, v.Path)
	}
	return sys.CheckOwner(disks)
}

// readToken parses a token, or with "-" the first line of the input. It leaves the next line for the confirmation.
func (s *session) readToken(arg string) (cluster.Token, error) {
	if arg == "-" {
		if _, err := fmt.Fscanln(s.std.In, &arg); err != nil {
			return cluster.Token{}, fmt.Errorf(`the token is "-", and the first line of the input is not one: %w`, err)
		}
	}
	return cluster.ParseToken(arg)
}

// startTimeout limits the wait for the servers of a new cluster.
const startTimeout = time.Minute

// awaitServers returns once every machine serves, so that the next command of a script can upload.
func (s *session) awaitServers(ctx context.Context, c *agent.Client, _ []string) error {
	for begun := host.StartStopwatch(); begun.Elapsed() < startTimeout && host.Sleep(ctx, time.Second/4) == nil; {
		doc, _, err := c.Document(ctx)
		if err != nil || !doc.Built() || len(doc.Outdated()) > 0 {
			continue
		}
		statuses, _ := c.Statuses(ctx, doc)
		if !slices.ContainsFunc(doc.Nodes, func(n cluster.Node) bool {
			return statuses[n.Name].Version < doc.Version || statuses[n.Name].Problem != ""
		}) {
			s.printf("It serves %s.\n", endpoint(doc, &c.Installed.Nodes[len(c.Installed.Nodes)-1]))
			return nil
		}
	}
	return errors.New(`this machine has joined, but the cluster has not started; "apus cluster status" says why`)
}

// application examines this machine.
func (s *session) application(ctx context.Context, inviter *agent.Inviter, m *machine, disks []string) (app agent.Application, err error) {
	app.Release, app.TakesConfig = s.sys.Release(), m.replaceConfig
	if s.hasOwnConfig() {
		disks, err = s.describeOwnFiles(m, &app, disks)
	}
	if err == nil {
		app.Volumes, err = s.inspect(disks, m.node.Directories)
	}
	if err == nil && m.node.IP == "" {
		m.node.IP, err = inviter.LocalIP(ctx)
	}
	if app.Node = m.node; err != nil {
		return app, err
	}
	return app, s.checkAddress(&m.node, withOption)
}

// printJoined reports whether the node is the last one for which a new cluster has waited.
func (s *session) printJoined(doc *cluster.Document, n *cluster.Node) (isLast bool) {
	s.printf("%s (%s) has joined in zone %d with %s. ", n.Name, n.IP, n.Zone, count(len(n.Disks), "disk"))
	stores := len(slices.DeleteFunc(slices.Clone(doc.Nodes), func(n cluster.Node) bool { return !n.Stores() }))
	switch {
	case n.OwnConfig:
		s.printf("It keeps its own configuration, which \"apus cluster set\" does not reach. To change that, run\n" +
			"\"apus cluster reset --force --keep-files\" here, and join again with --replace-config.\n")
	case len(doc.Builders) > 0:
		s.printf("\"apus cluster status\" shows the progress.\n")
	case stores < doc.MinNodes:
		s.printf("The cluster starts when it has %s more.\n", count(doc.MinNodes-stores, "machine"))
	default:
		s.printf("The cluster is starting.\n")
		return true
	}
	return false
}

func (s *session) tokenCommand(f *pflag.FlagSet) action {
	lifetime := f.Duration("valid-for", defaultTokenLifetime, "time until the token expires")
	revoke := f.Bool("revoke", false, "instead, make all tokens invalid")
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		if *lifetime < time.Second || *lifetime > 30*24*time.Hour {
			return usagef("--valid-for is %v; it must be from 1s to 720h", *lifetime)
		} else if *revoke {
			_, err := c.Update(ctx, "revoke all tokens", func(next *cluster.Document) error { next.Invitations = nil; return nil })
			return err
		}
		var token cluster.Token
		doc, err := c.Update(ctx, "token", func(next *cluster.Document) (err error) {
			token, err = next.Invite(c.Self(next), s.host.Clock.Now().Add(*lifetime))
			return err
		})
		if err == nil {
			s.printInvitation(token, *lifetime, disksIn(c.Self(doc).Root))
		}
		return err
	})
}
