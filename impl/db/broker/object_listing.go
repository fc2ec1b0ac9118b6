package broker

import (
	"github.com/ncruces/go-sqlite3"

	"apus/impl/swift"
)

// ObjectEntry is one entry of a container listing. If Subdir is set, only Name is valid.
type ObjectEntry struct {
	Name              string
	Subdir            bool
	LastModified      swift.Timestamp
	Size              int64
	ContentType, ETag string
}

// ObjectRow is an ObjectEntry that borrows its byte slices. They are valid only until the
// callback that receives it returns.
type ObjectRow struct {
	Name              []byte
	Subdir            bool
	LastModified      swift.Timestamp
	Size              int64
	ContentType, ETag []byte
	First             []byte // of a Subdir: the first object in it
	text              []byte // holds ContentType and ETag
	// LastModified is the timestamp of the metadata.
	DataTimestamp, ContentTypeTimestamp swift.Timestamp
}

// List lists the objects of a policy.
func (x *ContainerTx) List(policy int, o ListOptions) ([]ObjectEntry, error) {
	var out []ObjectEntry
	err := x.each(policy, o, func(r *ObjectRow) error {
		out = append(out, ObjectEntry{string(r.Name), r.Subdir, r.LastModified, r.Size, string(r.ContentType), string(r.ETag)})
		return nil
	})
	return out, err
}

// EachServed calls fn for the objects that clients see in a listing. During sharding these are
// the rows of the retiring file, since newer rows belong in shards.
func (x *ContainerTx) EachServed(policy int, o ListOptions, fn func(*ObjectRow) error) error {
	return x.ViewSource(func(source *ContainerTx) error { return source.each(policy, o, fn) })
}

func (x *ContainerTx) each(policy int, o ListOptions, fn func(*ObjectRow) error) error {
	var row ObjectRow
	l := lister{
		sql:    "SELECT name, created_at, size, content_type, etag FROM object",
		filter: "deleted = 0 AND storage_policy_index = ?", args: []any{policy},
		row: func(name []byte, s *sqlite3.Stmt) error {
			if err := row.read(name, s); err != nil {
				return err
			}
			return fn(&row)
		},
		group: func(name, first []byte) error { return fn(&ObjectRow{Name: name, Subdir: true, First: first}) },
	}
	l.narrow(o)
	return l.list(x.t, o)
}

// narrow adds the conditions of o.Filter.
func (l *lister) narrow(o ListOptions) {
	if f := o.Filter; f.To != 0 {
		l.filter += " AND CAST(substr(CAST(name AS BLOB), ?) AS INTEGER) BETWEEN ? AND ?"
		l.args = append(l.args, len(o.Prefix)+1, f.From, f.To)
	}
	if o.Filter.Unnumbered {
		l.filter += " AND rtrim(name, '0123456789') NOT GLOB '*/'"
	}
	if p := o.Filter.Parameter; p != "" {
		l.filter += " AND (instr(content_type, ?) OR size = 0 AND instr(etag, ';'))"
		l.args = append(l.args, p)
	}
}

// read fills r from s. It copies each text column before the next call on s, which may
// invalidate SQLite's buffer.
func (r *ObjectRow) read(name []byte, s *sqlite3.Stmt) (err error) {
	at := s.ColumnRawText(1)
	var ok bool
	if r.LastModified, ok = swift.ParseInternal(at); ok {
		r.DataTimestamp, r.ContentTypeTimestamp = r.LastModified, r.LastModified
	} else if r.DataTimestamp, r.ContentTypeTimestamp, r.LastModified, err = decodeTimes(string(at)); err != nil {
		return err
	}
	r.Name, r.Size = name, s.ColumnInt64(2)
	r.text = append(r.text[:0], s.ColumnRawText(3)...)
	split := len(r.text)
	r.text = append(r.text, s.ColumnRawText(4)...)
	r.ContentType, r.ETag = r.text[:split], r.text[split:]
	return nil
}
