package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Version is an entry of a listing: an object, one of its versions, or a delete marker.
type Version struct {
	Key string
	// ID is empty in a listing without versions.
	ID     string
	Marker bool
	// Latest reports that a listing of versions calls it the current one.
	Latest bool
	// ETag has no quotes.
	ETag string
	Size int64
	// Modified is Last-Modified, in Unix seconds.
	Modified int64
}

func (v Version) query() url.Values {
	if v.ID == "" {
		return url.Values{}
	}
	return url.Values{"versionId": {v.ID}}
}

// readQuery is query for a read. versitygw finds a current null version only without its ID.
func (v Version) readQuery() url.Values {
	if v.ID == "null" && v.Latest {
		return url.Values{}
	}
	return v.query()
}

// entry is an element of a page.
type entry struct {
	XMLName      xml.Name
	Key, ETag    string
	VersionID    string `xml:"VersionId"`
	Size         int64
	IsLatest     bool
	LastModified time.Time
}

func (e entry) isMarker() bool { return e.XMLName.Local == "DeleteMarker" }

func (e entry) version(versioned bool) Version {
	v := Version{Key: e.Key, Marker: e.isMarker(), Modified: e.LastModified.Unix()}
	if versioned {
		v.ID, v.Latest = cmp.Or(e.VersionID, "null"), e.IsLatest
	}
	if !v.Marker {
		v.ETag, v.Size = strings.Trim(e.ETag, `"`), e.Size
	}
	return v
}

// page is the result of ListObjects, ListObjectsV2 or ListObjectVersions.
type page struct {
	IsTruncated                                        *bool
	EncodingType, NextContinuationToken, NextKeyMarker string
	NextVersionIDMarker                                string   `xml:"NextVersionIdMarker"`
	Prefixes                                           []string `xml:"CommonPrefixes>Prefix"`
	Entries                                            []entry  `xml:",any"`
}

const (
	pageSize = 1000
	// firstPageOfKey is small, because the prefix also selects the keys that begin with the one wanted.
	firstPageOfKey = 20
)

// Keys lists a bucket. It yields the entries of each key together, oldest first. Most stores sort the keys by their bytes.
func (b *Bucket) Keys(ctx context.Context, versioned bool) iter.Seq2[[]Version, error] {
	return byKey(b.entries(ctx, versioned, "", pageSize))
}

// byKey joins the successive entries of each key, oldest first.
func byKey(entries iter.Seq2[Version, error]) iter.Seq2[[]Version, error] {
	return func(yield func([]Version, error) bool) {
		var key []Version
		for v, err := range entries {
			if err != nil {
				yield(nil, err)
				return
			} else if len(key) > 0 && key[0].Key != v.Key {
				if !yield(oldestFirst(key), nil) {
					return
				}
				key = nil
			}
			key = append(key, v)
		}
		if len(key) > 0 {
			yield(oldestFirst(key), nil)
		}
	}
}

