package diskfile

import (
	"slices"
	"sort"

	"apus/impl/assert"
	"apus/impl/swift"
)

// OnDisk classifies the files of a hash directory.
type OnDisk struct {
	// Data is the body of a live object; Meta and ContentType, which may be
	// the same file, hold newer metadata and the newest content type, and are
	// set only with Data.
	Data, Meta, ContentType *Name
	// Tombstone is set if the last write was a DELETE.
	Tombstone *Name
	// Obsolete files have no effect any more.
	Obsolete []Name
	// Reclaimable files are incomplete writes that can be removed once they are old enough:
	// .meta files without their .data file, and unconfirmed fragments.
	Reclaimable []Name
	// Fragments holds the fragments of an erasure-coded object, grouped by write, newest
	// first. Only the last element can be durable.
	Fragments []FragmentSet
	// Unexpected files have unrecognized names.
	Unexpected []string
}

// lacksContentType reports whether a content type with this timestamp is newer than the object's.
func (o *OnDisk) lacksContentType(at swift.Timestamp) bool {
	return at.After(o.Data.Timestamp) && (o.ContentType == nil || at.After(o.ContentType.ContentType))
}

// postedWithoutData returns the timestamp of the newest .meta file that has no .data file, or zero. A DELETE leaves
// one if a concurrent POST has a later timestamp.
func (o *OnDisk) postedWithoutData() swift.Timestamp {
	if i := slices.IndexFunc(o.Reclaimable, func(n Name) bool { return n.Ext == ExtMeta }); i >= 0 {
		return o.Reclaimable[i].Timestamp
	}
	return swift.Timestamp{}
}

// Select classifies the files of a hash directory by their names.
func Select(files []string) OnDisk {
	if len(files) == 1 { // the common case
		if n, ok := ParseName(files[0]); ok && n.Ext == ExtData && !n.EC {
			return OnDisk{Data: &n}
		}
	}
	byExt, exts, out := groupByExt(files, false)
	out.selectData(byExt, exts)
	if assert.Thorough() {
		out.assertSelection(files, FragmentPrefs{})
	}
	return out
}

// SelectFragment is Select for an erasure-coded object, of which Data is one fragment.
func SelectFragment(files []string, prefs FragmentPrefs) OnDisk {
	byExt, exts, out := groupByExt(files, true)
	out.selectFragment(byExt, exts, prefs)
	if assert.Thorough() {
		out.assertSelection(files, prefs)
	}
	return out
}

// groupByExt groups the valid names by extension, newest first, omitting those superseded by
// tombstones or later metadata.
func groupByExt(files []string, isEC bool) (byExt map[string][]Name, exts []string, out OnDisk) {
	files = slices.Clone(files)
	sort.Sort(sort.Reverse(sort.StringSlice(files)))
	byExt = map[string][]Name{}
	for _, f := range files {
		n, ok := ParseName(f)
		if !ok || n.Ext == ExtData && n.EC != isEC {
			out.Unexpected = append(out.Unexpected, f)
			continue
		}
		if byExt[n.Ext] == nil {
			exts = append(exts, n.Ext)
		}
		byExt[n.Ext] = append(byExt[n.Ext], n)
	}
	sort.Strings(exts)
	for _, e := range exts {
		newestFirst(byExt[e])
	}
	out.applyTombstones(byExt, exts)
	byExt[ExtMeta] = out.selectMetas(byExt[ExtMeta])
	return byExt, exts, out
}

// classify classifies the files of the object's directory.
func (o *Object) classify(files []string) OnDisk {
	return o.classifyWith(files, FragmentPrefs{})
}

// classifyWith is classify with fragment preferences, which apply only to erasure-coded
// objects.
func (o *Object) classifyWith(files []string, c FragmentPrefs) OnDisk {
	if o.isEC {
		return SelectFragment(files, c)
	}
	return Select(files)
}

// obsolete reports whether file is superseded by the others in files.
func (o *Object) obsolete(files []string, file string) bool {
	return hasFile(o.classify(files).Obsolete, file)
}

func newestFirst(names []Name) {
	sort.SliceStable(names, func(i, j int) bool { return names[i].Timestamp.After(names[j].Timestamp) })
}

// applyTombstones marks as obsolete every file that is not newer than the newest tombstone.
func (o *OnDisk) applyTombstones(byExt map[string][]Name, exts []string) {
	ts := byExt[ExtTombstone]
	if len(ts) == 0 {
		return
	}
	for _, e := range exts {
		if e == ExtTombstone {
			continue
		}
		byExt[e] = o.keepWhile(byExt[e], func(n Name) bool { return n.Timestamp.After(ts[0].Timestamp) })
	}
	o.Obsolete = append(o.Obsolete, ts[1:]...)
	byExt[ExtTombstone] = ts[:1]
}

// keepWhile returns the leading names that satisfy holds and marks the rest as obsolete. names
// is sorted newest first.
func (o *OnDisk) keepWhile(names []Name, holds func(Name) bool) []Name {
	for i, n := range names {
		if !holds(n) {
			o.Obsolete = append(o.Obsolete, names[i:]...)
			return names[:i]
		}
	}
	return names
}

// selectMetas keeps the newest .meta file, and a second one if that has a newer content type.
func (o *OnDisk) selectMetas(metas []Name) []Name {
	if len(metas) < 2 {
		return metas
	}
	rest := metas[1:]
	sort.SliceStable(rest, func(i, j int) bool { return rest[i].ContentType.After(rest[j].ContentType) })
	retain := 1
	if rest[0].ContentType.After(metas[0].ContentType) {
		if rest[0].Timestamp == metas[0].Timestamp {
			metas[0], metas[1] = metas[1], metas[0]
		} else {
			retain = 2
		}
	}
	o.Obsolete = append(o.Obsolete, metas[retain:]...)
	return metas[:retain]
}

// selectData chooses the newest .data file and classifies the other files relative to it.
func (o *OnDisk) selectData(byExt map[string][]Name, exts []string) {
	data := byExt[ExtData]
	if len(data) == 0 {
		if ts := byExt[ExtTombstone]; len(ts) > 0 {
			o.Tombstone = &ts[0]
		}
		o.Reclaimable = append(o.Reclaimable, byExt[ExtMeta]...)
		return
	}
	newest := data[0].Timestamp
	for _, e := range exts {
		byExt[e] = o.keepWhile(byExt[e], func(n Name) bool {
			return n.Timestamp.After(newest) || e == ExtData && n.Timestamp == newest
		})
	}
	o.Data = &data[0]
	o.applyMetas(byExt[ExtMeta])
}

// applyMetas sets Meta and ContentType from the .meta files that apply to Data.
func (o *OnDisk) applyMetas(metas []Name) {
	if len(metas) == 0 {
		return
	}
	o.Meta = &metas[0]
	if last := &metas[len(metas)-1]; last.ContentType.After(o.Data.Timestamp) {
		o.ContentType = last
	}
}

// newest returns the current .data file or tombstone, or nil if there is neither.
func (o *OnDisk) newest() *Name {
	if o.Data != nil {
		return o.Data
	}
	return o.Tombstone
}
