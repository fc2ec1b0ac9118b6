package reference

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// applyLifecycle is the rule of a pass that applies the bucket's lifecycle rule. An indefinite
// pass may leave out any of its deletions.
func (x *execution) applyLifecycle() Result {
	s := x.settings()
	rule := s.Lifecycle
	for _, name := range x.keys {
		if strings.HasPrefix(name, rule.Prefix) {
			x.expireKey(s, name)
		}
	}
	for _, step := range slices.Sorted(maps.Keys(x.state().Uploads)) {
		if u := x.state().Uploads[step]; rule.Aborts && u.State == Open && strings.HasPrefix(u.Key, rule.Prefix) && x.due(u.Created) {
			x.update(func(b *Bucket) {
				b.updateUpload(step, func(u *Upload) { u.State, u.Unfinished = Aborted, u.Unfinished || x.indefinite })
			})
		}
	}
	return success()
}

// due reports whether the pass acts on something that is a day old at the first midnight after that.
func (x *execution) due(since Instant) bool {
	midnight := time.Unix(int64(since), 0).Add(day).Truncate(day).Add(day)
	return x.passed(instant(midnight)) && !(x.indefinite && x.maybe())
}

// noncurrentSince returns the time from which a pass counts the noncurrent days of a version. While the row of a null
// successor is queued, the listing can have an earlier null version in its place.
func (x *execution) noncurrentSince(name string, v, successor Version) Instant {
	if !isNull(successor) || !slices.Contains(x.queuedRows, successor.Step) {
		return successor.Written
	}
	for _, b := range x.past {
		if old, ok := b.Keys[name].Select(Null); ok && old.Written >= v.Written && old.Written < successor.Written {
			return []Instant{successor.Written, old.Written}[x.choose(2)]
		}
	}
	return successor.Written
}

// selects reports whether a version matches the filter of a rule, apart from its prefix.
func (x *execution) selects(rule Lifecycle, v Version) bool {
	if v.Layout == Opaque && rule.Above > 0 {
		return x.maybe()
	}
	return (rule.Tag == 0 || v.Tags == rule.Tag) && (rule.Above == 0 || len(v.Data.Text) > rule.Above)
}

func (x *execution) expireKey(s Settings, name string) {
	rule, before := s.Lifecycle, x.state().Keys[name]
	if rule == (Lifecycle{}) {
		return
	}
	if before.unfinished() {
		x.undefined = "lifecycle rules meet a write that stopped half-way"
	}
	for i, v := range before.Versions {
		if i == 1 && rule.Current && s.Versioning == Suspended && isNull(before.Versions[0]) && x.maybe() {
			continue // a new null marker is its successor, and restarts its period
		}
		// The pass may already count the version that it has just made noncurrent.
		kept := i <= rule.Keep && !(i == rule.Keep && rule.Current && !before.Versions[0].Marker && x.maybe())
		if i > 0 && rule.Noncurrent && !kept && x.selects(rule, v) && !x.protected(v) && x.due(x.noncurrentSince(name, v, before.Versions[i-1])) {
			x.update(func(b *Bucket) {
				b.setKey(name, b.Keys[name].without(func(o Version) bool { return o.Step == v.Step }))
			})
		}
	}
	v, ok := x.state().Keys[name].Latest()
	switch {
	case !ok || !rule.Current:
	case v.Marker:
		expired := len(before.Versions) == 1 && rule.Tag == 0 && rule.Above == 0 && x.due(v.Written)
		if len(x.state().Keys[name].Versions) == 1 && (expired || x.maybe()) {
			x.update(func(b *Bucket) { b.setKey(name, Key{}) })
		}
	case !x.selects(rule, v), !x.due(v.Written):
	case s.Versioning == "":
		x.update(func(b *Bucket) { b.setKey(name, Key{}) })
	case x.recentlyCurrentAgain(name, v) && x.maybe():
	default:
		x.expireCurrent(s, name, v)
	}
}

// recentlyCurrentAgain reports whether a version may have become current again after the time
// that the delete marker of an expiration would have. It then expires only in a later pass.
func (x *execution) recentlyCurrentAgain(name string, v Version) bool {
	const markerAge = 25 * time.Hour
	d := x.lastVersionDeletion[name]
	return d.step > v.Step && x.Start.Sub(d.end) < markerAge
}

// expireCurrent hides a current version behind a delete marker.
func (x *execution) expireCurrent(s Settings, name string, v Version) {
	marker := Version{Step: -v.Step - x.Step<<16, Marker: true, Written: instant(x.Start)}
	if s.Versioning == Suspended {
		marker.ID = Null
	}
	halfWay := x.indefinite && x.maybe()
	x.update(func(b *Bucket) {
		k := b.Keys[name].without(func(o Version) bool { return isNull(o) && isNull(marker) })
		if k.Versions = slices.Insert(k.Versions, 0, marker); !halfWay {
			k = k.relinked()
		}
		b.setKey(name, k)
	})
}
