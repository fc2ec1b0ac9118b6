package credentials

import (
	"fmt"
	"net/http"
	"time"
)

const (
	// probeTime is how long a probe may take, apart from the wait for Keystone.
	probeTime = time.Second
	// clockError bounds the difference between the clocks of a proxy and a client.
	clockError = time.Millisecond
)

// probe is a request that finds out whether a credential gives access, and its response.
type probe struct {
	*credential
	method  string
	service role // of the user of its service token, if it has one
	forged  bool // it has the identity headers that only authtoken may set

	start, end time.Time
	status     int // 0 if there was no response
	txnID      string
}

func (p *probe) String() string {
	text := p.method + " without a valid credential"
	switch {
	case p.key != nil:
		text = "ListBuckets with an access key"
	case p.role != "":
		text = fmt.Sprintf("%s with a token of the %s", p.method, p.role)
	}
	if p.service != "" {
		text += fmt.Sprintf(", a service token of the %s", p.service)
	}
	if p.forged {
		text += ", forged identity headers"
	}
	return fmt.Sprintf("%s: %d after %v, %s", text, p.status, p.end.Sub(p.start), p.txnID)
}

// entitled reports whether the user of the credential has the right to make the request.
func (p *probe) entitled(k *keystoneSetup) bool {
	if p.service == stranger && k.serviceRoleRequired {
		return false
	}
	return p.role == owner || p.role == reader && p.method == http.MethodHead
}

// expiredAt reports whether the credential had expired at a time. A service may use a user's token after its expiry.
func (p *probe) expiredAt(t time.Time) bool { return p.service != service && t.After(p.expires) }

func (p *probe) revokedAt(t time.Time) bool { return !p.revoked.IsZero() && t.After(p.revoked) }

// check returns the kind of violation and its description, or empty strings. outage reports that Keystone had a fault.
func (p *probe) check(k *keystoneSetup, outage bool) (kind, text string) {
	// A proxy relies on a validation for the cache time, or for the timeout if a request joins one in progress.
	stale := max(k.cacheTime, keystoneTimeout)
	switch {
	case p.status/100 == 2 && !p.entitled(k):
		return "no-right", "a request without the right succeeded"
	case p.status/100 == 2 && p.expiredAt(p.start.Add(-clockError)):
		return "expired", fmt.Sprintf("a token was accepted %v after its expiry", p.start.Sub(p.expires))
	case p.status/100 == 2 && p.revokedAt(p.start.Add(-stale)):
		age := p.start.Sub(p.revoked)
		return "revoked", fmt.Sprintf("a credential was accepted %v after its revocation, which is more than %v", age, stale)
	case p.status/100 == 2:
	case p.status == http.StatusUnauthorized, p.status == http.StatusForbidden:
		if late := p.end.Add(clockError); p.entitled(k) && !p.expiredAt(late) && !p.revokedAt(late) {
			return "refused", "a valid credential was refused"
		}
	case p.status != http.StatusServiceUnavailable || !outage:
		return "error", "the request failed although no machine was impaired"
	}
	if limit := p.timeLimit(outage); p.end.Sub(p.start) > limit {
		return "slow", fmt.Sprintf("the request took more than %v", limit)
	}
	return "", ""
}

func (p *probe) timeLimit(outage bool) time.Duration {
	switch {
	case !outage:
		return probeTime
	case p.service == "":
		return probeTime + keystoneTimeout
	}
	return probeTime + 2*keystoneTimeout
}
