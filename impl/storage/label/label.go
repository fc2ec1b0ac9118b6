// Package label keeps a device out of service when using it would destroy or resurrect data.
//
// Each account, container and object server keeps a label on each of its devices. A [Guard] reads it
// on behalf of a server or daemon, and refuses the device through host.Host.Admit.
//
// # Identity
//
// With another hash prefix or suffix, or without extended attributes, every object looks corrupt. The
// label has a salted fingerprint of the former, and an attribute of its own as a canary for the latter.
// While both are in order the data is not examined. Otherwise, and on a device without a label, a
// [Sample] of the data decides, and the server writes a new label if the sample is good. A device
// without data is always accepted.
//
// # Missed deletions
//
// A device that has missed deletions whose tombstones are reclaimed would replicate the deleted data
// back. Its own clock cannot tell this from a cluster that was down as a whole, or from a clock that has
// jumped. Each label therefore holds a [History], and a device that seems to have been absent for
// reclaim_age asks the other nodes for theirs. It is stale if one of them went on without it and
// accepted deletions that are now older than reclaim_age. It stays out of service until a majority of the
// devices has responded, because any majority includes one that took part in such a time. The
// finding is stored in the label, and only the operator or emptying the device clears it.
//
// A node that runs but cannot reach a majority goes on serving, since it may be the only survivor.
// It is judged as soon as it reaches a witness.
//
// Python Swift and releases before 0.4 keep no history. A file that is newer than the label shows that one
// of them has served the device. Databases without a label are dated by the device's objects too, and
// are taken as current if it has none. As a peer, Python Swift counts toward the majority, but is no witness.
//
// # Failing reads
//
// A file that cannot be read is quarantined, and replication writes it to other sectors. That is no
// remedy if the disk fails most reads. So a read error is first followed by reads of other files,
// past the page cache ([ReadErrors]). If most of them fail, and at least ten, nothing is quarantined, and the
// device is marked. A Guard that finds the mark takes a sample of its own, and refuses the device until at most
// four files of a sample fail. So a device either has its unreadable files repaired, or is out of service.
//
// A file whose data can be read at a later attempt is not quarantined ([ReadThrough]), or a disk that fails
// some reads at random would collect intact copies without end. Only I/O errors count: wrong checksums can
// have a cause that all disks share, such as a wrong configuration.
//
// # Format
//
// A label is the JSON form of [Label] in <device>/labels/{account,container,object}.json, where Swift does
// not look. It is replaced atomically, only by the server and by [Device.Accept], and never during a
// request. The object server's file has the attribute user.apus.label. A label that cannot be parsed
// counts as absent. The mark is the empty file {account,container,object}.unreadable beside it, which any
// process creates and removes.
package label

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/swift"
)

const (
	// Dir is the directory of a device that holds its labels.
	Dir = "labels"

	version     = 13
	canaryXattr = "user.apus.label"
	maxSize     = 1 << 20
)

// Causes of a devices.Refusal.
const (
	CauseWrongHash      = "wrong_hash"
	CauseLostAttributes = "lost_attributes"
	CauseStale          = "stale"
	CauseWaiting        = "waiting_for_peers"
	CauseCorrupt        = "mostly_corrupt"
	CauseUnreadable     = "unreadable"
)

// Label is what one server has recorded about a device. Its zero value stands for a missing label.
type Label struct {
	Version int `json:"version"`
	// Fingerprint is the hash that an account named Salt would have.
	Salt        string `json:"salt"`
	Fingerprint string `json:"fingerprint"`
	History
	// Missed is set once the device has been found stale.
	Missed *Missed `json:"missed,omitempty"`
	// Accepted is when the operator last overrode the checks.
	Accepted time.Time `json:"accepted,omitzero"`
}

// Device is the part of a device that belongs to one server.
type Device struct {
	FS     host.FS
	Dir    string
	Data   Data
	Hasher swift.Hasher
	// SwiftDir is the directory of swift.conf, for messages. It may be empty.
	SwiftDir string
}

func (d Device) file() string { return path.Join(d.Dir, Dir, d.Data.Server+".json") }

func (d Device) fingerprint(salt string) string {
	return d.Hasher.Hash(swift.Path{Account: salt}).String()
}

// read returns the label, and whether it has lost its canary.
func (d Device) read() (l Label, lostCanary bool, err error) {
	f, err := d.FS.OpenFile(d.file(), host.ReadOnly, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return Label{}, false, nil
	} else if err != nil {
		return Label{}, false, err
	}
	defer f.Close() // only read
	if valid, err := decode(f, &l); !valid || l.Salt == "" {
		return Label{}, false, err
	}
	if d.Data.NeedsAttributes {
		_, err = f.GetXattr(canaryXattr)
	}
	if errors.Is(err, host.ErrNoXattr) || errors.Is(err, host.ErrUnsupported) {
		return l, true, nil
	}
	return l, false, err
}

