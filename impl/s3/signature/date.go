package signature

import (
	"net/http"
	"net/mail"
	"strconv"
	"time"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// Date layouts specific to each signature version.
const (
	layoutV2 = "2006-01-02T15:04:05"
	layoutV4 = "20060102T150405Z"
)

func badDate() *s3err.Error {
	return s3err.AccessDenied.WithReason("invalid_date").WithMessage("AWS authentication requires a valid Date or x-amz-date header")
}

// signedAt returns the signing time from the headers. X-Amz-Date is in layout or HTTP format. It takes precedence over
// Date, which some clients cannot set. Spellings with underscores are ignored, so that nobody can make an old request
// look recent by adding an unsigned "x_amz_date".
func (r *request) signedAt(layout string) (time.Time, *s3err.Error) {
	name := "x-amz-date"
	if _, ok := r.lookUp(name); !ok {
		name, layout = "date", layoutV2
	}
	t, ok := parseDate(r.value(name), layout)
	if !ok {
		return time.Time{}, badDate()
	}
	return t, nil
}

// signedAtWithinSkew is like signedAt, but requires the time to be close to the server's.
func (r *request) signedAtWithinSkew(layout string) (time.Time, *s3err.Error) {
	t, f := r.signedAt(layout)
	if f != nil {
		return t, f
	}
	return t, r.checkSkew(t, layout)
}

// checkSkew returns RequestTimeTooSkewed if t differs from the server's time by more than r.Skew. layout formats t in
// the error.
func (r *request) checkSkew(t time.Time, layout string) *s3err.Error {
	if seconds := t.Unix() - r.now.Unix(); max(seconds, -seconds) > int64(r.Skew/time.Second) {
		return s3err.RequestTimeTooSkewed.New("RequestTime", t.UTC().Format(layout), "ServerTime", errorTime(r.now),
			"MaxAllowedSkewMilliseconds", strconv.FormatInt(r.Skew.Milliseconds(), 10))
	}
	return nil
}

// expired returns the error for a presigned URL that has expired at the given time.
func (r *request) expired(at time.Time) *s3err.Error {
	return s3err.AccessDenied.WithReason("expired").WithMessage("Request has expired").With("Expires", errorTime(at), "ServerTime", errorTime(r.now))
}

// errorTime formats a time for an error document.
func errorTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// parseDate parses a date in layout, HTTP format or mail format, which has zones. It rejects
// dates before 1970.
func parseDate(text, layout string) (time.Time, bool) {
	t, err := time.Parse(layout, text)
	if err != nil {
		t, err = http.ParseTime(text)
	}
	if err != nil {
		t, err = mail.ParseDate(text)
	}
	ok := err == nil
	if !ok {
		t, ok = web.ParseDate(text)
	}
	return t.UTC(), ok && t.Unix() >= 0
}
