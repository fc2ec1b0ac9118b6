package policy

import (
	"net/netip"
	"strconv"
	"time"

	"apus/impl/web"
)

// ClientValue returns the values of a condition key that describes the principal or its connection.
// ok is false for other keys.
func ClientValue(key string, p Principal, req *web.Request, now time.Time) (values []string, ok bool) {
	switch key {
	case "aws:currenttime":
		return []string{now.UTC().Format(time.RFC3339)}, true
	case "aws:epochtime":
		return []string{strconv.FormatInt(now.Unix(), 10)}, true
	case "aws:tokenissuetime":
		if p.Issued.IsZero() {
			return nil, true
		}
		return []string{p.Issued.UTC().Format(time.RFC3339)}, true
	case "aws:principalaccount":
		return p.Accounts, true
	case "aws:principalarn":
		return p.ARNs(), true
	case "aws:userid":
		return append(nonEmpty(p.Key), p.Aliases...), true
	case "aws:username":
		return nonEmpty(p.User), true
	case "aws:referer", "aws:useragent":
		all := req.Header.Values(map[bool]string{true: "Referer", false: "User-Agent"}[key == "aws:referer"])
		return all[:min(1, len(all))], true // the first takes effect
	case "aws:securetransport":
		return []string{strconv.FormatBool(req.TLS)}, true
	case "aws:sourceip":
		if peer, err := netip.ParseAddrPort(req.RemoteAddr); err == nil {
			return []string{peer.Addr().Unmap().WithZone("").String()}, true
		}
		return nonEmpty(req.RemoteAddr), true
	}
	return nil, false
}

func nonEmpty(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}
