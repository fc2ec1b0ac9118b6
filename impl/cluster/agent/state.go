package agent

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/object/relinker"
)

// Dir is the directory of a node's configuration files. The agent keeps its state below it.
type Dir string

// The agent's files, relative to its Dir.
const (
	StateDir     = relinker.AgentDir
	TLSDir       = "tls"
	identityFile = StateDir + "/node.json" // written last, so that a node has all files or is none
	documentFile = StateDir + "/document.json"
	raftFile     = StateDir + "/raft"
	keyFile      = StateDir + "/key"
	buildersDir  = StateDir + "/builders"
	consoleFile  = StateDir + "/console" // the secret of Dir.AskAgent
	lockFile     = StateDir + "/lock"
	wantedFile   = StateDir + "/wanted"      // a digest of the configuration files
	loadedFile   = StateDir + "/loaded"      // the digest with which the servers run
	serversFile  = StateDir + "/servers"     // locked by the process whose storage servers run
	releasedFile = StateDir + "/released"    // the agent has written its last files
	versionFile  = config.ClusterVersionFile // of the installed document; outside StateDir, so that it exposes an older copy of that
	caFile       = TLSDir + "/ca.pem"
	certFile     = TLSDir + "/node.pem"
	membersFile  = TLSDir + "/members"
	proxyConf    = "proxy-server.conf"
)

// Access says what the servers' user may do with a file.
type Access int

// The kinds of access.
const (
	Private Access = iota
	Readable
	Writable
)

// ServersAccess returns the access that the servers have to the agent's files, by their names in a Dir. The rest of StateDir is Private.
func ServersAccess() map[string]Access {
	return map[string]Access{
		identityFile: Readable, wantedFile: Readable, consoleFile: Readable, releasedFile: Readable, versionFile: Readable,
		caFile: Readable, certFile: Readable, membersFile: Readable, cluster.CertificateFile: Readable,
		loadedFile: Writable, serversFile: Writable, relinker.OrdersFile: Readable,
	}
}

// maxDocument limits the size of a document.
const maxDocument = 1 << 30

func (d Dir) file(name string) string { return path.Join(string(d), name) }

func (d Dir) tls() config.NodeTLS {
	return config.NodeTLS{CA: d.file(caFile), Cert: d.file(certFile), Key: d.file(certFile), Members: d.file(membersFile)}
}

// CheckOwnTLS returns an error if the swift.conf that an operator has written turns TLS on with other files than the agent's.
// The servers would then accept a machine that has been removed.
func (d Dir) CheckOwnTLS(fsys host.FS) error {
	file, err := config.Load(fsys, d.file(cluster.SwiftConf))
	if err != nil {
		return err
	}
	sw, err := config.ReadSwift(file)
	if err != nil || sw.NodeTLS.Mode == config.TLSOff {
		return err
	}
	own := d.tls()
	if own.Mode = sw.NodeTLS.Mode; sw.NodeTLS != own {
		return fmt.Errorf(`[%s] in swift.conf does not use the agent's files; set "members_file = %s", and remove the other file names`, config.NodeTLSSection, membersFile)
	} else if _, err := d.readKey(fsys); !errors.Is(err, fs.ErrNotExist) { // a reinstalled machine has none
		return err
	}
	return nil
}

// identity is the content of identityFile.
type identity struct {
	ID uint64 `json:"id"`
	// IP is kept here too, because the node may have left the document.
	IP string `json:"ip"`
	// Retired means that the agent's state has gone backwards, and that it must not use the ID again.
	Retired bool `json:"retired,omitempty"`
}

// ErrNotMember is returned for a directory that belongs to no managed cluster.
var ErrNotMember = errors.New(`this machine is not in a managed cluster; run "apus cluster init" or "apus cluster join"`)

func (d Dir) readIdentity(fsys host.FS) (id identity, err error) {
	text, err := host.ReadFile(fsys, d.file(identityFile), 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return id, fmt.Errorf("%s: %w", d, ErrNotMember)
	} else if err == nil {
		if json.Unmarshal(text, &id) != nil || id.ID == 0 {
			return id, fmt.Errorf("%s is damaged; %s", d.file(identityFile), joinAgain)
		}
	}
	return id, d.explain(err)
}

func (d Dir) writeIdentity(fsys host.FS, id identity) error {
	text, _ := json.Marshal(id) // it cannot fail
	return host.ReplaceSecret(fsys, d.file(identityFile), text)
}

