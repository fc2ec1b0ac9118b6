package healthreport

import (
	"context"
	"maps"
	"slices"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

// findGoodCopies queries the primary devices of each quarantined item for a good copy, and
// records whether enough are left.
func findGoodCopies(ctx context.Context, client *backend.Client, r *health.Ring) {
	holders := map[string][]*ring.Device{}            // by hash
	queries := map[string]map[string][]*ring.Device{} // by node and hash
	for _, disk := range r.Disks {
		for _, hash := range disk.Quarantine.Lost {
			for _, d := range r.Primaries(hash) {
				if state := r.Disks[d.ID]; state.Unusable == "" && !slices.Contains(state.Quarantine.Lost, hash) {
					addQuery(queries, hash, d)
				}
			}
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(queries)) {
		for hashes := range slices.Chunk(slices.Sorted(maps.Keys(queries[addr])), health.MaxHashes) {
			timestamps := map[string]map[string]string{}
			err := queryNode(ctx, client, addr, r.Name+"/"+strings.Join(hashes, ","), "", &timestamps)
			for _, hash := range hashes {
				for _, d := range queries[addr][hash] {
					if at, has := timestamps[d.Device][hash]; has && replaces(r, hash, at) {
						holders[hash] = append(holders[hash], d)
					}
					if err != nil {
						r.Disks[d.ID] = health.DeviceStatus{Unusable: err.Error()}
					}
				}
			}
		}
	}
	r.Left = map[string]bool{}
	for hash, devs := range holders {
		r.Left[hash] = r.CanRestore(hash, devs)
	}
}

// addQuery records, without duplicates, that d must be queried for hash.
func addQuery(queries map[string]map[string][]*ring.Device, hash string, d *ring.Device) {
	byHash := queries[d.Addr()]
	if byHash == nil {
		byHash = map[string][]*ring.Device{}
		queries[d.Addr()] = byHash
	}
	if !slices.Contains(byHash[hash], d) {
		byHash[hash] = append(byHash[hash], d)
	}
}

// replaces reports whether a device's copy, with timestamp found, is at least as new as every
// quarantined copy.
func replaces(r *health.Ring, hash, found string) bool {
	for _, d := range r.Disks {
		if !d.Quarantine.Replaces(hash, found) {
			return false
		}
	}
	return true
}
