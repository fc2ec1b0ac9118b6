package diskfile

import (
	"bytes"
	"maps"
	"path"
	"slices"

	"apus/impl/assert"
	"apus/impl/swift"
)

func (o *Object) assertLocked() {
	assert.That(o.dev.objects.held(o.lockKey()), "an object is changed only under its lock")
}

// hasFile reports whether names includes file.
func hasFile(names []Name, file string) bool {
	return slices.ContainsFunc(names, func(n Name) bool { return n.File == file })
}

// assertSelection compares the classification of a hash directory with its last write, which it finds without sorting.
func (o *OnDisk) assertSelection(files []string, c FragmentPrefs) {
	var names []Name
	for _, f := range files {
		if n, ok := ParseName(f); ok && !slices.Contains(o.Unexpected, f) {
			names = append(names, n)
		}
	}
	var last swift.Timestamp
	for _, n := range names {
		if takesEffect(n, names) && n.Timestamp.After(last) {
			last = n.Timestamp
		}
	}
	for _, n := range names {
		o.assertClassified(n, last)
	}
	for _, n := range o.Reclaimable {
		assert.That(n.Ext == ExtMeta || !takesEffect(n, names), "only incomplete writes are reclaimable", n.File)
	}
	if n := o.newest(); n != nil {
		mayBeNewer := n.EC && (c.Unconfirmed || len(c.Prefer) > 0)
		assert.That(n.Timestamp == last || mayBeNewer && n.Timestamp.After(last), "a read gets the last write, or a newer fragment on request", n.File, last)
		assert.That(!n.EC || !c.Only || len(c.Prefer) > 0 || n.Fragment == c.Fragment, "a read gets the fragment index that it requests", n.File, c.Fragment)
	}
}

// takesEffect reports whether n, one of names, is a tombstone, a replica or a confirmed fragment.
func takesEffect(n Name, names []Name) bool {
	if n.EC {
		return n.Durable || slices.ContainsFunc(names, func(m Name) bool { return m.Ext == extDurable && m.Timestamp == n.Timestamp })
	}
	return n.Ext == ExtData || n.Ext == ExtTombstone
}

// assertClassified checks one file of a directory whose last write has the timestamp last.
func (o *OnDisk) assertClassified(n Name, last swift.Timestamp) {
	switch {
	case n.Timestamp.Before(last):
		assert.That(hasFile(o.Obsolete, n.File), "a file that precedes the last write is obsolete", n.File, last)
	case n.Ext == ExtTombstone:
		assert.That(o.Tombstone != nil || o.Data != nil && o.Data.Timestamp.After(last), "a tombstone wins against data with its timestamp", n.File)
	case n.EC && n.Timestamp.After(last):
		listed := slices.ContainsFunc(o.Fragments, func(s FragmentSet) bool { return s.Timestamp == n.Timestamp && s.Has(n.Fragment) })
		assert.That(listed, "a fragment that may still be confirmed is kept", n.File)
	case n.Ext == ExtMeta && o.Data != nil && n.Timestamp.After(o.Data.Timestamp):
		assert.That(o.Meta != nil && !o.Meta.Timestamp.Before(n.Timestamp), "the newest metadata applies", n.File)
	}
}

// checkSpares returns an error if gone includes a file that readers use.
func (o *OnDisk) checkSpares(gone []Name) error {
	current := func(n *Name) bool { return n != nil && hasFile(gone, n.File) }
	return assert.Check(!slices.ContainsFunc([]*Name{o.Data, o.Meta, o.ContentType, o.Tombstone}, current), "a cleanup removes no current file")
}

// checkPurge returns an error unless removing names, in that order, loses nothing that the other devices lack.
func (e *RemoteState) checkPurge(names []Name, have *OnDisk) error {
	for i, n := range names {
		covered := !n.Timestamp.After(e.Data)
		if n.Ext == ExtMeta { // beside a tombstone it belongs to no data
			covered = !n.Timestamp.After(e.Meta) || have.Tombstone != nil
		}
		if err := assert.Check(covered || hasFile(have.Obsolete, n.File), "a revert removes no write that the other devices lack", n.File, e); err != nil {
			return err
		}
		hidesOthers := have.newest() != nil && have.newest().File == n.File
		if err := assert.Check(!hidesOthers || i == len(names)-1, "a revert removes the last write after the files that it hides", n.File); err != nil {
			return err
		}
	}
	return nil
}

// assertReadBack decodes the name and the metadata that a write is about to commit.
func (w *Writer) assertReadBack(name Name) {
	md, err := DecodeMetadata(w.pickle)
	assert.That(err == nil && maps.Equal(md, w.metadata), "metadata is read as it was written", err, md, w.metadata)
	parsed, _ := ParseName(name.File)
	parsed.ContentType = name.ContentType // its offset is not stored
	assert.That(parsed == name || name.Timestamp.Ticks() > swift.MaxTicks, "a file name is parsed as it was formatted", parsed, name)
}

// assertRecord decodes the log record for a file.
func (w *Writer) assertRecord(file string) {
	r, err := parseRecord(slices.Concat(w.record(file)...))
	assert.That(err == nil && path.Join(w.obj.dev.Path, r.file) == path.Join(w.obj.Dir, file), "a log record names its file", err, r.file)
	assert.That(bytes.Equal(r.metadata, w.pickle) && bytes.Equal(r.body, w.body), "a log record is read as it was written", r.file)
}

// assertLists checks that the lines name a suffix.
func (l *invalidation) assertLists(suffix string) {
	assert.That(bytes.Contains(l.text, []byte(suffix+"\n")), "every changed suffix is invalidated", suffix)
}

// assertStored checks that content is the table's pickle.
func (t hashTable) assertStored(content []byte) {
	read := decodeHashes(content)
	assert.That(read.valid == t.valid && maps.Equal(read.suffixes, t.suffixes), "hashes.pkl has the hashes and invalidations that are in memory", read, t)
}

// assertMarked checks that the table will be rehashed wherever the caller distrusts it.
func (r *rehash) assertMarked() {
	for _, s := range r.recalculate {
		hash, listed := r.table.suffixes[s]
		assert.That(listed && hash == "" || !validSuffix(s), "a suffix is rehashed on request", s)
	}
	for s, hash := range r.table.suffixes {
		assert.That(hash == "" || !r.all, "a verification trusts no stored hash", s)
	}
}

// assertStored checks that content is the update's pickle.
func (u *Update) assertStored(content []byte) {
	read, err := DecodeUpdate(content)
	if assert.Check(err == nil, "an async pending can be decoded", err) == nil {
		assert.That(maps.Equal(read.Headers, u.Headers) && slices.Equal(read.Successes, u.Successes), "an async pending is read as it was written", read, u)
	}
}
