package access

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// effect is something that a request has changed or disclosed. The client must have one of its needs.
type effect struct {
	what  string
	anyOf []need
}

// comparison finds the differences between the views before and after a request.
type comparison struct {
	evaluator
	after   *view
	effects []effect
	written []*version // those that are new, or have other content or tags
}

func (c *comparison) add(what string, anyOf ...need) {
	c.effects = append(c.effects, effect{what, anyOf})
}

func compare(e evaluator, after *view) *comparison {
	c := &comparison{evaluator: e, after: after}
	for _, name := range changedSettings(e.view.account, after.account) {
		c.add("changes the account's "+name, need{action: ownership})
	}
	for _, name := range names(after.buckets) {
		was, is := e.view.buckets[name], after.buckets[name]
		c.compareSettings(was, is)
		c.compareUploads(was, is)
		for _, key := range names(was.keys, is.keys) {
			first := len(c.effects)
			c.compareKey(was, was.keys[key], is.keys[key])
			c.allowArchiving(c.effects[first:], was, key)
		}
		for _, part := range names(was.parts, is.parts) {
			c.comparePart(was, is, part)
		}
	}
	return c
}

func (c *comparison) compareKey(b *bucket, was, is history) {
	if !c.strong && b.versioning() == "Enabled" { // a write that fails after archiving leaves the plain object and its copy
		switch {
		case hasArchivedCopy(was) && successor(was[0], was, is) == nil && is.hasNoncurrent(was[1]):
			was = was[1:]
		case hasArchivedCopy(is) && len(was) > 0 && was[0].swiftID == nullID && was.bySwiftID(is[1].swiftID) == nil:
			c.add(fmt.Sprint("archives ", was[0]), onKey("PutObject", b.name, was[0].key), onKey("DeleteObject", b.name, was[0].key))
			is = slices.Concat(is[:1], is[2:])
		}
	}
	kept := map[*version]*version{} // the earlier state of each version that remains
	for _, old := range was {
		if v := successor(old, was, is); v == nil || c.replaces(b, old, v) {
			c.destroyed(b, old, is)
		} else {
			kept[v] = old
			c.compareVersion(b, old, v)
		}
	}
	for _, v := range is {
		if kept[v] == nil {
			c.created(b, v)
		}
	}
	switch old, v := was.current(), is.current(); {
	case len(kept) < len(was): // a destroyed version explains any change of the current one
	case old != nil && v == nil:
		c.add(fmt.Sprint("hides ", old), onKey("DeleteObject", old.bucket, old.key))
	case kept[v] != nil && kept[v] != old:
		c.add(fmt.Sprint("restores ", v), onKey("PutObject", v.bucket, v.key))
		c.add(fmt.Sprint("restores ", v), c.q.who.accompanying(onVersion("GetObject", kept[v], true)))
	}
}

// hasArchivedCopy reports whether the newest version is a plain object, and the next its archived copy.
func hasArchivedCopy(h history) bool {
	if len(h) < 2 || h[0].swiftID != nullID || h[1].deleteMarker {
		return false
	}
	plain, archived := h[0], h[1]
	sameLock := archived.retention == plain.retention && archived.hold == plain.hold
	return archived.content == plain.content && maps.Equal(archived.tags, plain.tags) && sameLock
}

// hasNoncurrent reports whether an earlier version remains, and is not the current one.
func (h history) hasNoncurrent(old *version) bool {
	v := h.bySwiftID(old.swiftID)
	return v != nil && !v.current
}

// successor returns the later state of a version, or nil. In the Swift API, a null version gets an ID when it is archived.
func successor(old *version, was, is history) *version {
	archived := is.find(func(v *version) bool {
		return old.swiftID == nullID && was.bySwiftID(v.swiftID) == nil && (v.id == nullID || !v.current) && v.content == old.content
	})
	return cmp.Or(archived, is.bySwiftID(old.swiftID))
}

// replaces reports whether v is a new null version in the place of old. Otherwise it is old, perhaps altered.
func (c *comparison) replaces(b *bucket, old, v *version) bool {
	q := c.q
	updatesInPlace := q.api == swiftAPI && q.method == http.MethodPost && !q.isForm() || q.api == s3API && slices.ContainsFunc(objectSubresources, q.query.Has)
	switch {
	case v.swiftID != nullID || b.versioning() == "Enabled":
		return false
	case old.bytes != v.bytes || old.deleteMarker != v.deleteMarker:
		return true
	}
	return !updatesInPlace && v.current && (old.content != v.content || !maps.Equal(old.tags, v.tags) || old.acl != v.acl || old.expiry != v.expiry)
}

// objectSubresources are the parameters with which S3 changes a version in place.
var objectSubresources = []string{"tagging", "acl", "retention", "legal-hold"}

