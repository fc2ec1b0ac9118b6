package recon

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/lib/pyjson"
	"apus/impl/storage/health"
)

// healthReport returns the report of the replica health that this node's daemons recorded: per
// partition for one ring, for the command "apus health", or as a summary of all rings. If a
// comma-separated list of hashes follows the ring, it reports which of them are present.
func (f *filter) healthReport(ring, query string) report {
	if ring == "" {
		return f.shared(ring, func() (any, error) { return f.overview() })
	}
	ring, text, search := strings.Cut(ring, "/")
	hashes := strings.Split(text, ",")
	if search && (len(hashes) > health.MaxHashes || slices.ContainsFunc(hashes, func(s string) bool { return !health.IsHash(s) })) {
		return nil
	}
	kind, index, hasIndex := strings.Cut(ring, "-")
	n := 0
	if hasIndex {
		var err error
		if n, err = strconv.Atoi(index); err != nil || n < 1 {
			return nil
		}
	}
	switch k := health.Kind(kind); {
	case k != health.Objects && (hasIndex || k != health.Accounts && k != health.Containers):
	case search:
		return func(context.Context) (any, error) { return health.Locate(f.host, f.disks, k, n, hashes) }
	default:
		scan, voters := ring+"?"+health.PackedQuery, f.voters
		if query != health.PackedQuery {
			scan, voters = ring, nil
		}
		return f.shared(scan, func() (any, error) {
			id := health.ReadRingID(f.fs, path.Join(f.swiftDir, health.RingName(k, n)+".ring.gz"))
			status, err := f.scanner.ReadPackedStatus(f.host, f.disks, k, n, voters)
			status.Ring, status.Proxies, status.Risks, status.Hash = id, f.proxies.Recent(), f.risks, f.hash
			if err != nil {
				return nil, err
			}
			text, err := json.Marshal(status) // several times as fast as pyjson.MarshalSorted, and Swift has no such report
			return encoded(text), err
		})
	}
	return nil
}

// encoded is a report value that is already encoded as JSON.
type encoded []byte

// shared makes concurrent requests for a ring share one scan and its encoded result. The
// result has an entry for each partition of the node, which is costly with thousands of
// requests.
func (f *filter) shared(ring string, scan func() (any, error)) report {
	return func(context.Context) (any, error) {
		text, err, _ := f.scans.Do(ring, func() (any, error) {
			v, err := scan()
			if _, done := v.(encoded); done || err != nil {
				return v, err
			}
			text, err := pyjson.MarshalSorted(v)
			return encoded(text), err
		})
		return text, err
	}
}

func (f *filter) overview() (any, error) {
	out := map[string]any{}
	add := func(name string, kind health.Kind, index int) error {
		a, err := f.scanner.ReadPackedStatus(f.host, f.disks, kind, index, f.voters)
		out[name] = a.Overview()
		return err
	}
	for _, kind := range []health.Kind{health.Accounts, health.Containers} {
		if err := add(string(kind), kind, 0); err != nil {
			return nil, err
		}
	}
	for _, p := range f.policies.All() {
		if err := add(p.RingName(), health.Objects, p.Index); err != nil {
			return nil, err
		}
	}
	return out, nil
}
