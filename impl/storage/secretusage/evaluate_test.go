package secretusage

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func minute(n int) time.Time { return time.Unix(1e9, 0).Add(time.Duration(n) * time.Minute) }

// step is something that happens to a device's record.
type step func(*Device)

// scanned is a pass from one minute to another. change may alter its outcome.
func scanned(start, end int, change ...func(*Progress)) step {
	return func(d *Device) {
		running(start, change...)(d)
		d.Finish(minute(end))
	}
}

func running(start int, change ...func(*Progress)) step {
	return func(d *Device) {
		d.Begin("scan", "rings", minute(start))
		for _, f := range change {
			f(d.Current)
		}
	}
}

func rewrapped(p *Progress)  { p.Found, p.Action = []string{"old"}, "rewrap" }
func left(p *Progress)       { rewrapped(p); p.Tally.Count("old", Counts{Pending: 1}) }
func failed(p *Progress)     { p.Tally.Fail(errors.New("I/O error")) }
func otherRings(p *Progress) { p.Rings = "other" }
func otherSecret(p *Progress) {
	p.Found = []string{"new"}
	p.Tally.Count("new", Counts{Rows: 1})
}

func device(name string, steps ...step) Device {
	d := Device{Name: name, WantRings: "rings"}
	for _, s := range steps {
		s(&d)
	}
	return d
}

func TestObstacles(t *testing.T) {
	first, second := scanned(10, 20), scanned(25, 30)
	for name, c := range map[string]struct {
		steps []step // of device b; a was scanned at 10 to 12 and 25 to 27
		want  string // the devices with obstacles, and part of the reason
	}{
		"two rounds":              {[]step{first, second}, ""},
		"after a rewrap":          {[]step{scanned(6, 9, rewrapped), first, second}, ""},
		"other secrets remain":    {[]step{scanned(10, 20, otherSecret), scanned(25, 30, otherSecret)}, ""},
		"a third round runs":      {[]step{first, second, running(40)}, ""},
		"never scanned":           {nil, "b: not been scanned"},
		"first scan runs":         {[]step{running(10)}, "b: not been scanned"},
		"unmounted":               {[]step{first, second, func(d *Device) { d.Unusable = "is not mounted" }}, "b: not mounted"},
		"one round":               {[]step{first}, "b: second scan"},
		"not settled":             {[]step{first, scanned(24, 30)}, "b: started after 2001-09-09T02:11:41Z"},
		"rounds overlap":          {[]step{scanned(10, 26), scanned(40, 50)}, "a: second scan"},
		"slow clock":              {[]step{first, second, func(d *Device) { d.Skew = time.Minute }}, "a: second scan"},
		"fast clock":              {[]step{first, second, func(d *Device) { d.Skew = -21 * time.Minute }}, "b: may still have been active"},
		"rewrap is no round":      {[]step{scanned(10, 20, rewrapped), second}, "ab: second scan"},
		"just rewrapped":          {[]step{first, scanned(25, 30, rewrapped)}, "b: still found"},
		"data left":               {[]step{first, second, scanned(40, 50, left)}, "b: rewrap it"},
		"found again, unfinished": {[]step{first, second, running(40, rewrapped)}, "b: unfinished pass has found"},
		"finding is not dropped":  {[]step{first, second, running(40, rewrapped), scanned(41, 42)}, "b: still found"},
		"errors":                  {[]step{first, second, scanned(40, 50, failed)}, "b: 1 errors"},
		"errors, unfinished":      {[]step{first, second, running(40, failed)}, "b: had errors"},
		"errors in first round":   {[]step{scanned(10, 20, failed), second}, "ab: second scan"},
		"before the switch":       {[]step{scanned(1, 2), scanned(4, 20)}, "b: may still have been active"},
		"stale rings":             {[]step{scanned(10, 20, otherRings), scanned(25, 30, otherRings)}, "b: other rings"},
		"rings changed between":   {[]step{scanned(10, 20, otherRings), second}, "ab: second scan"},
		"rings changed during":    {[]step{first, scanned(25, 30, func(p *Progress) { p.Rings = "" })}, "b: other rings"},
	} {
		t.Run(name, func(t *testing.T) {
			q := Question{Secret: "old", Switched: minute(5), Settle: 5 * time.Minute}
			wantWhere, wantReason, _ := strings.Cut(c.want, ": ")
			where := ""
			for _, o := range q.Obstacles([]Device{device("a", scanned(10, 12), scanned(25, 27)), device("b", c.steps...)}) {
				where += o.Where
				require.Contains(t, o.Reason, wantReason)
			}
			require.Equal(t, wantWhere, where)
		})
	}
	require.NotEmpty(t, Question{}.Obstacles(nil))
}

// However many passes follow, one that found the secret is never forgotten, and an early first round is kept.
func TestHistoryIsBounded(t *testing.T) {
	const passes = 200
	for dirty := range passes - 1 {
		d := device("a")
		for i := range passes {
			if i == dirty {
				scanned(i, i, rewrapped)(&d)
			} else {
				scanned(i, i)(&d)
			}
		}
		require.LessOrEqual(t, len(d.History), maxHistory)
		require.True(t, Question{Secret: "old"}.cleanPasses(d)[0].Start.After(minute(dirty)))
		require.Equal(t, minute(0), Question{Secret: "other"}.cleanPasses(d)[0].Start)
	}
}
