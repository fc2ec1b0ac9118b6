package listing

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// s3Listing builds one page of ListObjectVersions by merging the client's container with the
// versions container. Keys are in ascending order, the versions and delete markers of a key
// are newest first, and only entries after the markers are included.
type s3Listing struct {
	*request
	// lockedBucket reports that the bucket has Object Lock.
	lockedBucket bool

	prefix, delimiter, marker string
	limit                     int

	names, versions *Rows
	// key is the key that is being listed.
	key string
	// resumed is the name in the versions container after which the marker's key continues; empty
	// if the listing begins after that key.
	resumed string
	// afterPlain reports that the marker is the null version, which the key's row shows as a plain object.
	afterPlain bool
	views      map[string]*keyView
	out        []Entry
}

// listForS3 returns the rows of a ?versions listing. first is the first page of the client's container.
func (r *request) listForS3(ctx context.Context, lockedBucket bool, first []Entry) ([]Entry, *web.Response) {
	req, path, hidden := r.req, r.path, r.hidden
	q := req.Query()
	l := &s3Listing{
		request: r, lockedBucket: lockedBucket,
		prefix: q.Get("prefix"), delimiter: q.Get("delimiter"), marker: q.Get("marker"),
		limit: parseLimit(q.Get("limit"), r.Limits.ContainerListingLimit),
	}
	l.names = l.list(path.Container, l.prefix, l.delimiter, l.limit)
	l.names.accept(first)
	delimiter := l.delimiter
	if strings.ContainsAny(delimiter, "0123456789.") { // it would match inside timestamps, so skipGroup groups the keys instead
		delimiter = ""
	}
	l.versions = l.list(hidden, swift.Reserved+l.prefix, delimiter, l.limit)
	// A request for a missing container goes to every node, and most buckets have no versions.
	l.versions.done = hidden == "" ||
		!info.RequiresMajority(req) && info.Container(ctx, r.Next, req, path.Account, hidden).Status == http.StatusNotFound
	if l.marker != "" {
		l.versions.marker = versioned.Prefix(l.marker) + ":" // after all timestamps
	}
	if id := q.Get("version_marker"); id != "" && strings.HasPrefix(l.marker, l.prefix) && l.group(l.marker) == "" && l.marker != "" {
		if errResp := l.resume(ctx, id); errResp != nil {
			return nil, errResp
		}
	}
	for len(l.out) < l.limit {
		if more, errResp := l.step(ctx); errResp != nil {
			return nil, errResp
		} else if !more {
			break
		}
	}
	return l.out[:min(len(l.out), l.limit)], cmp.Or(l.names.ErrResp, l.versions.ErrResp)
}

// list returns the rows of a container in the request's account. limit is the size of the first page.
func (l *s3Listing) list(container, prefix, delimiter string, limit int) *Rows {
	req := l.Mover.Request(l.req, http.MethodGet, "v1", swift.Path{Account: l.path.Account, Container: container})
	req.SetQuery(url.Values{"prefix": {prefix}, "delimiter": {delimiter}})
	info.InheritMajority(req, l.req)
	return l.Rows(req, limit)
}

// resume makes the listing continue within the key l.marker, after the version whose ID is after, which may be "null".
// The bucket's listing begins after that key, so resume reads the key's row and puts it in front.
func (l *s3Listing) resume(ctx context.Context, after string) *web.Response {
	l.key = l.marker
	keyRows := l.list(l.path.Container, l.marker, "", 1)
	var cur versioned.Current
	if row := keyRows.Peek(ctx); row.Key() == l.marker {
		cur = currentOfRow(row, l.hidden)
		l.names.page = slices.Insert(l.names.page, 0, row)
	}
	id, err := swift.ParseTimestamp(after)
	switch {
	case keyRows.ErrResp != nil:
		return keyRows.ErrResp
	case after != versioned.NullID && err != nil:
		return web.HTML(http.StatusBadRequest, "invalid version_marker param")
	case after == versioned.NullID && !cur.Plain && !l.versions.done:
		var errResp *web.Response
		if id, errResp = l.reader.NullVersion(ctx, l.key, cur); errResp != nil {
			return errResp
		}
	}
	if l.resumed = versioned.Prefix(l.marker); !id.IsZero() {
		l.resumed = versioned.Name(l.marker, id)
	}
	l.versions.marker, l.afterPlain = l.resumed, after == versioned.NullID && cur.Plain
	return nil
}

// resumeAfterCopy serves a listing that resumes after a null version which the key's row shows as a plain object. If
// the key has turned out to have no plain object any more, the null version may have been archived, and the listing
// must continue after that copy. Otherwise the page would list the version that it resumes after again, for as long as
// the row is out of date.
func (l *s3Listing) resumeAfterCopy(ctx context.Context, cur versioned.Current) *web.Response {
	id, errResp := l.reader.NullVersion(ctx, l.key, cur)
	if errResp != nil || id.IsZero() {
		return errResp
	}
	l.resumed = versioned.Name(l.key, id)
	for len(l.versions.page) > 0 && l.versions.page[0].Key() <= l.resumed {
		l.versions.Pop()
	}
	l.versions.seek(l.resumed)
	return nil
}

