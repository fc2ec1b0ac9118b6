package s3api

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowClientsDelayLargeDocumentsForABoundedTime(t *testing.T) {
	for name, c := range map[string]struct {
		lease  time.Duration // lease of the requests that hold the slots
		finish bool
		length int64
		want   time.Duration
	}{
		"a small document":         {receiveLease, false, largeDocument, 0},
		"behind stalled senders":   {receiveLease, false, largeDocument + 1, receiveLease},
		"an unknown length":        {processLease, false, -1, processLease},
		"behind finished requests": {processLease, true, -1, 0},
		"no slot becomes free":     {time.Hour, false, -1, maxSlotWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			slots, begun := make(admission, documentSlots), time.Now()
			for range documentSlots {
				other := slots.ticketFor(-1)
				defer other.close()
				other.hold(t.Context(), receiveLease)
				if other.hold(t.Context(), c.lease); c.finish {
					other.close()
				}
			}
			own := slots.ticketFor(c.length)
			defer own.close()
			if own.hold(t.Context(), receiveLease); time.Since(begun) != c.want {
				t.Errorf("%s: waited %v, want %v", name, time.Since(begun), c.want)
			}
		})
	}
}
