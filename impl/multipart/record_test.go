package multipart

import "testing"

func TestConfirmByDeletedMarker(t *testing.T) {
	for _, c := range []struct{ inDoubt, conditional, strong, acknowledges bool }{
		{false, false, false, true},
		{false, false, true, false},
		{true, false, false, true},
		{true, true, false, false},
		{true, false, true, false},
	} {
		r := (&Record{State: Open, InDoubt: c.inDoubt, Conditional: c.conditional, Strong: c.strong}).With(Completed)
		if r.ConfirmByDeletedMarker(); r.Acknowledges("") != c.acknowledges {
			t.Errorf("%+v: the record is %+v", c, r)
		}
	}
}
