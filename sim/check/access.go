package check

import (
	"fmt"
	"net/http"
	"time"

	"apus/sim/model"
)

// probeTime is how long a probe may take while no machine is impaired, apart from the wait for
// Keystone. Faults of other outside services, such as the message broker, do not extend it.
const probeTime = time.Second

// Access checks authentication and authorization in a run with Keystone. The violation kinds and
// their guarantees are:
//
//   - "no-right": a request succeeds only with a credential whose user has the right to make it;
//   - "expired": a token does not work after its expiry, by the slowest proxy's clock, unless
//     it comes with a service token that has the service role;
//   - "revoked": a revoked token or deleted access key works for at most the cache time;
//   - "refused": a valid credential with the right never gets 401 or 403, whatever has failed;
//   - "error": while no machine is impaired, a probe succeeds or is refused, except that it may get
//     503 during an outage of Keystone;
//   - "slow": it then takes at most probeTime, plus the timeout for each token during an outage
//     of Keystone.
func Access(h *model.History) (found []Violation) {
	for _, o := range h.Ops { // their tokens are the owner's, and outlast the run
		if !o.Req.Signed && isRefusal(o.Resp.Status) {
			found = append(found, violation("access", "refused", o, nil, "the owner's valid token was refused"))
		}
	}
	for _, p := range h.Probes {
		if kind, text := judgeProbe(&h.Facts, p); kind != "" {
			found = append(found, Violation{Property: "access", Kind: kind, At: p.End, Text: fmt.Sprintf("%s: %v", text, p)})
		}
	}
	return found
}

func isRefusal(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// judgeProbe returns the kind of violation and its description, or empty strings.
func judgeProbe(f *model.Facts, p *model.Probe) (kind, text string) {
	c, granted, refused := p.Credential, p.Status/100 == 2, isRefusal(p.Status)
	entitled, outage := c.Issued && p.Entitled, f.KeystoneOutage(p.Start, p.End)
	limit, lag := probeTime, min(f.Skew, staleTime(f, p))
	if outage {
		limit += f.Keystone.Timeout
	}
	if outage && p.ServiceToken {
		limit += f.Keystone.Timeout
	}
	if c.UsedByService {
		lag = f.Skew
	}
	if p.ServiceRole {
		c.Expires = model.Forever
	} else if p.ServiceToken && f.Keystone.ServiceRoleRequired {
		entitled = false
	}
	switch {
	case granted && !entitled:
		return "no-right", "a request without the right succeeded"
	case granted && p.Start-lag > c.Expires:
		return "expired", fmt.Sprintf("a token that expired at %v was accepted", c.Expires)
	case granted && p.Start-staleTime(f, p) > c.Revoked:
		return "revoked", fmt.Sprintf("a credential that was revoked at %v was accepted for more than %v", c.Revoked, staleTime(f, p))
	case refused && entitled && p.End < c.Revoked && p.End+f.Skew < c.Expires:
		return "refused", "a valid credential was refused"
	case !f.Quiet(p.Start, p.End):
	case !granted && !refused && !(outage && p.Status == http.StatusServiceUnavailable):
		return "error", "the request failed although no machine was impaired"
	case p.End-p.Start > limit:
		return "slow", fmt.Sprintf("the request took more than %v", limit)
	}
	return "", ""
}

// staleTime returns how long after Keystone last accepted a credential a proxy may accept it. That
// is the cache time, or the timeout if a request joins a validation in progress. An entry that an
// impaired proxy writes to memcached late is limited only by the clocks of its writer and reader.
func staleTime(f *model.Facts, p *model.Probe) time.Duration {
	k := f.Keystone
	stale := max(k.CacheTime, k.Timeout)
	if k.SharedCache && !p.Credential.S3 && !f.Quiet(p.Start-stale, p.Start) {
		stale += 2 * f.Skew
	}
	return stale
}

// unauthenticated reports whether an operation may have got 503 because Keystone could not
// validate its token.
func unauthenticated(f *model.Facts, o *model.Op) bool {
	return o.Resp.Status == http.StatusServiceUnavailable && !o.Req.Signed && f.KeystoneOutage(o.Start, o.End)
}