// LastJoined returns the latest time up to before at which the object server of the device in dir was known to have missed
// nothing. It is zero if the label does not go back that far.
func LastJoined(fsys host.FS, dir string, before time.Time) (time.Time, error) {
	l, _, err := Device{FS: fsys, Dir: dir, Data: Data{Server: "object"}}.read()
	return l.Joined.Last(before), err
}

// write replaces the label atomically and durably, with the fingerprint of d.Hasher.
func (d Device) write(l Label) error {
	if l.Salt == "" {
		l.Salt = rand.Text()
	}
	l.Version, l.Fingerprint = version, d.fingerprint(l.Salt)
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	dir, prefix := path.Dir(d.file()), "."+d.Data.Server+"."
	if err = d.FS.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	entries, _ := d.FS.ReadDir(dir) // the next write tries again
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) { // left by a crash; a concurrent writer fails, and retries
			_ = d.FS.Remove(path.Join(dir, e.Name()))
		}
	}
	tmp := path.Join(dir, prefix+rand.Text())
	if err = d.create(tmp, append(text, '\n')); err == nil {
		err = d.FS.Rename(tmp, d.file())
	}
	if err != nil {
		_ = d.FS.Remove(tmp)
		return err
	}
	return errors.Join(d.FS.SyncDir(dir), d.FS.SyncDir(d.Dir))
}

func (d Device) create(name string, text []byte) error {
	f, err := d.FS.OpenFile(name, host.ReadWrite|host.Create|host.Exclusive, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err == nil && d.Data.NeedsAttributes {
		err = f.SetXattr(canaryXattr, []byte("1"))
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// Accept overrides all checks: it declares that the device belongs to this cluster, has missed nothing
// until now, and may have its corrupt data quarantined.
func (d Device) Accept(now time.Time) error {
	old, _, err := d.read()
	if err != nil {
		return err
	}
	l := Label{History: old.History, Accepted: now.UTC()} // a new salt makes running processes forget their findings
	l.Served, l.Joined = l.Served.with(now, 0), l.Joined.with(now, 0)
	if err := d.write(l); err != nil {
		return err
	}
	return d.unmark()
}

// State is what a device itself tells about its fitness for service.
type State struct {
	Label Label
	// Refusal is nil if nothing on the device speaks against using it.
	Refusal *devices.Refusal
	// sampled means that the label is missing or does not match, so that the data was examined.
	sampled bool
	// unproven means that the label must not be written, because too little could be read.
	unproven bool
}

// Examine reads the label and, if that is not enough, a sample of the data. It changes nothing. The
// error is that of reading the label; the state is then that of a device without one.
func (d Device) Examine() (State, error) {
	if d.IsMarked() {
		if refusal := d.recheckReads(); refusal != nil {
			return d.unreadableState(refusal), nil
		}
	}
	return d.examineLabel()
}

func (d Device) unreadableState(refusal *devices.Refusal) State {
	l, _, _ := d.read() // it may be as unreadable as the data
	return State{Label: l, Refusal: refusal}
}

// examineLabel is Examine for a device whose reads work.
func (d Device) examineLabel() (State, error) {
	l, lostCanary, err := d.read()
	s := State{Label: l, unproven: err != nil}
	otherHash := l.Salt != "" && l.Fingerprint != d.fingerprint(l.Salt)
	if s.sampled = l.Salt == "" || otherHash || lostCanary; !s.sampled && l.Missed == nil {
		return s, err
	}
	if d.isEmpty() {
		return State{sampled: true, unproven: s.unproven}, err
	}
	if s.sampled {
		sample := d.Sample(context.Background())
		s.Refusal = d.refuseIdentity(sample, otherHash, lostCanary)
		s.unproven = s.unproven || sample[Intact] == 0
	}
	if s.Refusal == nil && l.Missed != nil {
		s.Refusal = d.refuseStale(l.Missed)
	}
	return s, err
}

// refuseIdentity decides by the sample. The label decides only if no intact data contradicts it.
func (d Device) refuseIdentity(s Sample, otherHash, lostCanary bool) *devices.Refusal {
	switch {
	case s[NoAttributes] > s[Intact]+s[Misplaced]:
		return d.refuseAttributes(fmt.Sprintf("%d of %d sampled objects have none", s[NoAttributes], s.Size()))
	case s[Misplaced] > s[Intact]:
		return d.refuseHash(fmt.Sprintf("%d of %d sampled %ss do not match", s[Misplaced], s.Size(), d.Data.Server))
	case s[Intact] > 0:
		return nil
	case otherHash:
		return d.refuseHash("its label does not match")
	case lostCanary:
		return d.refuseAttributes("its label has none")
	}
	return nil
}