// Key returns the entries of one key, oldest first.
func (b *Bucket) Key(ctx context.Context, versioned bool, key string) ([]Version, error) {
	if !versioned {
		o, err := b.Head(ctx, Version{Key: key})
		if Status(err) == http.StatusNotFound {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		return []Version{o.Version}, nil
	}
	var versions []Version
	for v, err := range b.Versions(ctx, key) {
		if err != nil {
			return nil, err
		}
		versions = append(versions, v)
	}
	return oldestFirst(versions), nil
}

// Entries yields the objects whose keys have a prefix, or all their versions, as the store lists them.
func (b *Bucket) Entries(ctx context.Context, versioned bool, prefix string) iter.Seq2[Version, error] {
	return b.entries(ctx, versioned, prefix, pageSize)
}

// Versions yields the entries of one key, newest first. It reads only as many pages as the caller needs.
func (b *Bucket) Versions(ctx context.Context, key string) iter.Seq2[Version, error] {
	return func(yield func(Version, error) bool) {
		found := false
		for v, err := range b.entries(ctx, true, key, firstPageOfKey) {
			if err != nil || v.Key == key {
				if found = true; !yield(v, err) {
					return
				}
			} else if found || !strings.HasPrefix(v.Key, strings.TrimSuffix(key, "/")+"/") { // a store that walks directories can list those first
				return
			}
		}
	}
}

func oldestFirst(key []Version) []Version {
	key = withoutRepeats(key)
	slices.Reverse(key)
	return key
}

// entries yields those of the keys with a prefix, as the store lists them.
func (b *Bucket) entries(ctx context.Context, versioned bool, prefix string, firstPage int) iter.Seq2[Version, error] {
	return func(yield func(Version, error) bool) {
		next := cursor{Values: url.Values{"list-type": {"2"}}}
		if versioned {
			next.Values = url.Values{"versions": {""}}
		}
		if prefix != "" {
			next.Set("prefix", prefix)
		}
		for limit, more := firstPage, true; more; limit = pageSize {
			p, err := b.page(ctx, next.Values, limit)
			if err == nil {
				err = next.advance(p)
			}
			if err != nil {
				yield(Version{}, fmt.Errorf("listing %s: %w", b, err))
				return
			}
			for _, e := range p.Entries {
				if !yield(e.version(versioned), nil) {
					return
				}
			}
			more = *p.IsTruncated
		}
	}
}

// page reads and normalizes one page of a listing.
func (b *Bucket) page(ctx context.Context, query url.Values, limit int) (p *page, err error) {
	query = maps.Clone(query)
	root := "ListBucketResult"
	if query.Has("versions") {
		root = "ListVersionsResult"
	}
	query.Set("encoding-type", "url")
	query.Set("max-keys", strconv.Itoa(limit))
	err = Retry(ctx, func() error {
		p = &page{}
		return b.decode(ctx, request{method: http.MethodGet, query: query}, root, p)
	})
	if err != nil {
		return nil, err
	}
	return p, p.normalize()
}

// withoutRepeats removes the versions that a listing has shown before. MinIO begins a key again if the last version of a page is deleted.
func withoutRepeats(key []Version) []Version {
	if len(key) < 2 {
		return key
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(key, func(v Version) (repeated bool) {
		repeated, seen[v.ID] = seen[v.ID], true
		return repeated
	})
}

// normalize leaves only the entries, decodes their keys and the marker, and puts delete markers among the versions.
func (p *page) normalize() (err error) {
	if p.IsTruncated == nil {
		return errors.New("a page does not say whether it is the last")
	}
	p.Entries = slices.DeleteFunc(p.Entries, func(e entry) bool {
		return !slices.Contains([]string{"Contents", "Version", "DeleteMarker"}, e.XMLName.Local)
	})
	isEncoded := strings.EqualFold(p.EncodingType, "url")
	for i := range p.Entries {
		e := &p.Entries[i]
		if e.Key == "" {
			return errors.New("an entry has no key")
		}
		if !isEncoded {
			continue
		}
		if e.Key, err = url.QueryUnescape(e.Key); err != nil {
			return fmt.Errorf("a key is not URL-encoded as the page says: %w", err)
		}
	}
	p.Entries = interleave(p.Entries)
	if isEncoded {
		p.decodeMarker()
	}
	return nil
}

// minioCache begins what MinIO appends to a marker, to find the listing again in its cache.
const minioCache = "[minio_cache:"

// decodeMarker decodes NextKeyMarker if it is encoded. A page's EncodingType does not say that: Ceph up to 18.2.8 encodes only
// the keys. The wrong reading can name a later key, and the listing would then skip those in between.
func (p *page) decodeMarker() {
	raw := p.NextKeyMarker
	decoded, err := url.QueryUnescape(raw)
	if err != nil || decoded == raw {
		return
	}
	var last entry
	if len(p.Entries) > 0 {
		last = p.Entries[len(p.Entries)-1]
	}
	switch {
	case raw == last.Key:
	case decoded == last.Key, strings.Contains(decoded, minioCache) && !strings.Contains(raw, minioCache):
		p.NextKeyMarker = decoded
	case last.Key != "": // the marker is some later key, in either reading
		p.NextKeyMarker, p.NextVersionIDMarker = last.Key, last.version(true).ID
	default: // the earlier reading can only repeat entries
		p.NextKeyMarker = min(raw, decoded)
	}
}

// interleave merges the delete markers and the versions of a page that has them in two blocks, as some stores send them.
func interleave(all []entry) []entry {
	split := slices.IndexFunc(all, func(e entry) bool { return e.isMarker() != all[0].isMarker() })
	if split < 0 || slices.ContainsFunc(all[split:], func(e entry) bool { return e.isMarker() == all[0].isMarker() }) {
		return all
	}
	first, second, merged := all[:split], all[split:], make([]entry, 0, len(all))
	for len(first) > 0 && len(second) > 0 {
		if second[0].precedes(first[0]) {
			merged, second = append(merged, second[0]), second[1:]
		} else {
			merged, first = append(merged, first[0]), first[1:]
		}
	}
	return slices.Concat(merged, first, second)
}

// ulid matches the IDs that begin with their time.
var ulid = regexp.MustCompile(`^0[0-9A-HJKMNP-TV-Z]{25}$`)

func (e entry) precedes(o entry) bool {
	switch {
	case e.Key != o.Key:
		return e.Key < o.Key
	case e.IsLatest || o.IsLatest:
		return e.IsLatest
	case ulid.MatchString(e.VersionID) && ulid.MatchString(o.VersionID): // versitygw's, whose times differ in precision
		return e.VersionID > o.VersionID
	}
	return e.LastModified.After(o.LastModified)
}

// cursor is the query of a listing's next page.
type cursor struct {
	url.Values
	pages int
	// landmark is the query at the last power of two of the pages. A listing that goes round comes back to it.
	landmark string
}

// move sets the parameters that are not empty, and removes the others. It reports whether the listing has been there before.
func (c *cursor) move(parameters map[string]string) (goesRound bool) {
	if c.pages++; c.pages&(c.pages-1) == 0 {
		c.landmark = c.Encode()
	}
	before := c.Encode()
	for name, value := range parameters {
		if c.Del(name); value != "" {
			c.Set(name, value)
		}
	}
	return c.Encode() == c.landmark || c.Encode() == before
}

// advance moves to the page that p names. A continuation token is never encoded.
func (c *cursor) advance(p *page) error {
	goesRound := c.move(map[string]string{
		"continuation-token": p.NextContinuationToken, "key-marker": p.NextKeyMarker, "version-id-marker": p.NextVersionIDMarker,
	})
	if *p.IsTruncated && (goesRound || p.NextContinuationToken+p.NextKeyMarker == "") {
		return errNoLaterPage
	}
	return nil
}

var errNoLaterPage = errors.New("a page is truncated, but names no later one")
