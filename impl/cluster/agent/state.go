package agent

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	mrand "math/rand/v2"
	"path"
	"strings"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/config"
	"apus/impl/host"
)

// Dir is the directory of a node's configuration files. The agent keeps its state below it.
type Dir string

// The agent's files, relative to its Dir.
const (
	StateDir     = "cluster"
	TLSDir       = "tls"
	identityFile = StateDir + "/node.json" // written last, so that a node has all files or is none
	documentFile = StateDir + "/document.json"
	raftFile     = StateDir + "/raft"
	lockFile     = StateDir + "/lock"
	wantedFile   = StateDir + "/wanted"   // a digest of the configuration files
	loadedFile   = StateDir + "/loaded"   // the digest with which the servers run
	serversFile  = StateDir + "/servers"  // locked by the process whose storage servers run
	releasedFile = StateDir + "/released" // the agent has written its last files
	caFile       = TLSDir + "/ca.pem"
	certFile     = TLSDir + "/node.pem"
	membersFile  = TLSDir + "/members"
)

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
}

// ErrNotMember is returned for a directory that belongs to no managed cluster.
var ErrNotMember = errors.New(`this machine is not in a managed cluster; run "apus cluster init" or "apus cluster join"`)

func (d Dir) read(fsys host.FS) (id identity, doc *cluster.Document, err error) {
	text, err := host.ReadFile(fsys, d.file(identityFile), 1<<10)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return id, nil, fmt.Errorf("%s: %w", d, ErrNotMember)
	case errors.Is(err, fs.ErrPermission):
		return id, nil, fmt.Errorf("%w; run the command as root", err)
	case err == nil:
		err = json.Unmarshal(text, &id)
	}
	if err == nil {
		text, err = host.ReadFile(fsys, d.file(documentFile), maxDocument)
	}
	if err == nil {
		doc, err = cluster.Decode(text)
	}
	if err != nil {
		return id, nil, fmt.Errorf("cannot read %s: %w", d.file(StateDir), err)
	}
	return id, doc, nil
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

// IsReleased reports whether the agent has written the last files of a released cluster.
func (d Dir) IsReleased(fsys host.FS) bool {
	_, err := fsys.Stat(d.file(releasedFile))
	return err == nil
}

// NewNode returns a node with a new ID, and its key. A machine that has one from an earlier agent keeps it, because its servers may be using it.
func (d Dir) NewNode(fsys host.FS, n cluster.Node) (cluster.Node, ed25519.PrivateKey) {
	key, err := d.readKey(fsys)
	if err != nil {
		key = cluster.NewKey()
	}
	n.ID, n.Key = 1+mrand.Uint64N(1<<52), cluster.Fingerprint(key) // JSON tools keep 53 bits
	return n, key
}

func (d Dir) readKey(fsys host.FS) (ed25519.PrivateKey, error) {
	pair, err := tlsconfig.LoadPair(fsys, d.file(certFile), d.file(certFile))
	if err != nil {
		return nil, err
	}
	key, ok := pair.PrivateKey.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s is not an Ed25519 key", d.file(certFile))
	}
	return key, nil
}

// Trust returns the CA's certificate and the members file that a machine has from before, or "".
func (d Dir) Trust(fsys host.FS) (ca, members string) {
	return d.text(fsys, caFile), d.text(fsys, membersFile)
}

// Found makes a directory that of the first node of a cluster. doc has no version yet.
func (d Dir) Found(h *host.Host, doc *cluster.Document, self uint64, key ed25519.PrivateKey, what string) error {
	doc.Format, doc.Version = cluster.Format, 1
	doc.Record(cluster.Change{ID: rand.Text(), At: h.Clock.Now().UTC(), By: doc.Member(self).Name, What: what})
	if err := doc.Validate(); err != nil {
		return err
	}
	return d.create(h, doc, self, key, consensus.Value{Version: doc.Version, Data: doc.Encode()})
}

func (d Dir) create(h *host.Host, doc *cluster.Document, self uint64, key ed25519.PrivateKey, first consensus.Value) error {
	n := doc.Member(self)
	if n == nil {
		return errors.New("the cluster's document lacks this machine")
	}
	id, _ := json.Marshal(identity{self, n.IP}) // it cannot fail
	for _, step := range []func() error{
		func() error { return h.FS.MkdirAll(string(d), 0o755) },
		func() error { return h.FS.RemoveAll(d.file(StateDir)) }, // of an attempt that was interrupted
		func() error {
			return errors.Join(h.FS.MkdirAll(d.file(StateDir), 0o750), h.FS.MkdirAll(d.file(TLSDir), 0o750))
		},
		func() error { return syncPath(h.FS, string(d)) },
		func() error { return d.installTLS(h, doc, n, key) },
		func() error { return consensus.Bootstrap(h.FS, d.file(raftFile), self, first) },
		func() error { return host.ReplaceSecret(h.FS, d.file(documentFile), doc.Encode()) },
		func() error { return host.ReplaceSecret(h.FS, d.file(identityFile), id) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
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
	for _, name := range append(own, identityFile, StateDir) {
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
	f, err := host.TryLockFile(fsys, d.file(lockFile), host.ReadWrite|host.Create, 0o640)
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
	return host.ReplaceFile(fsys, d.file(loadedFile), []byte(wanted))
}

func (d Dir) text(fsys host.FS, name string) string {
	text, _ := host.ReadFile(fsys, d.file(name), 1<<20) // a file that cannot be read matches nothing
	return string(text)
}
