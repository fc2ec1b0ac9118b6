package broker

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
	"apus/impl/swift"
)

// ListOptions selects the names to list, in byte order.
type ListOptions struct {
	Limit             int
	Marker, EndMarker string // both exclusive; swapped by Reverse
	Prefix, Delimiter string
	// Path, if not nil, lists one pseudo-directory. It determines the prefix and delimiter.
	// Neither the directory itself nor deeper names are listed.
	Path          *string
	Reverse       bool
	AllowReserved bool                // show names that start with a NUL
	Filter        swift.ListingFilter // of a container's objects
}

// lister walks an index of names. With a delimiter it seeks past each group of names after
// reading the first, so the cost is proportional to the entries returned.
type lister struct {
	sql    string // SELECT … FROM … with the name in column 0
	filter string // condition on other columns
	args   []any  // of filter
	// row adds the entry at s. group adds a subdir, whose first name is first. The names are
	// valid only until the functions return. If group is nil, the first row stands for the subdir.
	row   func(name []byte, s *sqlite3.Stmt) error
	group func(name, first []byte) error
}

// reservedEnd is the first name that is not reserved.
const reservedEnd = "\x01"

// cursor is the range of names that remain to be listed.
type cursor struct {
	low       string
	inclusive bool // of low
	high      string
}

func (l *lister) list(t *Tx, o ListOptions) error {
	c := cursor{low: o.Marker, high: o.EndMarker}
	if o.Reverse {
		c.low, c.high = c.high, c.low
	}
	return l.listFrom(t, o, c)
}

// listFrom is like list, with c in place of the markers.
func (l *lister) listFrom(t *Tx, o ListOptions, c cursor) error {
	if o.Path != nil {
		o.Prefix, o.Delimiter = *o.Path, "/"
		if o.Prefix != "" {
			o.Prefix = strings.TrimRight(o.Prefix, "/") + "/"
		}
	}
	if assert.Thorough() {
		return l.checkedWalk(t, o, c)
	}
	return l.walk(t, o, c)
}

// walk lists the names in c, once o has the prefix and delimiter of its path.
func (l *lister) walk(t *Tx, o ListOptions, c cursor) error {
	first, last := c.low, []byte(nil)
	for count := 0; count < o.Limit; {
		rows, grouped := 0, false
		sql, args := l.statement(o, c, o.Limit-count)
		err := t.query(sql, args, func(s *sqlite3.Stmt) (bool, error) {
			rows++
			last = append(last[:0], s.ColumnRawText(0)...)
			group := o.groupOf(last)
			switch {
			case o.Path != nil && string(last) == o.Prefix:
				return true, nil
			case group == nil || o.Path != nil && len(group) == len(last):
				count++
				return true, l.row(last, s)
			}
			grouped = true
			c.skipGroup(string(group), o.Reverse)
			if o.Path == nil && l.group == nil {
				count++
				return false, l.row(last, s)
			}
			if o.Path == nil && string(group) != first {
				count++
				return false, l.group(group, last)
			}
			return false, nil
		})
		if err != nil {
			return err
		}
		if rows == 0 || o.Delimiter == "" {
			return nil
		}
		if !grouped {
			c.advancePast(string(last), o.Reverse)
		} else if o.Path != nil {
			if more, err := t.skipNested(o, &c); err != nil || !more {
				return err
			}
		}
	}
	return nil
}

