// Package objectlock holds the rules of S3 Object Lock: when a version may be deleted or replaced, and how
// its lock may change. It does no I/O. The proxy app applies the rules to every object PUT, POST and DELETE,
// whichever API or daemon sent it; the daemons that bypass the proxy apply them too.
//
// A version's retention and legal hold are transient sysmeta of the version itself. Retention has one of two
// modes: GOVERNANCE, which an authorized client can bypass, and COMPLIANCE, which no client can. A legal hold
// is independent of retention and lasts until it is removed.
//
// # Deleting
//
// A tombstone wins over any metadata, however new, so a DELETE cannot be ordered against a new lock by
// timestamps. The proxy therefore first puts a deletion mark in the version's metadata, by the same
// compare-and-swap that changes locks (package metaupdate). A locked version cannot be marked, a marked
// version cannot be locked, and the tombstone is written only after the mark is committed.
//
// # Limits
//
//   - Locks and version deletions return 503 until a majority of primaries has the version. A
//     conditional upload that fails before then also returns 503, and its version may remain as a
//     noncurrent one.
//   - After a deletion, or an overwrite of a null version, fails partway, new and repeated locks on
//     that version return 409 until the request is retried, or until 5 minutes have passed and all
//     primaries respond.
//   - A proxy whose cached bucket settings predate Object Lock does not check the lock of a null
//     version. Until such caches expire, the object servers refuse (403) the writes to a newly
//     locked version that were not checked against that lock, such as an upload that began before
//     it. Python Swift's object servers do not, nor does one that missed the lock. If the locked
//     null version is noncurrent, such a proxy can write another null version. The locked one then
//     remains under its timestamp ID, and is null again if the other is deleted. Removing its
//     retention completes its replacement, unless it has had a legal hold.
//   - The default retention of a multipart object is the bucket's at the completion, and counts
//     from then. A retry that repeats the write of a failed completion keeps that completion's
//     retention. If the bucket has no default at the completion, the object gets that of the
//     upload's creation. An upload that began before the bucket had Object Lock gets none.
package objectlock

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Metadata of a version.
const (
	// MetadataPrefix is the prefix of all metadata that the S3 API can change without rewriting the object.
	MetadataPrefix  = "X-Object-Transient-Sysmeta-S3api-"
	TagsPrefix      = MetadataPrefix + "Tagging" // long tags take several headers
	RetentionHeader = MetadataPrefix + "Retention"
	HoldHeader      = MetadataPrefix + "Legal-Hold" // "ON", "OFF" or absent
	// MarkHeader is the deletion mark: the Unix time at which a proxy decided to delete the version.
	MarkHeader = MetadataPrefix + "Deleting"
)

// Reasons for refusing a write.
var (
	ErrLocked   = errors.New("the object is protected by object lock")
	ErrDeleting = errors.New("the object is being deleted")
	ErrExpiring = errors.New("an object cannot have both a lock and an expiration time")
)

// Retention modes.
const (
	Governance = "GOVERNANCE"
	Compliance = "COMPLIANCE"
)

// Retention protects a version until a date. The zero value means no retention.
type Retention struct {
	Mode  string
	Until time.Time
}

const (
	dateLayout = "2006-01-02T15:04:05Z"
	// lastSecond is 9999-12-31T23:59:59Z, the latest date that RFC 3339 can express.
	lastSecond = 253402300799
)

// NewRetention rounds the date up to a full second, but not beyond the year 9999.
func NewRetention(mode string, until time.Time) Retention {
	seconds := until.Add(time.Second - time.Nanosecond).Unix()
	return Retention{mode, time.Unix(min(seconds, lastSecond), 0).UTC()}
}

// ParseRetention decodes the value of RetentionHeader. A date that does not parse, such as one in the year
// 10000, is the latest possible date.
func ParseRetention(text string) Retention {
	mode, date, _ := strings.Cut(text, " ")
	if mode == "" {
		return Retention{}
	}
	until, err := time.Parse(dateLayout, date)
	if err != nil {
		until = time.Unix(lastSecond, 0)
	}
	return NewRetention(mode, until)
}

