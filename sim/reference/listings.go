package reference

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// page applies the parameters of a listing to entries that are sorted by key.
func (q Query) page(all []Entry) (entries []Entry) {
	if q.Reverse {
		slices.Reverse(all)
	}
	follows := func(name string) bool { return q.After == "" || name != q.After && name > q.After != q.Reverse }
	for _, e := range all {
		rest, ok := strings.CutPrefix(e.Key, q.Prefix)
		if !ok || !follows(e.Key) || q.Before != "" && (e.Key == q.Before || e.Key > q.Before != q.Reverse) {
			continue
		}
		if before, _, found := strings.Cut(rest, q.Delimiter); found && q.Delimiter != "" {
			e = Entry{Key: q.Prefix + before + q.Delimiter}
			if slices.Contains(entries, e) || e.Key == q.After {
				continue
			}
		}
		entries = append(entries, e)
	}
	return entries
}

func (x *execution) entry(name string, v Version) Entry {
	e := Entry{Key: name, ETag: x.etag(v)}
	if v.Layout <= Static && !v.Marker {
		e.Size = strconv.Itoa(len(v.Data.Text))
	}
	return e
}

func (x *execution) list() Result {
	if r, differs := x.staleExistence(); differs {
		return r
	}
	if _, refusal, ok := x.admit(listBucket); !ok {
		return refusal
	}
	var all []Entry
	refuted, prefixes := false, map[string]bool{}
	for _, name := range x.keys {
		shown := x.Query.page([]Entry{{Key: name}})
		if len(shown) == 0 || prefixes[shown[0].Key] { // the key makes no difference
			continue
		}
		v, ok := x.state().Keys[name].Object()
		if !refuted { // further choices cannot help then, and there are exponentially many
			v, ok = x.object(anyReplica, name)
		}
		label := shown[0].Key
		if ok = ok && !(x.expired(v) && !x.maybe()); ok {
			all, prefixes[label] = append(all, x.entry(name, v)), true
		}
		if got := x.Result.Listing; got != nil {
			i := slices.IndexFunc(got.Entries, func(e Entry) bool { return e.Key == label })
			refuted = refuted || ok && i < 0 || label == name && i >= 0 && !(ok && x.entry(name, v).matches(got.Entries[i]))
		}
	}
	return listing(x.Query.page(all))
}

func (x *execution) listVersions() Result {
	if x.inFlux() && x.User == Owner {
		return x.listChangingVersions()
	}
	if s, refusal, ok := x.admit(administer); !ok {
		if s.aclAllows(x.User, listBucket) || x.inFlux() && !x.Result.OK() {
			return unspecified()
		}
		return refusal
	}
	var all []Entry
	steps := map[int]int{} // by index in all
	for _, name := range x.keys {
		k := x.state().Keys[name]
		versions := k.Versions
		if x.Swift && (k.unfinished() || slices.ContainsFunc(versions, isNull)) {
			return unspecified() // Swift has its own rules for null versions, and follows only the links
		}
		// A null version is listed before the others, unless it was archived and has become current again.
		if current, ok := k.Latest(); ok && isNull(current) && !current.Marker && k.unfinished() && !(x.lastVersionDeletion[name].step > current.Step && x.maybe()) {
			versions = append([]Version{current}, k.without(isNull).Versions...)
		}
		for _, v := range versions {
			if x.expired(v) && !x.maybe() {
				continue
			}
			e := x.entry(name, v)
			e.ID, e.Marker, e.Latest = v.ID, v.Marker, v.Step == k.Current
			current, _ := k.Latest()
			if k.unfinished() && v.Step == k.Versions[0].Step && v.Marker && (k.Current == 0 || current.Marker && v.Tentative) {
				e.Latest = true // a current delete marker has no link
			} else if !x.Strong && k.undecided(v) && x.maybe() {
				e.Latest = !e.Latest
			}
			e.Latest = e.Latest || x.errsTowardsLatest(e)
			steps[len(all)], all = v.Step, append(all, e)
		}
	}
	want := listing(x.Query.page(slices.Clone(all)))
	if want.matches(x.Record) && len(want.Listing.Entries) == len(all) && x.Query.Delimiter == "" {
		x.learnIDs(all, steps)
	}
	return want
}

