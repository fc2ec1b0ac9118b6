package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/sim/model"
)

func TestJudgeProbe(t *testing.T) {
	const s, never = time.Second, model.Forever
	facts := &model.Facts{
		Settle: 10 * s, Skew: 2 * s, Impaired: []model.Impairment{{From: 300 * s, To: 310 * s}},
		Keystone: &model.Keystone{CacheTime: 5 * s, Timeout: 2 * s, SharedCache: true, Outages: []model.Impairment{{From: 200 * s, To: 210 * s}}},
	}
	for name, tc := range map[string]struct {
		start, took, expires, revoked time.Duration
		stranger                      bool
		status                        int
		want                          string
	}{
		"valid":                        {100 * s, 0, never, never, false, 204, ""},
		"stranger refused":             {100 * s, 0, never, never, true, 403, ""},
		"stranger admitted":            {305 * s, 0, never, never, true, 204, "no-right"},
		"expired within the skew":      {100 * s, 0, 99 * s, never, false, 204, ""},
		"expired":                      {100 * s, 0, 97 * s, never, false, 204, "expired"},
		"refused by a fast clock":      {100 * s, 0, 101 * s, never, false, 401, ""},
		"revoked and cached":           {100 * s, 0, never, 96 * s, false, 204, ""},
		"revoked":                      {100 * s, 0, never, 94 * s, false, 204, "revoked"},
		"revoked, in an outage":        {205 * s, 0, never, 199 * s, false, 204, "revoked"},
		"revoked, cached late":         {305 * s, 0, never, 297 * s, false, 204, ""},
		"401 in an outage":             {205 * s, 0, never, never, false, 401, "refused"},
		"503 in an outage":             {205 * s, 2 * s, never, never, false, 503, ""},
		"500 in an outage":             {205 * s, 0, never, never, false, 500, "error"},
		"late 503":                     {205 * s, 4 * s, never, never, false, 503, "slow"},
		"503 after an outage":          {221 * s, 0, never, never, false, 503, "error"},
		"slow":                         {100 * s, 2 * s, never, never, false, 204, "slow"},
		"no response from a bad proxy": {305 * s, 60 * s, never, never, false, 0, ""},
	} {
		kind, _ := judgeProbe(facts, &model.Probe{
			Start: tc.start, End: tc.start + tc.took, Entitled: !tc.stranger, Status: tc.status,
			Credential: model.Credential{Issued: true, Expires: tc.expires, Revoked: tc.revoked},
		})
		require.Equal(t, tc.want, kind, name)
	}
}

func TestJudgeProbeWithServiceToken(t *testing.T) {
	const s, never = time.Second, model.Forever
	for name, tc := range map[string]struct {
		expires, revoked time.Duration
		role, required   bool
		status           int
		want             string
	}{
		"expired, with the role":     {50 * s, never, true, true, 204, ""},
		"refused despite the role":   {50 * s, never, true, true, 401, "refused"},
		"revoked, with the role":     {never, 50 * s, true, true, 204, "revoked"},
		"expired, without the role":  {50 * s, never, false, false, 204, "expired"},
		"the role is optional":       {never, never, false, false, 204, ""},
		"the role is required":       {never, never, false, true, 401, ""},
		"admitted without that role": {never, never, false, true, 204, "no-right"},
	} {
		kind, _ := judgeProbe(&model.Facts{Keystone: &model.Keystone{ServiceRoleRequired: tc.required}}, &model.Probe{
			Start: 100 * s, End: 100 * s, Entitled: true, Status: tc.status, ServiceToken: true, ServiceRole: tc.role,
			Credential: model.Credential{Issued: true, Expires: tc.expires, Revoked: tc.revoked},
		})
		require.Equal(t, tc.want, kind, name)
	}
}
