package diskfile

import (
	"path"
	"strconv"

	"apus/impl/assert"
	"apus/impl/policy"
	"apus/impl/swift"
)

// Offer describes an object or tombstone in a partition, with the timestamps needed to compare
// it with other replicas.
type Offer struct {
	Hash swift.Hash
	// Data is the timestamp of the .data file or the tombstone, or zero for orphaned metadata.
	Data swift.Timestamp
	// Deleted marks a tombstone.
	Deleted bool
	// Meta and ContentType are when the newest metadata and the content type were set;
	// equal to Data where no POST has changed them.
	Meta, ContentType swift.Timestamp
	// Unconfirmed marks a fragment whose write may still be aborted.
	Unconfirmed bool
}

// Offers iterates over the objects in some suffixes of a partition. It holds the names of one
// suffix at a time.
type Offers struct {
	// Prefs restricts the iteration to matching fragments. Set it before the first call to
	// Next.
	Prefs FragmentPrefs
	// Orphaned includes the .meta files that have no data. Set it before the first call to Next.
	Orphaned bool

	dev      *Device
	policy   *policy.Policy
	part     string
	packed   *packedView
	suffixes []string // remaining suffixes
	dirs     []string // remaining hash directories of the current suffix
}

// Offers returns an iterator over the objects and tombstones in the given suffixes, in that
// order. It omits tombstones past the reclaim age and writes that are not durable yet. It does
// not modify the disk.
func (d *Device) Offers(p *policy.Policy, partition uint32, suffixes []string) *Offers {
	return &Offers{dev: d, policy: p, part: d.partitionDir(p, partition), packed: d.packedView(p, partition), suffixes: suffixes}
}

func (d *Device) partitionDir(p *policy.Policy, partition uint32) string {
	return path.Join(d.Path, p.DataDir(), strconv.FormatUint(uint64(partition), 10))
}

// Next returns the next offer; ok is false at the end. After a disk error the iteration can
// continue.
func (o *Offers) Next() (offer Offer, ok bool, err error) {
	for {
		for len(o.dirs) == 0 {
			if len(o.suffixes) == 0 {
				return Offer{}, false, nil
			}
			if err := o.listNextSuffix(); err != nil {
				return Offer{}, true, err
			}
		}
		dir := o.dirs[0]
		o.dirs = o.dirs[1:]
		if offer, ok, err = o.offerFor(dir); ok || err != nil {
			return offer, true, err
		}
	}
}

// listNextSuffix lists the hash directories of the next suffix.
func (o *Offers) listNextSuffix() error {
	suffix := o.suffixes[0]
	o.suffixes = o.suffixes[1:]
	if !validSuffix(suffix) {
		return nil
	}
	dir := path.Join(o.part, suffix)
	entries, err := o.dev.fs.ReadDir(dir)
	if err != nil && !notExist(err) {
		return wrapError("diskfile.Offers", dir, err)
	}
	names, err := o.packed.dirs(suffix, fileNames(entries))
	for _, name := range names {
		o.dirs = append(o.dirs, path.Join(dir, name))
	}
	return wrapError("diskfile.Offers", dir, err)
}

// offerFor returns the offer for a hash directory, if it has one.
func (o *Offers) offerFor(dir string) (offer Offer, ok bool, err error) {
	obj := o.dev.objectAt(o.policy, dir)
	if obj == nil || !obj.isCanonical() { // a stray copy would offer the hash twice
		return offer, false, nil
	}
	files, err := obj.list()
	if err != nil {
		return offer, false, wrapError("diskfile.Offers", dir, err)
	}
	have := obj.classifyWith(obj.visible(obj.withPendingReplay(files)), o.Prefs)
	if err := o.packed.complete(obj, &have); err != nil {
		return offer, false, wrapError("diskfile.Offers", dir, err)
	}
	if offer, ok = have.orphanedOffer(obj.hash); ok {
		return offer, o.Orphaned, nil
	}
	newest := have.newest()
	if newest == nil || have.Data == nil && o.dev.expired(newest.Timestamp) {
		return offer, false, nil
	}
	offer = Offer{Hash: obj.hash, Data: newest.Timestamp, Deleted: have.Data == nil, Meta: newest.Timestamp, ContentType: newest.Timestamp}
	if s := confirmedSet(have.Fragments); have.Data != nil && have.Data.EC {
		offer.Unconfirmed = s == nil || s.Timestamp != have.Data.Timestamp
	}
	if have.Meta != nil {
		offer.Meta = have.Meta.Timestamp
	}
	if have.ContentType != nil {
		offer.ContentType = have.ContentType.ContentType
	}
	assert.That(!offer.Meta.Before(offer.Data) && !offer.ContentType.Before(offer.Data), "an offer's metadata is not older than its data")
	assert.That(!offer.Unconfirmed || o.Prefs.Unconfirmed || len(o.Prefs.Prefer) > 0, "an unconfirmed fragment is offered only on request")
	return offer, true, nil
}

// ObjectByHash returns a handle for the object with the given hash. Its Path is set once the
// object or its tombstone has been opened.
func (d *Device) ObjectByHash(p *policy.Policy, partition uint32, hash swift.Hash) *Object {
	name := hash.String()
	dir := d.Path + "/" + p.DataDir() + "/" + strconv.FormatUint(uint64(partition), 10) + "/" + name[len(name)-3:] + "/" + name
	return &Object{Dir: dir, Policy: p, dev: d, isEC: p.EC != nil, hash: hash}
}
