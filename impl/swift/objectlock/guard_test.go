package objectlock

import (
	"net/http"
	"testing"
	"time"
)

func TestGuards(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	guardAt := func(d time.Duration) string {
		next := http.Header{HoldHeader: {"ON"}}
		UpdateGuard(nil, http.Header{}, next, start.Add(d), time.Minute)
		return next.Get(GuardHeader)
	}
	older, guard := guardAt(0), guardAt(time.Millisecond)
	for _, c := range []struct {
		name    string
		check   func(http.Header)
		elapsed time.Duration
		refuses bool
	}{
		{"unchecked", func(http.Header) {}, time.Second, true},
		{"unchecked, after the guard has ended", func(http.Header) {}, 61 * time.Second, false},
		{"checked against no lock", func(h http.Header) { SetCheckedAgainst(h, nil) }, time.Second, true},
		{"checked against a lock of the same second", func(h http.Header) { SetCheckedAgainst(h, []string{older, "x"}) }, time.Second, true},
		{"checked against this lock", func(h http.Header) { SetCheckedAgainst(h, []string{guard, older}) }, time.Second, false},
		{"harmless", SetChecked, time.Second, false},
	} {
		request := http.Header{}
		if c.check(request); Guards(guard, request, start.Add(c.elapsed)) != c.refuses {
			t.Errorf("%s: refused = %t", c.name, !c.refuses)
		}
	}
}
