package label

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func day(n float64) time.Time {
	return time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n * 24 * float64(time.Hour)))
}

// days returns the periods between pairs of days.
func days(bounds ...float64) (p Periods) {
	for i := 0; i < len(bounds); i += 2 {
		p = append(p, Period{day(bounds[i]), day(bounds[i+1])})
	}
	return p
}

func TestMissed(t *testing.T) {
	up := func(served, deleted Periods) History { return History{served, served, deleted} }
	left := up(days(0, 10), nil)
	for name, tt := range map[string]struct {
		own, theirs   History
		now, theirNow float64
		stale         bool
	}{
		"away for too long":                 {left, up(days(0, 18), days(0, 18)), 18, 18, true},
		"away for barely too long":          {left, up(days(0, 17.01), days(10.001, 10.001)), 17.01, 17.01, true},
		"back in time":                      {left, up(days(0, 16.9), days(0, 16.9)), 16.9, 16.9, false},
		"nothing was deleted":               {left, up(days(0, 40), days(0, 10)), 40, 40, false},
		"the tombstones still exist":        {left, up(days(0, 40), days(35, 40)), 40, 40, false},
		"all were down":                     {left, up(days(0, 10.1, 40, 40), days(0, 10.1)), 40, 40, false},
		"all were down, and it starts late": {left, up(days(0, 10, 40, 45), days(0, 10, 40, 45)), 45, 45, false},
		"it starts too late":                {left, up(days(0, 10, 40, 48), days(0, 10, 40, 48)), 48, 48, true},
		"the others stopped days later":     {left, up(days(0, 13, 40, 40), days(0, 13)), 40, 40, true},
		"its clock is ahead":                {left, up(days(0, 12), days(0, 12)), 400, 12, false},
		"their clock is ahead":              {left, up(days(0, 12, 400, 400), days(0, 12)), 12, 400, false},
		"its clock is behind":               {left, up(days(0, 12), days(0, 12)), -400, 12, false},
		"its clock was behind":              {up(days(-400, -400, 0, 10), nil), up(days(-500, 12), days(-500, 12)), 12, 12, false},
		"its clock was ahead":               {up(days(0, 10, 400, 400), nil), up(days(0, 18), days(0, 18)), 18, 18, true},
		"running, but cut off":              {History{Served: days(0, 18), Joined: days(0, 10)}, up(days(0, 18), days(0, 18)), 18, 18, true},
		"both cut off":                      {History{Served: days(0, 18), Joined: days(0, 10)}, History{days(0, 18), days(0, 10), days(0, 18)}, 18, 18, false},
		"down beside the only survivor":     {left, History{days(0, 18), days(0, 10), days(0, 18)}, 18, 18, true},
		"no history":                        {History{}, up(days(0, 18), days(0, 18)), 18, 18, false},
	} {
		w := testimony{Now: day(tt.theirNow), ReclaimAge: 7 * 86400, Devices: []History{tt.theirs}}
		require.Equal(t, tt.stale, w.missed(tt.own, day(tt.now)) != nil, name)
	}
}

func TestPeriodsWith(t *testing.T) {
	const tolerance = 24 * time.Hour
	require.Equal(t, days(0, 2), days(0, 1).with(day(2), tolerance))
	require.Equal(t, days(0, 1, 3, 3), days(0, 1).with(day(3), tolerance))
	require.Equal(t, days(0, 4), days(0, 1, 3, 4).with(day(2), tolerance))
	require.Equal(t, days(-5, -5, 0, 4), days(0, 4).with(day(-5), tolerance).with(day(2), tolerance))
	var p Periods
	for i := range 100 {
		p = p.with(day(float64(2*i)), tolerance)
	}
	require.Len(t, p, maxPeriods)
	require.Equal(t, day(0), p[0].From)
	require.Equal(t, day(198), p.Last(day(500)))
}
