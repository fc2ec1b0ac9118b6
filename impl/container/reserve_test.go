package container

import (
	"context"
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

func TestDeletionNeedsReservationThatHasHeldBackARequest(t *testing.T) {
	for _, c := range []struct {
		delay               time.Duration
		awaited, read, want bool // a row times out during the lease; a majority read follows the delay
	}{
		{merge.Lease / 2, true, false, true}, {2 * merge.Lease, false, false, true},
		{2 * merge.Lease, true, false, false}, {2 * merge.Lease, false, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, target := newReservations(), server.Target{}
			r.reserve(t.Context(), target, "token", true)
			if c.awaited {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := r.beginWrite(ctx, target); err == nil {
					t.Fatal("the reservation has not held back the row")
				}
			}
			time.Sleep(c.delay)
			if c.read {
				leave, _ := r.beginWrite(t.Context(), target)
				leave()
			}
			if got := r.droppedRecently(target); got != c.awaited {
				t.Errorf("%+v: droppedRecently = %t", c, got)
			}
			if got := r.mayDelete(target, "token"); got != c.want {
				t.Errorf("%+v: mayDelete = %t", c, got)
			}
		})
	}
}