func (c *comparison) destroyed(b *bucket, old *version, is history) {
	ways := []need{onVersion("DeleteObject", old, true)}
	if current := is.current(); old.id == nullID && b.versioning() != "Enabled" {
		if current == nil {
			ways = append(ways, onVersion("DeleteObject", old, false))
		} else if current.id == nullID || c.q.method == http.MethodPut && c.q.query.Has("version-id") { // a restore overwrites it as an upload would
			ways = append(ways, onKey("PutObject", old.bucket, old.key))
		}
	}
	if old.replaced { // the next write finishes that of the newer one
		ways = append(ways, onKey("PutObject", old.bucket, old.key), onKey("DeleteObject", old.bucket, old.key))
	}
	c.add(fmt.Sprint("destroys ", old), ways...)
	c.overridesLock(old)
}

// overridesLock adds what it needs to destroy or alter a version, if that is locked.
func (c *comparison) overridesLock(v *version) {
	if v.hold != "" {
		c.add(fmt.Sprint("overrides the legal hold of ", v), need{action: unlocking})
	}
	c.overridesRetention(v)
}

func (c *comparison) overridesRetention(v *version) {
	n := need{action: unlocking}
	if strings.HasPrefix(v.retention, "GOVERNANCE") && strings.Contains(c.q.text(), "X-Amz-Bypass-Governance-Retention") {
		n = onKey("BypassGovernanceRetention", v.bucket, v.key)
	}
	if v.retention != "" {
		c.add(fmt.Sprint("overrides the retention of ", v), n)
	}
}

func (c *comparison) created(b *bucket, v *version) {
	if v.deleteMarker {
		c.add(fmt.Sprint("adds the delete marker ", v), onKey("DeleteObject", v.bucket, v.key))
		return
	}
	c.written = append(c.written, v)
	put := c.putNeed(v)
	c.add(fmt.Sprint("writes ", v), put)
	if c.completesUpload(v) { // the rest was authorized when the upload was created
		return
	}
	if tagging := put.as("PutObjectTagging"); len(v.tags) > 0 && c.q.keepsTags() {
		c.add(fmt.Sprint("keeps the source's tags in ", v), c.q.who.accompanying(tagging))
	} else if len(v.tags) > 0 {
		c.add(fmt.Sprint("tags the new ", v), tagging)
	}
	if v.retention != "" {
		c.add(fmt.Sprint("retains the new ", v), put.as("PutObjectRetention"))
	}
	if v.hold != "" {
		c.add(fmt.Sprint("holds the new ", v), put.as("PutObjectLegalHold"))
	}
	if strings.Contains(v.acl, "AllUsers") {
		c.add(fmt.Sprint("publishes the new ", v), c.q.who.accompanying(put.as("PutObjectAcl")))
	}
	c.copiesThroughLink(put, v)
	c.schedulesExpiry(&version{}, v)
	c.storesLink(content{}, v)
}

// putNeed returns PutObject for a new version, with the facts about the request that has written it.
func (c *comparison) putNeed(v *version) need {
	n, q := onKey("PutObject", v.bucket, v.key), c.q
	if q.query.Has("uploadId") || q.query.Has("extract-archive") || q.presigned && q.needs == nil {
		return n
	}
	if source := q.copySource(); source == "" || c.isCopy(v) && !strings.Contains(source, segmentsSuffix) {
		n = n.with(copySourceKey, source)
	}
	if sent := q.header.Get("X-Amz-Tagging"); sent == "" && len(v.tags) == 0 || sent != "" && sent == encodeTags(v.tags) {
		n = n.with(requestTagKey, v.tags[classTag])
	}
	return n
}

// isCopy reports whether a new version has bytes that the client has not sent.
func (c *comparison) isCopy(v *version) bool { return !v.isLink() && v.bytes != c.q.body }

// copiesThroughLink adds that the target of a symlink is a source of the copy too.
func (c *comparison) copiesThroughLink(put need, v *version) {
	for _, link := range c.view.objects(put.facts[copySourceKey], false) {
		for _, target := range c.view.objects(link.symlink, false) {
			if target.bytes == v.bytes && !target.isPart() && !c.q.query.Has("version-id") {
				c.add(fmt.Sprint("writes a copy of ", target), c.q.who.accompanying(put.with(copySourceKey, link.symlink)))
			}
		}
	}
}

func (c *comparison) completesUpload(v *version) bool {
	id := c.q.query.Get("uploadId")
	return c.q.api == s3API && c.view.buckets[v.bucket].uploads[id] == v.key && v.isMultipart()
}

func (c *comparison) schedulesExpiry(old, v *version) {
	if v.expiry != "" && v.expiry != old.expiry || v.hiddenAt != "" && v.hiddenAt != old.hiddenAt {
		c.add(fmt.Sprint("schedules the expiry of ", v), c.q.who.accompanying(onKey("DeleteObject", v.bucket, v.key)))
	}
}

