package s3api

import (
	"net/http"
	"time"

	"apus/impl/web"
)

const (
	listingTimeLayout = "2006-01-02T15:04:05.999999"
	xmlTimeLayout     = "2006-01-02T15:04:05.000Z"
)

// dateRounding converts modification times between Swift and S3 clients.
//
// Swift rounds Last-Modified up, so a new object is dated in the future. To round down, the
// filter subtracts a second from Swift's dates and adds one to those in the client's conditions.
// Storage nodes can then evaluate the conditions without knowing of the option.
type dateRounding struct{ down bool }

// offset returns how far Swift's dates are ahead of the client's.
func (d dateRounding) offset() time.Duration {
	if d.down {
		return time.Second
	}
	return 0
}

// toClient converts Swift's Last-Modified in h.
func (d dateRounding) toClient(h http.Header) { shiftDates(h, -d.offset(), "Last-Modified") }

// toSwift converts the dates of the client's read conditions in h.
func (d dateRounding) toSwift(h http.Header) {
	shiftDates(h, d.offset(), "If-Modified-Since", "If-Unmodified-Since", "If-Range")
}

// xmlTime converts the time of a listing row to the format of S3's documents. It rounds to whole seconds, so that the
// result equals the object's Last-Modified.
func (d dateRounding) xmlTime(iso string) string {
	t, err := time.Parse(listingTimeLayout, iso)
	if err != nil {
		return iso
	}
	roundedUp := t.Add(time.Second - time.Nanosecond).Truncate(time.Second)
	return roundedUp.Add(-d.offset()).Format(xmlTimeLayout)
}

func shiftDates(h http.Header, by time.Duration, names ...string) {
	if by == 0 {
		return
	}
	for _, name := range names {
		if t, ok := web.ParseDate(h.Get(name)); ok {
			h.Set(name, web.FormatDate(t.Add(by)))
		}
	}
}
