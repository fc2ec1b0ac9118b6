package container

import (
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/db/merge"
	"apus/impl/db/server"
)

func TestReservationLastsUntilSlowCreationEnds(t *testing.T) {
	for _, reserved := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r, target := newReservations(), server.Target{}
			if reserved {
				r.reserve(t.Context(), target, "first", false)
			}
			r.claim(target, "first")
			time.Sleep(2 * merge.Lease)
			if r.reserve(t.Context(), target, "second", false) {
				t.Errorf("reserved before the PUT: %t; another request got the reservation during the PUT", reserved)
			}
			if r.release(target, "first"); !r.reserve(t.Context(), target, "second", false) {
				t.Errorf("reserved before the PUT: %t; the reservation has outlasted the PUT", reserved)
			}
		})
	}
}
