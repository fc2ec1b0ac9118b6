package agent

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/host"
	"apus/impl/object/relinker"
)

// installer makes the files of a node those of a document. It replaces only files that differ, so it can be repeated.
type installer struct {
	host *host.Host
	dir  Dir
	self uint64
	// saved is the version in documentFile.
	saved uint64
	// rings holds the ring files of the document with ringsVersion, by name.
	rings        map[string][]byte
	ringsVersion uint64
	// orders holds the relinker's orders in the last document.
	orders []relinker.Order
	// synced is false while an attempt that failed, or an earlier process, may have left a file that is not durable.
	synced bool
}

var errRemoved = errors.New(`this machine has been removed from the cluster; "apus cluster reset" erases its state`)

// install returns nil once the files of a document are durable.
func (in *installer) install(doc *cluster.Document) error {
	err := in.write(doc)
	for _, dir := range []string{"", StateDir, TLSDir} {
		if err == nil && !in.synced {
			err = in.host.FS.SyncDir(in.dir.file(dir))
		}
	}
	in.synced = err == nil
	return err
}

// write replaces the files in an order in which every prefix is a working state.
func (in *installer) write(doc *cluster.Document) error {
	fsys := in.host.FS
	if err := assert.Check(doc.Version >= in.saved, "an agent never installs an older document", in.saved, doc.Version); err != nil {
		return err
	} else if doc.Version > in.saved {
		if err := host.ReplacePrivate(fsys, in.dir.file(documentFile), doc.Encode()); err != nil {
			return err
		}
		in.saved = doc.Version
	}
	n := doc.Member(in.self)
	if in.dir.IsReleased(fsys) {
		return nil
	} else if n == nil {
		return errRemoved
	}
	if err := in.dir.put(fsys, versionFile, versionOf(doc)); err != nil {
		return err
	}
	key, err := in.dir.readKey(fsys)
	if err != nil {
		return err
	} else if cluster.Fingerprint(key) != n.Key {
		return fmt.Errorf("%s is not the key with which this machine has joined", in.dir.file(certFile))
	}
	if err := in.dir.installTLS(in.host, doc, n, key); err != nil || !doc.Built() {
		return err
	}
	if err := in.installRings(doc); err != nil {
		return err
	}
	if err := errors.Join(in.installOrders(doc, n), in.installConfig(doc, n)); err != nil {
		return err
	}
	if err := in.dir.removeUnusedCertificate(fsys, doc); err != nil || !doc.Released {
		return err
	}
	return host.ReplaceFile(fsys, in.dir.file(releasedFile), nil)
}

func (d Dir) has(fsys host.FS, name string, content []byte) bool {
	have, err := host.ReadFile(fsys, d.file(name), maxDocument)
	return err == nil && bytes.Equal(have, content)
}

func (d Dir) put(fsys host.FS, name string, content []byte) error {
	if d.has(fsys, name, content) {
		return nil
	}
	return host.ReplaceSecret(fsys, d.file(name), content)
}

// installTLS writes the files of package nodetls and the proxies' certificate, and renews the node's certificate if that is due.
func (d Dir) installTLS(h *host.Host, doc *cluster.Document, n *cluster.Node, key ed25519.PrivateKey) error {
	ca, err := doc.Authority()
	if err != nil {
		return err
	}
	if err := errors.Join(d.put(h.FS, caFile, ca.Certificate()), d.put(h.FS, membersFile, []byte(doc.Members()))); err != nil {
		return err
	}
	if doc.Certificate != "" {
		err = d.put(h.FS, cluster.CertificateFile, []byte(doc.Certificate))
	}
	return errors.Join(err, d.installCertificate(h, doc, ca, n.Name, key))
}

// removeUnusedCertificate deletes a certificate that the cluster no longer distributes, once the proxy can start without it.
func (d Dir) removeUnusedCertificate(fsys host.FS, doc *cluster.Document) error {
	name := d.file(cluster.CertificateFile)
	if _, err := fsys.Stat(name); err != nil || doc.Certificate != "" {
		return nil
	}
	conf, err := host.ReadFile(fsys, d.file(proxyConf), maxDocument)
	if err != nil || bytes.Contains(conf, []byte(cluster.CertificateFile)) { // in doubt, keep it
		return nil
	}
	return fsys.Remove(name)
}

