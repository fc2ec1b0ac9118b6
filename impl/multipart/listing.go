package multipart

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/swift"
)

// Lister reads pages of parts and of open uploads in the order of S3, which differs from that of their names.
type Lister struct {
	*Store
	// MaxPage is the largest limit that a container listing may have.
	MaxPage int
}

// PartsAfter returns the first n parts with a number above marker, in no particular order, and possibly further parts. A
// part that was uploaded several times can have several entries.
//
// A container lists part 10 before part 2, so one page of names is not enough. PartsAfter asks for a range of numbers
// instead, and widens the range until it has n numbers or no higher one exists.
func (l Lister) PartsAfter(ctx context.Context, u Upload, marker int64, n int) ([]Part, error) {
	const growth = 16 // parts are usually numbered without gaps
	for span := int64(n); ; span *= growth {
		parts, err := l.partsIn(ctx, u, marker+1, marker+span)
		if err != nil {
			return nil, err
		}
		numbers := map[int64]bool{}
		for _, p := range parts {
			numbers[p.Number] = true
		}
		if len(numbers) >= n || span > math.MaxInt32 {
			return parts, nil
		}
		next := url.Values{"prefix": {u.Marker().Object + "/"}, "limit": {"1"}}
		later := swift.ListingFilter{From: marker + span + 1, To: math.MaxInt64}
		rows, err := l.page(ctx, u.Path(""), next, later)
		if err != nil || len(rows) == 0 {
			return parts, err
		}
		if _, number, _ := Parse(u.Path(rows[0].Name)); number < later.From { // the filter is ignored, so a short span saves nothing
			span = math.MaxInt32
		}
	}
}

// partsIn returns the parts with the numbers first to last. A part that was uploaded several times can have several
// entries.
func (l Lister) partsIn(ctx context.Context, u Upload, first, last int64) (parts []Part, err error) {
	q := url.Values{"prefix": {u.Marker().Object + "/"}, "limit": {strconv.Itoa(l.MaxPage)}}
	for {
		rows, err := l.page(ctx, u.Path(""), q, swift.ListingFilter{From: first, To: last})
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if owner, number, _ := Parse(u.Path(row.Name)); owner == u && first <= number && number <= last {
				parts = append(parts, Part{row, number})
			}
		}
		if len(rows) < l.MaxPage {
			return parts, nil
		}
		q.Set("marker", rows[len(rows)-1].Name)
	}
}

// UploadQuery holds the parameters of ListMultipartUploads.
type UploadQuery struct {
	Prefix, Delimiter string
	// KeyMarker and IDMarker name the upload after which the listing begins. Without IDMarker it begins after the key.
	KeyMarker, IDMarker string
	Limit               int
	// Deleted is the timestamp of the last deletion of a bucket with this name, whose uploads are omitted.
	Deleted swift.Timestamp
}

// Entry is an open upload with the row of its marker or, if ID is empty, a common prefix.
type Entry struct {
	Key, ID string
	Row     Row
}

// entryOf returns the entry under which an upload is listed. ok is false if the query excludes it.
func (q *UploadQuery) entryOf(key, id string) (e Entry, ok bool) {
	if group := q.groupOf(key); group != "" {
		return Entry{Key: group}, group > q.KeyMarker
	}
	after := key > q.KeyMarker || key == q.KeyMarker && q.IDMarker != "" && id > q.IDMarker
	return Entry{Key: key, ID: id}, after && strings.HasPrefix(key, q.Prefix)
}

// groupOf returns the common prefix that a key is rolled up into, or "".
func (q *UploadQuery) groupOf(key string) string {
	rest, ok := strings.CutPrefix(key, q.Prefix)
	if i := strings.Index(rest, q.Delimiter); ok && i >= 0 && q.Delimiter != "" {
		return key[:len(q.Prefix)+i+len(q.Delimiter)]
	}
	return ""
}

// Uploads returns the first q.Limit entries of the parts containers, sorted by key and then by ID.
//
// A container has another order, because markers are named "key/id". S3 lists the key "a" before "a.txt", but "a/<id>" is
// stored after "a.txt/<id>", and among the markers of "a/b". However, a key can be stored after a greater one only if it
// is a prefix of that key, and therefore of every name between them. So wherever the scan stops or skips names, it finds
// the keys that it would miss by looking up the prefixes of its last name.
func (l Lister) Uploads(ctx context.Context, containers []swift.Path, q UploadQuery) ([]Entry, error) {
	var entries []Entry
	for _, container := range containers {
		s := uploadScan{Lister: l, UploadQuery: q, container: container, found: map[[2]string]bool{}, probed: map[string]bool{}}
		if err := s.run(ctx); err != nil {
			return nil, err
		}
		entries = append(entries, s.entries...)
	}
	compare := func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.ID, b.ID)) }
	slices.SortFunc(entries, compare)
	entries = slices.CompactFunc(entries, func(a, b Entry) bool { return compare(a, b) == 0 })
	return entries[:min(len(entries), q.Limit)], nil
}

