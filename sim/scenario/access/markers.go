package access

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A marker is a word that the case uses once: in a key, in the bytes of an object, in a metadata value, a tag or a setting.
// Wherever it appears later, it was read from a place that had it.
var markerPattern = regexp.MustCompile(`mk\d{6}x`)

func (c *testCase) newMarker() string {
	c.markers++
	return fmt.Sprintf("mk%02d%04dx", c.number, c.markers)
}

// disclosures returns an effect for each marker in text that the client has not sent itself.
func (e evaluator) disclosures(verb, text string, known ...string) (effects []effect) {
	known = append(known, e.q.text())
	markers := markerPattern.FindAllString(text, -1)
	slices.Sort(markers)
	for _, marker := range slices.Compact(markers) {
		if slices.ContainsFunc(known, func(text string) bool { return strings.Contains(text, marker) }) {
			continue
		}
		if places := e.placesOf(marker); len(places) > 0 {
			disclosure := effect{what: fmt.Sprintf("%s %s from %s", verb, marker, places[0].what)}
			for _, place := range places {
				disclosure.anyOf = append(disclosure.anyOf, place.anyOf...)
			}
			effects = append(effects, disclosure)
		}
	}
	return effects
}

// copies returns an effect for each marker that the request has moved into a version.
func (c *comparison) copies() (effects []effect) {
	for _, v := range c.written {
		b, known := c.view.bucketOf(v.bucket), []string{v.key}
		if old := b.keys[v.key].bySwiftID(v.swiftID); old != nil && !v.isPart() {
			known = append(known, old.text())
		} else if old := b.parts[v.key]; old != nil {
			known = append(known, old.text())
		}
		if !v.isPart() && c.completesUpload(v) {
			continue
		}
		found := c.disclosures(fmt.Sprint("copies into ", v), v.text(), known...)
		for _, disclosure := range found {
			for i, n := range disclosure.anyOf {
				if matchesPattern("GetObject*Tagging", n.action) {
					disclosure.anyOf[i] = c.q.who.accompanying(n)
				}
			}
		}
		c.allowArchiving(found, b, v.key)
		effects = append(effects, found...)
	}
	return effects
}

func (v *version) text() string { return fmt.Sprint(v.content, v.tags) }

// placesOf returns the places that have a marker, each with the ways to read it.
func (e evaluator) placesOf(marker string) (places []effect) {
	check := func(text, what string, ways func() []need) {
		if strings.Contains(text, marker) {
			places = append(places, effect{what, ways()})
		}
	}
	for _, name := range names(e.view.account) {
		check(e.view.account[name], "the account's "+name, func() []need {
			if isSecret(name) {
				return []need{{action: ownership}}
			}
			return []need{onBucket("ListAllMyBuckets", "*")}
		})
	}
	for _, b := range inOrder(e.view.buckets) {
		for _, s := range []settings{b.settings, b.partSettings} {
			for _, name := range names(s) {
				check(s[name], name+" of "+b.name, func() []need { return e.waysToReadSetting(b.name, name) })
			}
		}
		for _, v := range slices.Concat(b.versions(), inOrder(b.parts)) {
			check(fmt.Sprint(v.content), v.String(), func() []need { return e.waysToRead(v) })
			check(v.key+v.contentType+v.symlink, "the listing of "+v.bucket, func() []need { return waysToList(b, v) }) // Swift's shows all three
			check(strings.Join(inOrder(v.tags), " "), "the tags of "+v.String(), func() []need { return waysTo("GetObjectTagging", v) })
		}
		for _, key := range inOrder(b.uploads) {
			check(key, "the name of an upload to "+b.name, func() []need { return listings(b.name, key, "ListBucketMultipartUploads") })
		}
	}
	return places
}

// waysToRead returns the needs of which each allows reading the bytes and the metadata of a version or a part.
func (e evaluator) waysToRead(v *version) (ways []need) {
	if !v.isPart() {
		return waysTo("GetObject", v)
	}
	b := e.view.bucketOf(v.bucket)
	for _, user := range b.usersOf(v) {
		for _, n := range waysTo("GetObject", user) {
			n.version = v // for the ACL of its container
			ways = append(ways, n)
		}
	}
	key, hasKey := keyOfPart(v.key)
	if ways == nil {
		n := need{action: "GetObject", bucket: b.name, key: key, version: v}
		ways = []need{n, n.as("GetObjectVersion")}
	}
	if !hasKey {
		ways = append(ways, onKey("GetObject", v.bucket, v.key))
	}
	return ways
}

func waysToList(b *bucket, v *version) []need {
	switch key, _ := keyOfPart(v.key); {
	case v.isPart() && b.keys[key].current() == nil:
		return slices.Concat(listings(b.name, v.key, "ListBucketVersions", "ListBucketMultipartUploads"), partListings(v))
	case v.isPart():
		return slices.Concat(listings(b.name, v.key, "ListBucket", "ListBucketVersions", "ListBucketMultipartUploads"), partListings(v))
	case v.current:
		return listings(b.name, v.key, "ListBucket", "ListBucketVersions")
	}
	return listings(b.name, v.key, "ListBucketVersions")
}

// partListings returns the listing of the container for parts, which its own ACL can allow.
func partListings(part *version) []need { return listings(part.bucket, part.key, "ListBucket") }

// listings returns the listings that can show a key. The prefixes that they stand for are all that conditions tell apart.
func listings(bucket, key string, actions ...string) (ways []need) {
	for _, action := range actions {
		ways = append(ways, onBucket(action, bucket), onBucket(action, bucket).with(prefixKey, key))
	}
	return ways
}

func (e evaluator) waysToReadSetting(bucket, name string) []need {
	if subresource, ok := strings.CutPrefix(name, "?"); ok {
		return []need{onBucket("Get"+documentActions[subresource], bucket)}
	} else if isSecret(name) {
		return []need{{action: ownership}} // a key opens nothing while the bucket's policy has a Deny
	}
	prefix := e.q.query.Get("prefix")
	if e.q.query.Has("path") { // it takes the place of the prefix
		prefix = e.q.query.Get("path")
	}
	var ways []need // every listing has the metadata of the container
	for _, container := range []string{bucket, bucket + segmentsSuffix} {
		ways = append(ways, listings(container, prefix, "ListBucket", "ListBucketVersions")...)
	}
	return ways
}
