package credentials

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestCheck(t *testing.T) {
	now := time.Unix(1000, 0)
	valid := func(r role) *credential { return &credential{role: r, expires: now.Add(time.Hour)} }
	expired := &credential{role: owner, expires: now.Add(-time.Second)}
	revoked := func(ago time.Duration) *credential {
		return &credential{role: owner, expires: now.Add(time.Hour), revoked: now.Add(-ago)}
	}
	for name, tt := range map[string]struct {
		probe  probe
		took   time.Duration
		outage bool
		want   string
	}{
		"the owner reads":                     {probe: probe{credential: valid(owner), status: 204}},
		"the owner is refused":                {probe: probe{credential: valid(owner), status: 401}, outage: true, want: "refused"},
		"a reader reads":                      {probe: probe{credential: valid(reader), method: http.MethodHead, status: 204}},
		"a reader writes":                     {probe: probe{credential: valid(reader), method: http.MethodPut, status: 201}, want: "no-right"},
		"no token is refused":                 {probe: probe{credential: &credential{}, status: 401}},
		"no token works":                      {probe: probe{credential: &credential{}, status: 204}, want: "no-right"},
		"a service token lacks its role":      {probe: probe{credential: valid(owner), service: stranger, status: 204}, want: "no-right"},
		"an expired token is refused":         {probe: probe{credential: expired, status: 401}},
		"an expired token works":              {probe: probe{credential: expired, status: 204}, want: "expired"},
		"a service uses an expired token":     {probe: probe{credential: expired, service: service, status: 204}},
		"a revoked token is still cached":     {probe: probe{credential: revoked(4 * time.Second), status: 204}},
		"a revoked token is cached too long":  {probe: probe{credential: revoked(6 * time.Second), status: 204}, want: "revoked"},
		"503 during an outage":                {probe: probe{credential: valid(owner), status: 503}, took: keystoneTimeout, outage: true},
		"503 without an outage":               {probe: probe{credential: valid(owner), status: 503}, want: "error"},
		"no response during an outage":        {probe: probe{credential: valid(owner)}, outage: true, want: "error"},
		"slow without an outage":              {probe: probe{credential: valid(owner), status: 204}, took: keystoneTimeout, want: "slow"},
		"two timeouts for one token":          {probe: probe{credential: valid(owner), status: 503}, took: 2 * keystoneTimeout, outage: true, want: "slow"},
		"two timeouts with the service token": {probe: probe{credential: valid(owner), service: service, status: 503}, took: 2 * keystoneTimeout, outage: true},
	} {
		tt.probe.start, tt.probe.end = now, now.Add(tt.took)
		kind, _ := tt.probe.check(&keystoneSetup{cacheTime: 5 * time.Second, serviceRoleRequired: true}, tt.outage)
		assert.Equal(t, tt.want, kind, name)
	}
}
