package s3api

import (
	"net/http"
	"testing"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

func TestDateRounding(t *testing.T) {
	for _, tt := range []struct {
		down  bool
		after time.Duration
		want  string
	}{
		{false, 0, "2017-07-14T02:40:00.000Z"},
		{false, time.Millisecond, "2017-07-14T02:40:01.000Z"},
		{true, 0, "2017-07-14T02:39:59.000Z"},
		{true, 999 * time.Millisecond, "2017-07-14T02:40:00.000Z"},
	} {
		d, stamp := dateRounding{tt.down}, swift.TimestampOf(time.Unix(1_500_000_000, 0).Add(tt.after))
		stored := web.FormatDate(time.Unix(stamp.CeilSeconds(), 0))
		h := http.Header{"Last-Modified": {stored}}
		d.toClient(h)
		shown, _ := web.ParseDate(h.Get("Last-Modified"))
		if listed := d.xmlTime(stamp.ISO()); listed != tt.want || shown.UTC().Format(xmlTimeLayout) != tt.want {
			t.Errorf("%+v: listed as %s, Last-Modified is %s", tt, listed, shown)
		}
		for _, name := range []string{"If-Modified-Since", "If-Unmodified-Since", "If-Range"} {
			condition := http.Header{name: h["Last-Modified"]}
			if d.toSwift(condition); condition.Get(name) != stored {
				t.Errorf("%+v: Swift gets %v, want %s", tt, condition, stored)
			}
		}
	}
}
