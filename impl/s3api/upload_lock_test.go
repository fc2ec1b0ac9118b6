package s3api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

// Replicas that store one timestamp must store one retention.
func TestRepeatedCompletionKeepsItsRetention(t *testing.T) {
	config := func(days string) string {
		if days != "" {
			days = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>" + days + "</Days></DefaultRetention></Rule>"
		}
		return "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" + days + "</ObjectLockConfiguration>"
	}
	for _, days := range [][2]string{{"1", "2"}, {"", "1"}, {"1", ""}} {
		t.Run(days[0]+" to "+days[1], func(t *testing.T) {
			w := lockedBucket(t)
			list, id := w.uploadParts("/bucket/key", nil, "part")
			var writes [][2]string
			w.Fail = func(r *web.Request) int {
				if r.Method != "PUT" || r.Header.Get(largeObject) == "" || !strings.Contains(r.Path, "\x00") {
					return 0
				}
				writes = append(writes, [2]string{r.Path, r.Header.Get(retentionMeta)})
				return 503
			}
			for _, n := range days {
				w.ok("PUT", "/bucket?object-lock", config(n))
				w.clock.Advance(time.Second)
				w.fails("ServiceUnavailable", "POST", "/bucket/key?uploadId="+id, list)
			}
			require.Len(t, writes, 2)
			require.Equal(t, writes[0], writes[1])
			require.Equal(t, days[0] == "", writes[0][1] == "")
		})
	}
}