// errsTowardsLatest reports whether a listing has called a version the latest, and may do so because it could not read the key.
// A strong policy responds with 503 instead.
func (x *execution) errsTowardsLatest(e Entry) bool {
	isLatest := func(got Entry) bool { return got.Key == e.Key && got.ID == e.ID && got.Latest }
	return !x.Strong && x.Interrupted && x.Result.Listing != nil && slices.ContainsFunc(x.Result.Listing.Entries, isLatest)
}

// undecided reports whether a failed write keeps a listing from knowing if a version is the latest. A version above
// the current one may be about to replace it, and a current delete marker has no link.
func (k Key) undecided(v Version) bool {
	if v.Step == k.Current {
		return v.Marker && k.unfinished()
	}
	first, _ := k.find(func(o Version) bool { return o.Step == v.Step || o.Step == k.Current })
	return first.Step == v.Step
}

// listChangingVersions checks a listing of versions that may combine several states, because the current versions
// and the others are in separate containers. It has each version that is in all states, and none twice.
func (x *execution) listChangingVersions() Result {
	got := x.Result.Listing
	if got == nil || x.Swift {
		return unspecified()
	}
	var want []Entry
	for _, e := range got.Entries {
		if e.ID == Null || !slices.ContainsFunc(want, func(o Entry) bool { return o.Key == e.Key && o.ID == e.ID }) {
			want = append(want, e)
		}
	}
	for _, name := range x.keys {
		if shown := x.Query.page([]Entry{{Key: name}}); len(shown) == 0 || shown[0].Key != name {
			continue
		}
		views := x.views(anyReplica, scope{key: name})
		for _, v := range x.state().Keys[name].Versions {
			lacks := func(b *Bucket) bool { _, ok := b.Keys[name].Select(v.ID); return !ok }
			listed := func(e Entry) bool { return e.Key == name && e.ID == v.ID }
			if v.ID != "" && !isNull(v) && v.Expires == 0 && !slices.ContainsFunc(views, lacks) && !slices.ContainsFunc(want, listed) {
				want = append(want, Entry{Key: name, ID: v.ID, Marker: v.Marker})
			}
		}
	}
	slices.SortStableFunc(want, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return listing(want)
}

// learnIDs takes the IDs that no response has named yet from a complete listing of versions.
func (x *execution) learnIDs(all []Entry, steps map[int]int) {
	for i, e := range all {
		if id := x.Result.Listing.Entries[i].ID; e.ID == "" {
			x.require(id != Null)
			x.update(func(b *Bucket) { b.updateVersion(e.Key, steps[i], func(v *Version) { v.ID = id }) })
		}
	}
}

// learnRequestedID may give a version the ID that a request uses for it, if only other states have learned that from a listing.
func (x *execution) learnRequestedID() {
	if x.VersionID == "" || x.VersionID == Null {
		return
	}
	key := cmp.Or(x.Source, x.Key)
	if _, ok := x.state().Keys[key].find(func(v Version) bool { return v.Step == x.Version && v.ID == "" }); ok && x.maybe() {
		x.update(func(b *Bucket) { b.updateVersion(key, x.Version, func(v *Version) { v.ID = x.VersionID }) })
	}
}

// missesShard reports whether a listing may do without a replaced shard that does not respond. Proxies send rows
// there until their cached ranges expire.
func (x *execution) missesShard() bool {
	return x.sharded && !x.Strong && (x.Kind == List || x.Kind == ListVersions) && (x.Interrupted || x.Health == Degraded)
}