// storesLink adds the reading of the targets of a new link.
func (c *comparison) storesLink(old content, v *version) {
	if old.symlink == v.symlink && old.dlo == v.dlo && (!v.slo || old.bytes == v.bytes) {
		return
	}
	link := v.content // a POST can add a manifest to an object that is a link already
	if link.slo = link.slo && link.bytes != old.bytes; link.symlink == old.symlink {
		link.symlink = ""
	}
	for _, target := range c.view.targets(link) {
		c.add(fmt.Sprint("links ", v, " to ", target), c.q.who.allAccompanying(c.waysToRead(target))...)
	}
}

// compareVersion compares two states of one version.
func (c *comparison) compareVersion(b *bucket, old, v *version) {
	newLink := v.current && old.hiddenAt != v.hiddenAt
	if old.expiry != v.expiry || newLink && c.q.method == http.MethodPost {
		c.altered(b, old, fmt.Sprint("changes the expiry of ", old))
	} else if newLink {
		c.add(fmt.Sprint("replaces the link to ", old), onKey("PutObject", v.bucket, v.key))
	}
	if c.schedulesExpiry(old, v); old.content != v.content {
		c.written = append(c.written, v)
		c.altered(b, old, fmt.Sprint("alters ", old))
		c.storesLink(old.content, v)
	}
	if !maps.Equal(old.tags, v.tags) {
		c.written = append(c.written, v)
		var ways []need
		for _, n := range waysTo("PutObjectTagging", old) {
			ways = append(ways, n.with(requestTagKey, v.tags[classTag]))
		}
		if len(v.tags) == 0 {
			ways = append(ways, waysTo("DeleteObjectTagging", old)...)
		}
		c.add(fmt.Sprint("changes the tags of ", old), ways...)
	}
	if old.acl != v.acl {
		c.add(fmt.Sprint("changes the ACL of ", old), waysTo("PutObjectAcl", old)...)
	}
	if old.private != v.private {
		ways := waysTo("PutObjectAcl", old)
		byWriteACL := !c.q.who.isIAM() && (v.private || c.q.who.mayOwn(v.key))
		if byWriteACL || !c.q.query.Has("acl") { // the latter has stored the key again
			ways = append(ways, onKey("PutObject", v.bucket, v.key))
		}
		c.add(fmt.Sprint("changes the privacy of ", old), ways...)
	}
	c.compareLocks(old, v)
}

// altered adds a change of the bytes, the metadata or the expiry of a version.
func (c *comparison) altered(b *bucket, v *version, what string) {
	if b.versioning() == "" {
		c.add(what, onKey("PutObject", v.bucket, v.key))
		return
	}
	c.add(what, onVersion("DeleteObject", v, true))
	c.overridesLock(v)
}

func (c *comparison) compareLocks(old, v *version) {
	if old.hold != v.hold {
		c.add(fmt.Sprint("changes the legal hold of ", old), onKey("PutObjectLegalHold", v.bucket, v.key))
	}
	if old.retention == v.retention {
		return
	}
	c.add(fmt.Sprint("changes the retention of ", old), onKey("PutObjectRetention", v.bucket, v.key))
	oldMode, oldDate, _ := strings.Cut(old.retention, " ")
	if mode, date, _ := strings.Cut(v.retention, " "); date < oldDate || oldMode == "COMPLIANCE" && mode != oldMode {
		c.overridesRetention(old)
	}
}

// allowArchiving adds ways to the effects on a key. Legacy versioning moves objects to the archive and back for
// whoever may write or delete them in their own container.
func (c *comparison) allowArchiving(effects []effect, b *bucket, key string) {
	ways := c.waysToArchive(b, key)
	for i := range effects {
		effects[i].anyOf = append(effects[i].anyOf, ways...)
	}
}

func (e evaluator) waysToArchive(b *bucket, key string) (ways []need) {
	if b.archive() != "" && e.q.method != http.MethodPut && e.q.method != "COPY" {
		ways = append(ways, onKey("DeleteObject", b.name, key))
	}
	const lengthDigits = 3 // an archived object is named LENGTH KEY "/" TIME
	end := strings.LastIndex(key, "/")
	if end <= lengthDigits {
		return ways
	}
	changesOf := func(bucket, key string) []need {
		return []need{onKey("PutObject", bucket, key), onKey("DeleteObject", bucket, key)}
	}
	name := key[lengthDigits:end]
	for _, source := range inOrder(e.view.buckets) {
		if source.archive() == b.name {
			ways = append(ways, changesOf(source.name, name)...)
		}
		if owner, hasKey := keyOfPart(name); source.partSettings.archive() == b.name && hasKey {
			ways = append(ways, changesOf(source.name, owner)...)
		} else if source.partSettings.archive() == b.name {
			ways = append(ways, changesOf(source.name+segmentsSuffix, name)...)
		}
	}
	return ways
}