// group returns the common prefix that a key is rolled up into, or "" if the key is listed
// itself.
func (l *s3Listing) group(key string) string {
	rest, ok := strings.CutPrefix(key, l.prefix)
	if i := strings.Index(rest, l.delimiter); ok && i >= 0 && l.delimiter != "" {
		return key[:len(l.prefix)+i+len(l.delimiter)]
	}
	return ""
}

// nextKey returns the key or common prefix of the next row of list, or "" at the end. It does not consume that row, but
// does skip rows that name no key.
func (l *s3Listing) nextKey(ctx context.Context, list *Rows) string {
	for ; list.Peek(ctx) != nil; list.Pop() {
		row := list.Peek(ctx)
		key, ok := row.Key(), true
		if list == l.versions && row["subdir"] != nil {
			key = strings.TrimPrefix(key, swift.Reserved)
		} else if list == l.versions {
			key, _, ok = versioned.ParseName(key)
		}
		if ok && key != "" {
			return cmp.Or(l.group(key), key)
		}
	}
	return ""
}

// step lists the next key or common prefix, merging the rows of the client's container and the
// versions container. more is false when both are exhausted.
func (l *s3Listing) step(ctx context.Context) (more bool, errResp *web.Response) {
	key, other := l.nextKey(ctx, l.names), l.nextKey(ctx, l.versions)
	if key == "" || other != "" && other < key {
		key = other
	}
	switch {
	case key == "":
		return false, nil
	case l.group(key) == "":
		return true, l.listKey(ctx, key)
	case key > l.marker:
		l.out, l.marker = append(l.out, Entry{"subdir": key}), key
	}
	l.skipGroup(ctx, l.names, key, key)
	l.skipGroup(ctx, l.versions, key, swift.Reserved+key)
	return true, nil
}

// skipGroup consumes the rows of a common prefix. stored is that prefix as it appears in the
// container of list.
func (l *s3Listing) skipGroup(ctx context.Context, list *Rows, group, stored string) {
	for len(list.page) > 0 && l.nextKey(ctx, list) == group {
		rolledUp := list.page[0]["subdir"] != nil
		if list.Pop(); rolledUp {
			return
		}
		list.seek(stored + string(utf8.MaxRune))
	}
}

// viewOf returns the view of key, whose rows are next in the versions container. So that keys can be read concurrently,
// it also computes and caches the views of the following keys on the page, as far as the rows of both containers are
// buffered. resumed reports that the page begins within key.
func (l *s3Listing) viewOf(ctx context.Context, key string, resumed bool) (_ *keyView, errResp *web.Response) {
	if l.views[key] == nil {
		rows := l.versions.page[:min(len(l.versions.page), l.limit-len(l.out))]
		keys := slices.DeleteFunc(summarize(l.names.page, rows, l.hidden), func(k keyRows) bool {
			unread := !l.names.done && k.key > max(l.names.marker, key)
			return unread || l.group(k.key) != ""
		})
		keys[0].partial = resumed
		l.views, errResp = l.viewKeys(ctx, keys)
	}
	return l.views[key], errResp
}

// keyListing is the state of an s3Listing within one key.
type keyListing struct {
	keyView
	resumed bool
	// older reports that the page has a version of the key that is not pending.
	older bool
	// link is the row of a link whose version has not been listed yet.
	link Entry
	// null is the id of the null version, once it is known.
	null swift.Timestamp
}

// listKey lists the versions and delete markers of a key until the page is full.
func (l *s3Listing) listKey(ctx context.Context, key string) *web.Response {
	l.key = key
	k := &keyListing{resumed: l.resumed != "" && strings.HasPrefix(l.resumed, versioned.Prefix(key))}
	var row Entry
	if l.nextKey(ctx, l.names) == key {
		row = l.names.Peek(ctx)
		k.shown = currentOfRow(row, l.hidden)
	}
	listed := k.shown
	if l.nextKey(ctx, l.versions) == key {
		view, errResp := l.viewOf(ctx, key, k.resumed)
		if errResp != nil {
			return errResp
		}
		k.keyView = *view
	}
	if k.resumed && l.afterPlain && !k.shown.Plain {
		if errResp := l.resumeAfterCopy(ctx, k.shown); errResp != nil {
			return errResp
		}
	}
	if row != nil {
		l.names.Pop()
	}
	switch {
	case k.shown.Plain && !k.resumed:
		row["version_id"], row["is_latest"] = versioned.NullID, true
		l.out = append(l.out, row)
	case listed.Linked && k.shown.LinksTo(listed.ID):
		if !k.resumed || versioned.Name(key, listed.ID) > l.resumed {
			k.link = row
		}
	}
	for len(l.out) < l.limit && l.nextKey(ctx, l.versions) == key {
		row := l.versions.Peek(ctx)
		l.versions.Pop()
		if errResp := l.listVersion(ctx, k, row); errResp != nil {
			return errResp
		}
	}
	l.listLink(k)
	return nil
}

