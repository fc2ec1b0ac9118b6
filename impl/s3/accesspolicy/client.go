package accesspolicy

import (
	"crypto/tls"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"apus/impl/web"
)

// ClientValue returns the values of a condition key that describes the principal, its connection or the current time.
// key is in lower case. ok is false for all other keys, which the caller must look up itself.
func ClientValue(key string, p Principal, req *web.Request, now time.Time) (values []string, ok bool, err error) {
	switch key {
	case "aws:currenttime":
		return []string{now.UTC().Format(time.RFC3339)}, true, nil
	case "aws:epochtime":
		return []string{strconv.FormatInt(now.Unix(), 10)}, true, nil
	case "aws:tokenissuetime":
		if p.Issued.IsZero() {
			return nil, true, nil
		}
		return []string{p.Issued.UTC().Format(time.RFC3339)}, true, nil
	case "aws:principalaccount":
		return p.Accounts, true, nil
	case "aws:principalarn":
		return p.ARNs(), true, nil
	case "aws:userid":
		return append(nonEmpty(p.Key), p.Aliases...), true, nil
	case "aws:username":
		return nonEmpty(p.User), true, nil
	case "aws:referer", "aws:useragent":
		all := req.Header.Values(map[bool]string{true: "Referer", false: "User-Agent"}[key == "aws:referer"])
		return all[:min(1, len(all))], true, nil // the first takes effect
	case "aws:securetransport":
		return []string{strconv.FormatBool(req.TLS)}, true, nil
	case "s3:tlsversion":
		if !req.TLS {
			return nil, true, nil
		} else if req.TLSVersion == 0 {
			return nil, true, ErrUnknown
		}
		return []string{strings.TrimPrefix(tls.VersionName(req.TLSVersion), "TLS ")}, true, nil
	case "aws:sourceip":
		if peer, err := netip.ParseAddrPort(req.RemoteAddr); err == nil {
			return []string{peer.Addr().Unmap().WithZone("").String()}, true, nil
		}
		return nonEmpty(req.RemoteAddr), true, nil
	}
	return nil, false, nil
}

func nonEmpty(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}
