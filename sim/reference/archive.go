package reference

import "slices"

// archiveCurrent copies the current object to the archive of legacy versioning. That happens
// before the request's body is read, so also for a PUT that is then refused.
func (x *execution) archiveCurrent(s Settings) {
	if s.Archive == "" {
		return
	}
	if v, ok := x.object(newest, x.Key); ok && !x.refusedBeforeArchiving(v) {
		x.archive(v)
	}
}

// refusedBeforeArchiving reports whether a strong policy finds the write's condition false for the object that it would archive.
func (x *execution) refusedBeforeArchiving(v Version) bool {
	if !x.Strong {
		return false
	}
	return x.IfNoneMatch == "*" || x.IfMatch != "" && !x.etagMatches(v, x.IfMatch)
}

// archive stores a version under its timestamp, unless the archive has it already. Timestamps follow the steps,
// except in a strong policy: there a write that has begun first may commit second, and gets the later one.
func (x *execution) archive(v Version) {
	x.commit(func(b *Bucket) {
		k := b.Keys[x.Key]
		if slices.ContainsFunc(k.Archive, func(o Version) bool { return o.modified() == v.modified() }) {
			return
		}
		k.Archive = append(slices.Clone(k.Archive), v)
		if !x.Strong {
			slices.SortFunc(k.Archive, func(a, b Version) int { return a.modified() - b.modified() })
		}
		b.setKey(x.Key, k)
	})
}

// modified returns the step of the last change, including a POST.
func (v Version) modified() int { return max(v.Step, v.Metadata, v.Amended) }

// amend changes the grants or the tags of a version. Like a POST, that gives it a new timestamp.
func (x *execution) amend(s Settings, step int, change func(*Version)) {
	x.commit(func(b *Bucket) {
		b.updateVersion(x.Key, step, func(v *Version) {
			if change(v); s.Archive != "" {
				v.Amended = x.Step
			}
		})
	})
}

// restoreArchived is a DELETE in stack mode: the newest archived version replaces the object and
// leaves the archive. It reports false if there is none.
func (x *execution) restoreArchived(s Settings) bool {
	listed := x.key(anyReplica, x.Key).Archive
	if x.stale && len(listed) > 0 { // the listing may have entries of versions that are gone
		listed = listed[:len(listed)-x.choose(len(listed)+1)]
	}
	if len(listed) == 0 {
		return false
	}
	old := listed[len(listed)-1]
	v := old
	v.Step = x.Step
	x.write(s, v)
	x.commit(func(b *Bucket) {
		k := b.Keys[x.Key]
		k.Archive = slices.DeleteFunc(slices.Clone(k.Archive), func(o Version) bool { return o.modified() == old.modified() })
		b.setKey(x.Key, k)
	})
	return true
}

// deleteArchivedIf is the rule of a conditional DELETE with legacy versioning, as far as it is refused.
func (x *execution) deleteArchivedIf(s Settings) Result {
	if s.Archive == History {
		x.archiveCurrent(s)
	}
	refusal, holds := x.checkCondition(s)
	if holds || refusal.OK() {
		x.undefined = "a conditional deletion succeeds with legacy versioning"
	}
	return refusal
}

// listArchive expects the archived versions by key, oldest first.
func (x *execution) listArchive() Result {
	if x.inFlux() || x.state().Archive == "" {
		return unspecified()
	}
	var entries []Entry
	for _, name := range x.keys {
		for _, v := range x.state().Keys[name].Archive {
			entries = append(entries, Entry{Key: name, ETag: v.ETag})
		}
	}
	return listing(entries)
}