// renewCertificate renews the certificate that the servers have, if that is due. It changes no other file, so the
// document may be older than those.
func (d Dir) renewCertificate(h *host.Host, doc *cluster.Document, n *cluster.Node) error {
	ca, err := doc.Authority()
	if err != nil {
		return err
	} else if !d.has(h.FS, caFile, ca.Certificate()) {
		return fmt.Errorf("%s is not the CA of the agent's cluster", d.file(caFile))
	}
	key, err := d.readKey(h.FS)
	if err != nil {
		return err
	}
	return d.installCertificate(h, doc, ca, n.Name, key)
}

func (d Dir) installCertificate(h *host.Host, doc *cluster.Document, ca *cluster.Authority, name string, key ed25519.PrivateKey) error {
	now, lifetime := h.Clock.Now(), cluster.CertificateLifetime
	if doc.Released {
		lifetime = cluster.AuthorityLifetime
	}
	have, err := tlsconfig.LoadPair(h.FS, d.file(certFile), d.file(certFile))
	if err == nil && key.Equal(have.PrivateKey) && ca.HasIssued(have.Leaf) && !cluster.NeedsRenewal(have.Leaf, now, lifetime) {
		return nil
	}
	text, err := ca.Issue(name, key, now, lifetime)
	if err != nil {
		return err
	}
	return host.ReplaceSecret(h.FS, d.file(certFile), text)
}

func (in *installer) installRings(doc *cluster.Document) error {
	if in.rings == nil || in.ringsVersion != doc.RingsVersion {
		rings := map[string][]byte{}
		for name, stored := range doc.Builders {
			r, err := stored.Ring()
			var file bytes.Buffer
			if err == nil {
				err = r.Write(&file)
			}
			if err != nil {
				return fmt.Errorf("the %s ring: %w", name, err)
			}
			rings[name] = file.Bytes()
		}
		in.rings, in.ringsVersion = rings, doc.RingsVersion
	}
	for _, name := range slices.Sorted(maps.Keys(in.rings)) {
		if file := name + ".ring.gz"; !in.dir.has(in.host.FS, file, in.rings[name]) {
			if err := host.ReplaceFile(in.host.FS, in.dir.file(file), in.rings[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

// installConfig keeps the old files until it is the node's turn, and if the servers could not start with the new ones.
func (in *installer) installConfig(doc *cluster.Document, n *cluster.Node) error {
	fsys, files, digest := in.host.FS, doc.Render(n, string(in.dir)), doc.Digest(n)
	if awaitsTurn := n.Config != digest && in.dir.Wanted(fsys) != "" && !doc.Released; n.OwnConfig || awaitsTurn {
		return nil
	}
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool { return in.dir.has(fsys, name, []byte(files[name])) })
	if len(changed) > 0 {
		if _, err := in.dir.Check(in.host, files); err != nil {
			return fmt.Errorf("it keeps its old configuration, because the new one does not work here: %w", err)
		}
	}
	var err error
	if in.dir != cluster.DefaultDir {
		err = fsys.MkdirAll(in.dir.file("recon"), 0o755)
	}
	for _, name := range changed {
		err = errors.Join(err, in.dir.put(fsys, name, []byte(files[name])))
	}
	for _, name := range doc.FileNames() {
		if _, wanted := files[name]; !wanted && in.dir.isGenerated(fsys, name) {
			if failed := fsys.Remove(in.dir.file(name)); !errors.Is(failed, fs.ErrNotExist) {
				err = errors.Join(err, failed)
			}
		}
	}
	if err != nil {
		return err
	}
	return in.dir.put(fsys, wantedFile, []byte(digest))
}

// reinstallInterval is how soon a file that someone has changed is restored.
const reinstallInterval = 30 * time.Second