// read returns the node's identity and its document, which may lack the builder files.
func (d Dir) read(fsys host.FS) (id identity, doc *cluster.Document, err error) {
	if id, err = d.readIdentity(fsys); err != nil {
		return id, nil, err
	}
	text, err := host.ReadFile(fsys, d.file(documentFile), maxDocument)
	if err == nil {
		doc, err = cluster.Decode(text)
	}
	return id, doc, d.explain(err)
}

func (d Dir) explain(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w; run the command as root", err)
	} else if err != nil {
		return fmt.Errorf("cannot read %s: %w", d.file(StateDir), err)
	}
	return nil
}

// versionOf returns the content of versionFile.
func versionOf(doc *cluster.Document) []byte { return fmt.Appendln(nil, doc.Stamp(), doc.Version) }

// checkVersion returns consensus.ErrStateLost if the installed files are of a later document, or of another lineage.
func (d Dir) checkVersion(fsys host.FS, doc *cluster.Document) error {
	var stamp string
	var version uint64
	_, _ = fmt.Sscan(d.text(fsys, versionFile), &stamp, &version) // a directory of format version 13 lacks the file
	if stamp != "" && (stamp != doc.Stamp() || version > doc.Version) {
		return fmt.Errorf("%w: %s is older than the files beside it", consensus.ErrStateLost, d.file(StateDir))
	}
	return nil
}