// isLatest reports whether row, the key's next row, is listed as the latest. Beyond the rule of keyView.latest, a
// delete marker is the latest if the key has no current object and the marker is its newest row that is not pending. If
// the page begins within the key, isLatest may have to list the key's newest row to find out.
func (l *s3Listing) isLatest(ctx context.Context, k *keyListing, row Entry, id swift.Timestamp) (bool, *web.Response) {
	switch marker := row.IsMarker(); {
	case k.latest(id, marker):
		return true, nil
	case !k.shown.Absent(), !marker:
		return false, nil
	case k.older || !k.resumed:
		return !k.older, nil
	}
	top := l.list(l.hidden, versioned.Prefix(l.key), "", 1)
	first := top.Peek(ctx)
	return first.Key() == row.Key(), top.ErrResp
}

// listVersion adds a row of the versions container to the page, unless the row is out of date or is that of a replaced
// null version. If the current version is newer and has no row yet, it is added first.
func (l *s3Listing) listVersion(ctx context.Context, k *keyListing, row Entry) *web.Response {
	_, id, _ := versioned.ParseName(row.Key())
	switch {
	case k.deleted(id):
		return nil
	case k.shown.LinksTo(id):
		k.link = nil
	case k.shown.ID.After(id):
		l.listLink(k)
	}
	latest, errResp := l.isLatest(ctx, k, row, id)
	if errResp != nil {
		return errResp
	}
	null := row.TakeNull(id.Internal())
	if null && k.null.IsZero() && !k.shown.Plain {
		// The key's null version may be a row that this page has not seen.
		if k.null = id; k.resumed || k.link != nil || l.mayHaveOlderNull() {
			if k.null, errResp = l.reader.NullVersion(ctx, l.key, k.shown); errResp != nil {
				return errResp
			}
		}
	}
	if null && id != k.null {
		if keep, errResp := l.outlivesReplacement(ctx, id); !keep {
			return errResp
		}
		null = false
	}
	l.add(row, id, latest)
	k.older = k.older || !k.pending(id)
	if null {
		row["version_id"] = versioned.NullID
	}
	return nil
}

// outlivesReplacement serves a row that is marked as a null version, although the listing shows another null version
// for the key. It reports whether the row is listed all the same, under its timestamp ID. That is so for a replaced
// null version that remains because it has had a lock. The rows may be older than the key's state, so the row could
// instead be the archived copy of the plain object that has just been listed. The key is read again to exclude that.
func (l *s3Listing) outlivesReplacement(ctx context.Context, id swift.Timestamp) (bool, *web.Response) {
	if !l.lockedBucket {
		return false, nil
	}
	if locked, errResp := l.reader.HasHadLock(ctx, l.key, id); !locked {
		return false, errResp
	}
	cur, errResp := l.reader.Current(ctx, l.key)
	if errResp != nil {
		return false, errResp
	}
	null, errResp := l.reader.NullVersion(ctx, l.key, cur)
	return errResp == nil && !null.IsZero() && null != id, errResp
}

// mayHaveOlderNull reports whether the key's remaining rows may include a null version. It reads only
// buffered rows, so that most keys need no further request.
func (l *s3Listing) mayHaveOlderNull() bool {
	prefix := versioned.Prefix(l.key)
	for _, row := range l.versions.page {
		if !strings.HasPrefix(row.Key(), prefix) {
			return false
		}
		if strings.Contains(row.Text("content_type"), versioned.NullParameter) || strings.Contains(row.Text("hash"), versioned.NullParameter) {
			return true
		}
	}
	return !l.versions.done
}

// listLink lists the current version by its link, because the versions container has no row for it yet.
func (l *s3Listing) listLink(k *keyListing) {
	if k.link != nil {
		showLink(k.link, l.hidden)
		l.add(k.link, k.shown.ID, true)
		k.link = nil
	}
}

// add appends a row to the page as the version id of the key that is being listed.
func (l *s3Listing) add(row Entry, id swift.Timestamp, latest bool) {
	if !row.IsMarker() { // the ID of a lifecycle rule's marker is backdated
		row["last_modified"] = id.ISO()
	}
	row["name"], row["is_latest"] = l.key, latest
	row["version_id"], row["stored_id"] = id.Internal(), id.Internal()
	l.out = append(l.out, row)
}