// uploadScan collects entries of one container, among them the first Limit.
type uploadScan struct {
	Lister
	UploadQuery
	container swift.Path
	entries   []Entry
	found     map[[2]string]bool // key and ID of each entry
	probed    map[string]bool    // keys
}

// shortPage is the size of the page after a common prefix, since the next one may follow at once.
const shortPage = 32

// run lists the container from KeyMarker on, in growing pages, until it has Limit entries or reaches the end. It skips
// the remaining names under a common prefix that needs no further entry. Before it stops early or skips names, it calls
// probePrefixes; see Lister.Uploads.
func (s *uploadScan) run(ctx context.Context) error {
	if s.IDMarker != "" { // the scan would read the key's earlier uploads again for each page
		if err := s.probe(ctx, s.KeyMarker); err != nil || len(s.entries) >= s.Limit {
			return err
		}
	}
	for marker, limit := s.KeyMarker, max(s.Limit, shortPage); ; limit *= 2 {
		limit = min(limit, s.MaxPage)
		rows, err := s.read(ctx, url.Values{"prefix": {s.Prefix}}, marker, limit)
		if err != nil || len(rows) < limit {
			return err
		}
		marker = rows[len(rows)-1].Name
		if len(s.entries) >= s.Limit {
			return s.probePrefixes(ctx, marker)
		}
		if group := s.groupOf(marker); group != "" && !s.needs(group) {
			if err := s.probePrefixes(ctx, group); err != nil {
				return err
			}
			marker, limit = max(marker, group+string(utf8.MaxRune)), shortPage/2
		}
	}
}

// needs reports whether an upload to key could add an entry to the result. It cannot if the query excludes the key, or if
// the key is rolled up into a common prefix that was found already.
func (s *uploadScan) needs(key string) bool {
	e, ok := s.entryOf(key, "\xff") // after every ID
	return ok && !s.found[[2]string{e.Key, e.ID}]
}

// read lists a page and collects its entries.
func (s *uploadScan) read(ctx context.Context, q url.Values, marker string, limit int) ([]Row, error) {
	q.Set("marker", marker)
	q.Set("limit", strconv.Itoa(limit))
	rows, err := s.page(ctx, s.container, q, swift.ListingFilter{Unnumbered: true})
	for _, row := range rows {
		if row.Generation().EndedBy(s.Deleted) {
			continue
		}
		key, id, isMarker := SplitMarker(row.Name)
		if e, ok := s.entryOf(key, id); isMarker && ok && !s.found[[2]string{e.Key, e.ID}] {
			e.Row, s.found[[2]string{e.Key, e.ID}] = row, true
			s.entries = append(s.entries, e)
		}
	}
	return rows, err
}

// probePrefixes collects the uploads to the keys that are prefixes of name, and whose markers may be stored after name.
// That is possible if the next byte of name is a slash or sorts before it, as for the key "a" and the name "a.txt/<id>".
func (s *uploadScan) probePrefixes(ctx context.Context, name string) error {
	for i := 1; i < len(name); i++ {
		if name[i] <= '/' {
			if err := s.probe(ctx, name[:i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// probe collects the first Limit uploads to one key.
func (s *uploadScan) probe(ctx context.Context, key string) error {
	if s.probed[key] || !s.needs(key) {
		return nil
	}
	s.probed[key] = true
	q, marker := url.Values{"path": {key}}, ""
	if strings.HasSuffix(key, "/") { // a path loses its final slashes
		q = url.Values{"prefix": {key + "/"}, "delimiter": {"/"}}
	}
	if key == s.KeyMarker {
		marker = key + "/" + s.IDMarker
	}
	for n, limit := 0, s.Limit; n < s.Limit; limit *= 2 {
		limit = min(limit, s.MaxPage)
		rows, err := s.read(ctx, q, marker, limit)
		if err != nil || len(rows) < limit {
			return err
		}
		for _, row := range rows {
			if _, _, ok := SplitMarker(row.Name); ok && !row.Generation().EndedBy(s.Deleted) {
				n++
			}
			marker = row.Name + row.Subdir
		}
	}
	return nil
}

// SplitMarker splits the name of an upload's marker. ok is false for parts, whose names end in a number.
func SplitMarker(name string) (key, id string, ok bool) {
	if key, id, _ = strings.CutLast(name, "/"); strings.Trim(id, "0123456789") == "" {
		return "", "", false
	}
	return key, id, true
}