// IsMember reports whether the directory has the state of an agent.
func (d Dir) IsMember(fsys host.FS) bool {
	_, err := fsys.Stat(d.file(identityFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Proxy returns the URL of the node's proxy, and the key of the cluster's first user if that still exists.
// Both are empty unless an agent maintains the proxy's configuration.
func (d Dir) Proxy(fsys host.FS) (url, adminKey string, err error) {
	id, doc, err := d.read(fsys)
	if errors.Is(err, ErrNotMember) {
		return "", "", nil
	} else if err != nil {
		return "", "", err
	}
	for _, n := range doc.Nodes {
		if n.ID == id.ID && !n.OwnConfig && !doc.Released {
			return map[bool]string{false: "http://", true: "https://"}[doc.HasTLS()] + doc.ProxyAddr(&n), doc.AdminKey(), nil
		}
	}
	return "", "", nil
}

// ProxyCertificate returns the certificate, in DER, with which the node's proxy is configured. It is nil if there is none that can be read.
func (d Dir) ProxyCertificate(fsys host.FS) []byte {
	cert, key := cluster.CertificateFilesIn(d.text(fsys, proxyConf))
	if pair, err := tlsconfig.LoadPair(fsys, cert, key); err == nil {
		return pair.Certificate[0]
	}
	return nil
}

// IsReleased reports whether the agent has written the last files of a released cluster.
func (d Dir) IsReleased(fsys host.FS) bool {
	_, err := fsys.Stat(d.file(releasedFile))
	return err == nil
}

// Trust returns the CA's certificate and the members file that a machine has from before, or "".
func (d Dir) Trust(fsys host.FS) (ca, members string) {
	return d.text(fsys, caFile), d.text(fsys, membersFile)
}

// ExportTLS writes the members file and the proxies' certificate to a directory of exported files.
func (d Dir) ExportTLS(fsys host.FS, doc *cluster.Document) error {
	err := cmp.Or(fsys.MkdirAll(d.file(TLSDir), 0o750), d.put(fsys, membersFile, []byte(doc.Members())))
	if err != nil || doc.Certificate == "" {
		return err
	}
	return d.put(fsys, cluster.CertificateFile, []byte(doc.Certificate))
}

// Found makes a directory that of the first node of a cluster. doc has no version yet.
func (d Dir) Found(h *host.Host, doc *cluster.Document, self uint64, keys Keys, what string) error {
	if err := doc.Begin(h.Clock.Now()); err != nil {
		return err
	}
	doc.Record(cluster.Change{ID: rand.Text(), At: h.Clock.Now().UTC(), By: doc.Member(self).Name, What: what})
	if err := doc.Validate(); err != nil {
		return err
	}
	return d.create(h, doc, self, keys, consensus.Value{Version: doc.Version, Data: doc.Encode()})
}

func (d Dir) create(h *host.Host, doc *cluster.Document, self uint64, keys Keys, first consensus.Value) error {
	n := doc.Member(self)
	if n == nil {
		return errors.New("the cluster's document lacks this machine")
	}
	for _, step := range []func() error{
		func() error { return h.FS.MkdirAll(string(d), 0o755) },
		func() error {
			return errors.Join(h.FS.RemoveAll(d.file(StateDir)), h.FS.RemoveAll(d.file(versionFile)))
		}, // of an earlier attempt or cluster
		func() error {
			return errors.Join(h.FS.MkdirAll(d.file(StateDir), 0o750), h.FS.MkdirAll(d.file(TLSDir), 0o750))
		},
		func() error { return syncPath(h.FS, string(d)) },
		func() error { return d.installTLS(h, doc, n, keys.Servers) },
		func() error { return d.writeAgentKey(h.FS, keys.Agent) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return d.begin(h.FS, doc, self, first)
}

// begin writes the state of an agent with a new ID, which a committed document names.
func (d Dir) begin(fsys host.FS, doc *cluster.Document, self uint64, first consensus.Value) error {
	builders, err := openBuilders(fsys, d)
	for _, step := range []func() error{
		func() error { return builders.putAll(doc, true) },
		func() error { return consensus.Bootstrap(fsys, d.file(raftFile), self, first) },
		func() error { return host.ReplacePrivate(fsys, d.file(documentFile), doc.Encode()) },
		func() error { return d.put(fsys, versionFile, versionOf(doc)) },
		func() error { return d.writeIdentity(fsys, identity{ID: self, IP: doc.Member(self).IP}) },
	} {
		if err == nil {
			err = step()
		}
	}
	return err
}

// syncPath syncs a directory and all above it, any of which may be new.
func syncPath(fsys host.FS, dir string) error {
	if parent := path.Dir(dir); parent != dir {
		return errors.Join(syncPath(fsys, parent), fsys.SyncDir(dir))
	}
	return fsys.SyncDir(dir)
}

// Reset deletes the state of an agent that has stopped and, unless keepFiles is set, the configuration, rings and certificates that it has written.
func (d Dir) Reset(fsys host.FS, keepFiles bool) error {
	lock, err := d.lock(fsys)
	if err != nil {
		return err
	}
	defer lock.Close()
	entries, err := fsys.ReadDir(string(d))
	var own []string
	generated := !keepFiles && d.isGenerated(fsys, cluster.SwiftConf)
	for _, e := range entries {
		isOutput := strings.HasSuffix(e.Name(), ".ring.gz") || e.Name() == TLSDir
		if generated && e.Name() != cluster.SwiftConf && (isOutput || d.isGenerated(fsys, e.Name())) {
			own = append(own, e.Name())
		}
	}
	if generated {
		own = append(own, cluster.SwiftConf)
	}
	for _, name := range append(own, relinker.OrdersFile, identityFile, StateDir, versionFile) {
		if err == nil {
			err = fsys.RemoveAll(d.file(name))
		}
	}
	return err
}

func (d Dir) isGenerated(fsys host.FS, name string) bool {
	text, err := host.ReadFile(fsys, d.file(name), maxDocument)
	return err == nil && strings.HasPrefix(string(text), cluster.Notice)
}

func (d Dir) lock(fsys host.FS) (host.File, error) {
	f, err := host.TryLockFile(fsys, d.file(lockFile), host.ReadWrite|host.Create, 0o600)
	if errors.Is(err, host.ErrWouldBlock) {
		return nil, fmt.Errorf("an agent is running for %s; stop it first", d)
	}
	return f, err
}

// Wanted returns a digest of the configuration files that the agent has installed, or "" if there are none yet.
// The servers reload when it changes, and then pass it to SetLoaded.
func (d Dir) Wanted(fsys host.FS) string { return d.text(fsys, wantedFile) }

// LockServers returns a file that the servers' process keeps open until its storage servers have stopped. A process that
// replaces another takes it before it calls SetLoaded.
func (d Dir) LockServers(fsys host.FS) (host.File, error) {
	return host.TryLockFile(fsys, d.file(serversFile), host.ReadWrite|host.Create, 0o644)
}

// SetLoaded tells the agent with which configuration the servers run.
func (d Dir) SetLoaded(fsys host.FS, wanted string) error {
	if d.has(fsys, loadedFile, []byte(wanted)) {
		return nil
	}
	// The servers may not create files here. They repeat the call, so the content need not be durable.
	f, err := fsys.OpenFile(d.file(loadedFile), host.ReadWrite|host.Create, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(wanted))
	return errors.Join(err, f.Truncate(int64(len(wanted))), f.Close())
}

func (d Dir) text(fsys host.FS, name string) string {
	text, _ := host.ReadFile(fsys, d.file(name), 1<<20) // a file that cannot be read matches nothing
	return string(text)
}