// skipNested advances c to the next name directly under o.Path. Subdirectories are not listed,
// and there may be hundreds of thousands in a row, so SQLite skips them in one statement.
func (t *Tx) skipNested(o ListOptions, c *cursor) (more bool, err error) {
	next, from := "(SELECT name FROM object WHERE deleted = 0 AND name >= %s AND name < ?2 ORDER BY name LIMIT 1)", "?1"
	if o.Reverse {
		next, from = "(SELECT name FROM object WHERE deleted = 0 AND name >= ?1 AND name < %s ORDER BY name DESC LIMIT 1)", "?2"
	}
	within := o.clip(*c)
	if within.high == "" {
		within.high = "\xff" // sorts after every valid name
	}
	if !within.inclusive && within.low != "" {
		within.low += "\x00"
	}
	var name string
	more, err = t.row(`WITH RECURSIVE walk(at) AS (SELECT `+fmt.Sprintf(next, from)+`
		UNION ALL SELECT `+fmt.Sprintf(next, "beyond(at, ?3, ?4)")+` FROM walk WHERE beyond(at, ?3, ?4) IS NOT NULL)
		SELECT at FROM walk WHERE at IS NOT NULL AND beyond(at, ?3, ?4) IS NULL LIMIT 1`,
		[]any{within.low, within.high, len(o.Prefix), o.Reverse}, func(s *sqlite3.Stmt) { name = s.ColumnText(0) })
	if o.Reverse {
		c.high = name + "\x00"
	} else {
		c.low, c.inclusive = name, true
	}
	return more, err
}

// subdirBound implements the SQL function beyond(name, prefix length, reverse). It returns the
// bound at which the name's subdirectory ends in that direction, or NULL if the name is not in
// a subdirectory.
func subdirBound(ctx sqlite3.Context, arg ...sqlite3.Value) {
	if arg[0].Type() == sqlite3.NULL {
		return
	}
	name, prefixLen := arg[0].RawText(), arg[1].Int()
	end := bytes.IndexByte(name[prefixLen:], '/')
	if end < 0 || prefixLen+end+1 == len(name) {
		return
	}
	group := string(name[:prefixLen+end+1])
	if !arg[2].Bool() {
		group = successor(group)
	}
	ctx.ResultText(group)
}

// groupOf returns name up to and including the first delimiter after the prefix, or nil if
// there is none.
func (o *ListOptions) groupOf(name []byte) []byte {
	if o.Delimiter == "" {
		return nil
	}
	end := bytes.Index(name[len(o.Prefix):], []byte(o.Delimiter))
	if end < 0 {
		return nil
	}
	return name[:len(o.Prefix)+end+len(o.Delimiter)]
}

// advancePast moves the cursor past name.
func (c *cursor) advancePast(name string, reverse bool) {
	if reverse {
		c.high = name
		return
	}
	c.low, c.inclusive = name, false
}

// skipGroup moves the cursor past every name that starts with group.
func (c *cursor) skipGroup(group string, reverse bool) {
	if reverse {
		c.high = group
		return
	}
	c.low, c.inclusive = successor(group), true
}

// successor returns the smallest string that sorts after all strings with the prefix s. The
// last byte is never 0xff in UTF-8.
func successor(s string) string {
	return s[:len(s)-1] + string([]byte{s[len(s)-1] + 1})
}

// clip narrows c to the names that have the prefix and may be listed.
func (o *ListOptions) clip(c cursor) cursor {
	if o.Prefix != "" {
		if end := successor(o.Prefix); c.high == "" || c.high > end {
			c.high = end
		}
		if c.low < o.Prefix {
			c.low, c.inclusive = o.Prefix, true
		}
	}
	if !o.AllowReserved && c.low < reservedEnd {
		c.low, c.inclusive = reservedEnd, true
	}
	return c
}

// statement builds the query, with at most one bound on each side so that SQLite seeks by the
// right one.
func (l *lister) statement(o ListOptions, c cursor, limit int) (string, []any) {
	c = o.clip(c)
	var sql strings.Builder
	sql.WriteString(l.sql)
	sql.WriteString(" WHERE ")
	var args []any
	bound := func(op, value string) {
		sql.WriteString("name " + op + " ? AND ")
		args = append(args, value)
	}
	if c.high != "" {
		bound("<", c.high)
	}
	switch {
	case c.inclusive:
		bound(">=", c.low)
	case c.low != "":
		bound(">", c.low)
	}
	sql.WriteString(l.filter)
	sql.WriteString(" ORDER BY name")
	if o.Reverse {
		sql.WriteString(" DESC")
	}
	sql.WriteString(" LIMIT ?")
	return sql.String(), append(append(args, l.args...), limit)
}
