package info

import (
	"net/http"
	"strconv"
	"strings"

	"apus/impl/policy"
	"apus/impl/swift"
)

func number(s string) int64 {
	n, _ := strconv.ParseInt(strings.TrimSpace(s), 10, 64)
	return n
}

// metadata returns the headers that start with prefix, keyed by the lower-cased rest of the
// name. It omits empty values: a key that consisted of control characters must not become the empty key.
func metadata(h http.Header, prefix string) map[string]string {
	out := map[string]string{}
	for name, values := range h {
		if len(name) > len(prefix) && strings.EqualFold(name[:len(prefix)], prefix) && len(values) > 0 && values[0] != "" {
			out[strings.Map(lowerASCII, name[len(prefix):])] = values[0]
		}
	}
	return out
}

// lowerASCII converts only ASCII letters. Unicode maps the Kelvin sign to "k", which would turn a name
// that is not an owner header into temp-url-key.
func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

func accountOf(status int, h http.Header) *AccountInfo {
	return &AccountInfo{
		Status:         status,
		ContainerCount: number(h.Get("X-Account-Container-Count")),
		ObjectCount:    number(h.Get("X-Account-Object-Count")),
		Bytes:          number(h.Get("X-Account-Bytes-Used")),
		Exists:         status/100 == 2 && h.Get(FakeListing) == "",
		Meta:           metadata(h, "X-Account-Meta-"),
		Sysmeta:        metadata(h, "X-Account-Sysmeta-"),
		Unconfirmed:    h.Get(Unconfirmed) != "",
	}
}

// usage parses the account server's per-policy headers, which are keyed by policy name.
func usage(h http.Header, policies *policy.Set) map[int]Usage {
	out := map[int]Usage{}
	if policies == nil {
		return out
	}
	for _, p := range policies.All() {
		prefix := "X-Account-Storage-Policy-" + p.Name
		out[p.Index] = Usage{
			Containers: number(h.Get(prefix + "-Container-Count")),
			Objects:    number(h.Get(prefix + "-Object-Count")),
			Bytes:      number(h.Get(prefix + "-Bytes-Used")),
		}
	}
	return out
}

func containerOf(status int, h http.Header) *ContainerInfo {
	c := &ContainerInfo{
		Status:        status,
		ReadACL:       h.Get("X-Container-Read"),
		WriteACL:      h.Get("X-Container-Write"),
		SyncTo:        h.Get("X-Container-Sync-To"),
		SyncKey:       h.Get("X-Container-Sync-Key"),
		Versions:      h.Get("X-Versions-Location"),
		ObjectCount:   number(h.Get("X-Container-Object-Count")),
		Bytes:         number(h.Get("X-Container-Bytes-Used")),
		PolicyIndex:   int(number(h.Get(swift.BackendStoragePolicyIndex))),
		ShardingState: h.Get(swift.BackendShardingState),
		Meta:          metadata(h, "X-Container-Meta-"),
		Sysmeta:       metadata(h, "X-Container-Sysmeta-"),
		Unconfirmed:   h.Get(Unconfirmed) != "",
		Degraded:      h.Get(Unconfirmed) != "",
	}
	c.PutTimestamp, _ = swift.ParseTimestamp(h.Get(swift.BackendPutTimestamp))       // zero if absent
	c.DeleteTimestamp, _ = swift.ParseTimestamp(h.Get(swift.BackendDeleteTimestamp)) // zero if absent
	if c.ShardingState == "" {
		c.ShardingState = "unsharded"
	}
	return c
}
