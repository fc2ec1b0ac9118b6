package diskfile

import (
	"context"
	"errors"
	"slices"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// PurgeFragments is Purge for one fragment index of erasure-coded objects whose primary device
// now has that fragment. An unconfirmed fragment is kept while it may still be confirmed. The
// .meta files are removed with the last fragment. Tombstones, which apply to all fragments,
// and orphaned metadata are removed if fragment is [NoFragment].
func (d *Device) PurgeFragments(ctx context.Context, p *policy.Policy, partition uint32, fragment int, objects []RemoteState) (purged int64, err error) {
	if err := d.removeBallots(p, objects); err != nil {
		return 0, wrapError("diskfile.Release", d.partitionDir(p, partition), err)
	}
	return d.purgeAll(ctx, p, partition, objects, func(o *Object, e *RemoteState) (bool, error) { return o.purgeFragment(e, fragment) })
}

// PurgeSpareFragments is PurgeFragments for a primary that must remain a voter. It keeps a durable
// fragment until the device has its own fragment of that write, so that its vote does not change.
func (d *Device) PurgeSpareFragments(ctx context.Context, p *policy.Policy, partition uint32, fragment, own int, objects []RemoteState) (purged int64, err error) {
	return d.purgeAll(ctx, p, partition, objects, func(o *Object, e *RemoteState) (bool, error) {
		if set, err := o.durableSet(); err != nil || set != nil && !set.Has(own) {
			return false, err
		}
		return o.purgeFragment(e, fragment)
	})
}

// LacksFragment reports whether an object in the suffixes is durable only in fragments of other indexes.
// It ignores links that belong to the partition only under another power than the given one.
func (d *Device) LacksFragment(p *policy.Policy, partition uint32, power int, suffixes []string, fragment int) (bool, error) {
	for _, suffix := range suffixes {
		for o, err := range d.inSuffix(p, partition, suffix) {
			if err != nil {
				return false, err
			}
			if IsOtherLink(o.hash, partition, power) {
				continue
			}
			if set, err := o.durableSet(); err != nil || set != nil && !set.Has(fragment) {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// durableSet returns the fragments of the durable write, or nil.
func (o *Object) durableSet() (*FragmentSet, error) {
	files, err := o.durableFiles()
	return confirmedSet(o.classify(files).Fragments), err
}

// keepDurable confirms another fragment of the write at ts if only the given one makes it durable.
// The remaining fragments would otherwise become non-durable with its removal, and be reclaimed.
func (o *Object) keepDurable(ts swift.Timestamp, fragment int) error {
	set, err := o.durableSet()
	if err != nil || set == nil || set.Timestamp != ts || !set.Has(fragment) {
		return err
	}
	rest := slices.DeleteFunc(set.Names, func(n Name) bool { return n.Fragment == fragment })
	if len(rest) == 0 || slices.ContainsFunc(rest, func(n Name) bool { return n.Durable }) {
		return nil
	}
	return o.Confirm(ts, rest[0].Fragment)
}

func (o *Object) purgeFragment(e *RemoteState, fragment int) (gone bool, err error) {
	if err := o.keepDurable(e.Data, fragment); err != nil {
		if errors.Is(err, host.ErrNoSpace) || errors.Is(err, errReplayPending) {
			return false, nil // a later pass tries again; the rest of the revert frees space
		}
		return false, err
	}
	defer o.lock()()
	if len(o.dev.log.PendingFiles(o.Dir)) > 0 {
		return false, nil
	}
	files, err := o.list()
	if err != nil || len(files) == 0 {
		return false, err
	}
	have := o.classify(files)
	metas, newer := coveredMetas(files, e)
	// Metadata is sent with a durable fragment, whose turn comes only after the newer non-durable ones have gone.
	sentLater := e.Unconfirmed && confirmedSet(have.Fragments) != nil
	if newer && fragment != NoFragment && !sentLater {
		return false, nil
	}
	names, left := o.purgeable(&have, e, fragment)
	if len(names) == 0 && !e.coversOrphaned(&have) {
		return false, nil
	}
	if left == 0 && have.Tombstone == nil {
		names = append(metas, names...) // so that an interruption leaves no orphaned metadata
	}
	otherIndex := slices.ContainsFunc(names, func(n Name) bool { return n.EC && n.Fragment != fragment && !hasFile(have.Obsolete, n.File) })
	if err := errors.Join(e.checkPurge(names, &have), assert.Check(!otherIndex, "a revert removes only its own fragment index", names, fragment)); err != nil {
		return false, err
	}
	return o.removeInOrder(names, &have)
}

// purgeable returns the files that e covers, preceded by the files that they supersede, and
// the number of fragments that remain.
func (o *Object) purgeable(have *OnDisk, e *RemoteState, fragment int) (names []Name, left int) {
	for _, s := range have.Fragments {
		for _, n := range s.Names {
			if n.Fragment != fragment || s.Timestamp != e.Data || s.Durable && e.Unconfirmed || !s.Durable && o.inCommitWindow(n) {
				left++
				continue
			}
			if s.Durable { // this fragment is what makes them obsolete
				names = append(names, have.Obsolete...)
			}
			names = append(names, n)
		}
	}
	if ts := have.Tombstone; fragment == NoFragment && ts != nil && !ts.Timestamp.After(e.Data) && !o.guardsLog(ts) {
		if left == 0 { // a later .meta file belongs to no data, and replication ignores it
			names = append(names, have.Reclaimable...)
		}
		names = append(append(names, have.Obsolete...), *ts)
	}
	return names, left
}

// coveredMetas returns the .meta files that are no newer than e, and reports whether there are
// newer ones.
func coveredMetas(files []string, e *RemoteState) (names []Name, newer bool) {
	for _, f := range files {
		n, ok := ParseName(f)
		switch {
		case !ok || n.Ext != ExtMeta:
		case n.Timestamp.After(e.Meta) || n.ContentType.After(e.ContentType):
			newer = true
		default:
			names = append(names, n)
		}
	}
	return names, newer
}