// Date returns the retain-until date as S3 formats it.
func (r Retention) Date() string { return r.Until.Format(dateLayout) }

// Encode returns the value of RetentionHeader.
func (r Retention) Encode() string {
	if r.Mode == "" {
		return ""
	}
	return r.Mode + " " + r.Date()
}

func (r Retention) active(now time.Time) bool { return r.Mode != "" && r.Until.After(now) }

// allows reports whether next may replace r. An active retention can only be extended, unless it is in
// governance mode and bypassed.
func (r Retention) allows(next Retention, bypass bool, now time.Time) bool {
	return !r.active(now) || next.Mode == r.Mode && !next.Until.Before(r.Until) || bypass && r.Mode == Governance
}

// Lock is the protection of one version.
type Lock struct {
	Retention Retention
	Hold      bool
}

// Of returns the lock in an object's metadata.
func Of(metadata http.Header) Lock {
	return Lock{ParseRetention(metadata.Get(RetentionHeader)), metadata.Get(HoldHeader) == "ON"}
}

// Protects reports whether the version must not be deleted or replaced now.
func (l Lock) Protects(bypass bool, now time.Time) bool {
	return l.Hold || !l.Retention.allows(Retention{}, bypass, now)
}

// AddTo returns metadata that protects a version at least as well as l does, or nil if the given one does.
func (l Lock) AddTo(metadata http.Header, now time.Time) http.Header {
	have, next := Of(metadata), metadata.Clone()
	if l.Hold {
		next.Set(HoldHeader, "ON")
	}
	want := l.Retention
	if want.active(now) && have.Retention.active(now) {
		if have.Retention.Until.After(want.Until) {
			want.Until = have.Retention.Until
		}
		if have.Retention.Mode != Governance {
			want.Mode = have.Retention.Mode
		}
	}
	if want.active(now) {
		next.Set(RetentionHeader, want.Encode())
	}
	if Of(next) == have {
		return nil
	}
	return next
}

// CheckChange returns an error if a version's metadata must not change from old to next.
func CheckChange(old, next http.Header, bypass bool, now time.Time) error {
	before, after := Of(old), Of(next)
	if !before.Retention.allows(after.Retention, bypass, now) {
		return ErrLocked
	}
	if !after.Protects(false, now) {
		return nil
	}
	switch {
	case next.Get(MarkHeader) != "" && before != after:
		return ErrDeleting
	case next.Get("X-Delete-At") != "" && (before != after || old.Get("X-Delete-At") == ""):
		return ErrExpiring
	}
	return nil
}

const (
	// markReuse is how long an existing mark entitles a proxy to write a tombstone.
	markReuse = time.Minute
	// markLifetime is when a mark counts as abandoned. The margin over markReuse covers the timeouts of a
	// DELETE and the skew between the proxies' clocks.
	markLifetime = 5 * time.Minute
)

// Marked returns the metadata with a deletion mark, or nil if it has a recent one already.
func Marked(metadata http.Header, now time.Time) http.Header {
	if age, marked := markAge(metadata, now); marked && age < markReuse {
		return nil
	}
	next := metadata.Clone()
	next.Set(MarkHeader, strconv.FormatInt(now.Unix(), 10))
	return next
}

// MarkAbandoned reports whether the metadata has a deletion mark on which no proxy will act any more.
func MarkAbandoned(metadata http.Header, now time.Time) bool {
	age, marked := markAge(metadata, now)
	return marked && age >= markLifetime
}

func markAge(metadata http.Header, now time.Time) (age time.Duration, marked bool) {
	seconds, err := strconv.ParseInt(metadata.Get(MarkHeader), 10, 64)
	return now.Sub(time.Unix(seconds, 0)), err == nil
}
