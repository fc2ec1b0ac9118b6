package health

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"
	"sync"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/devices"
	"apus/impl/storage/ringversion"
	"apus/impl/storage/voterindex"
)

// NodeStatus is a node's report on its devices for one ring.
type NodeStatus struct {
	// Now is the node's clock, in Unix seconds.
	Now     float64                 `json:"now"`
	Devices map[string]DeviceStatus `json:"devices"`
	// Ring identifies the node's ring file. It is nil if there is none.
	Ring *RingID `json:"ring,omitempty"`
	// Proxies lists the proxies that have recently sent requests to the server.
	Proxies []Proxy `json:"proxies,omitempty"`
	// Risks describes the server's settings that weaken strong consistency.
	Risks []string `json:"risks,omitempty"`
	// Hash is the server's swift.Hasher.Fingerprint.
	Hash string `json:"hash,omitempty"`
}

// DeviceStatus is the health data of one device.
type DeviceStatus struct {
	Unusable   string     `json:"fault,omitempty"` // why the device cannot be used
	Compared   *Record    `json:"compared"`        // the replicator's record, or null
	Audited    *Record    `json:"read"`            // the auditor's record, or null
	Quarantine Quarantine `json:"quarantine"`
	// Path is where the device is mounted. Full says that fallocate_reserve is reached, or that no inode is free.
	Path string `json:"path,omitempty"`
	Full bool   `json:"full,omitempty"`
	// Failure classifies Unusable for a device that is mounted.
	Failure *Failure `json:"failure,omitempty"`
	// Refusal explains Unusable for a device that its label keeps out of service.
	Refusal *devices.Refusal `json:"refusal,omitempty"`
	// AsyncPendings is reported only for objects.
	AsyncPendings AsyncPendings `json:"async_pendings,omitzero"`
	// Voters holds the memberships by the name of their ballots file. It is nil only if the device is unusable.
	Space  *Space                         `json:"space,omitempty"`
	Voters map[uint32]caspaxos.Membership `json:"voters,omitzero"`
	// SplittingVoters holds the memberships of pending splits whose names another file in Voters has taken.
	SplittingVoters map[uint32]caspaxos.Membership `json:"splitting_voters,omitempty"`
	// PackedVoters holds further memberships, until NodeStatus.Unpack moves them to Voters.
	PackedVoters []voterindex.Group `json:"packed_voters,omitempty"`
	// NewestRing is the newest version of the ring that the device has seen; see package ringversion.
	NewestRing int64 `json:"newest_ring,omitempty"`
}

// ReadStatus reads the records that a node's daemons have written to its devices.
func ReadStatus(h *host.Host, d devices.Config, kind Kind, policy int) (NodeStatus, error) {
	return new(Scanner).ReadPackedStatus(h, d, kind, policy, nil)
}

// PackedQuery is the query string with which a client accepts DeviceStatus.PackedVoters.
const PackedQuery = "voters=packed"

// ReadPackedStatus is like ReadStatus, but takes most memberships from a cache, unless that is nil. They may
// lag behind bit rot, so no repair of voters may depend on them.
func (s *Scanner) ReadPackedStatus(h *host.Host, d devices.Config, kind Kind, policy int, voters *voterindex.Cache) (NodeStatus, error) {
	a, query := NodeStatus{Devices: map[string]DeviceStatus{}}, host.StartStopwatch()
	entries, err := h.FS.ReadDir(d.Root)
	if err != nil {
		return a, err
	}
	var scans sync.WaitGroup
	disks := make([]*DeviceStatus, len(entries))
	for i, e := range entries { // all at once, so that the devices that hang use up the client's time only once
		scans.Go(func() {
			disks[i] = s.unlessHung(h, e.Name(), func() *DeviceStatus { return scanDevice(h, d, e.Name(), kind, policy, voters, query) })
		})
	}
	scans.Wait()
	for i, e := range entries {
		if disks[i] != nil {
			a.Devices[e.Name()] = *disks[i]
		}
	}
	a.Now = float64(h.Clock.Now().UnixMicro()) / 1e6 // last, or Shift would add the duration of the scan to all times
	return a, nil
}

// scanDevice returns nil if name is not that of a device. query has run since the start of the request.
func scanDevice(
	h *host.Host, d devices.Config, name string, kind Kind, policy int, voters *voterindex.Cache, query host.Stopwatch,
) *DeviceStatus {
	switch err := d.Check(h, name); {
	case errors.Is(err, devices.ErrName), errors.Is(err, host.ErrNotDir):
		return nil
	case err != nil:
		return &DeviceStatus{Unusable: err.Error(), Refusal: devices.RefusalOf(err)}
	}
	disk := readDeviceStatus(h, path.Join(d.Root, name), kind, policy, voters)
	if kind == Objects {
		disk.AsyncPendings = readAsyncPendings(h.FS, path.Join(d.Root, name, indexed("async_pending", policy)), query)
	}
	if st, err := h.FS.StatFS(disk.Path); err == nil {
		disk.Full = st.Avail == 0 || !d.Reserve.Left(st, 1) || st.Files > 0 && st.FilesFree == 0
		disk.Space = spaceOf(h.FS, disk.Path, st, d.Reserve)
	}
	return &disk
}

func readDeviceStatus(h *host.Host, device string, kind Kind, policy int, voters *voterindex.Cache) (d DeviceStatus) {
	var err error
	read := func(task Task) *Record {
		s, rerr := readRecord(h.FS, recordFile(device, kind, policy, task))
		if rerr != nil && !errors.Is(rerr, fs.ErrNotExist) {
			err = rerr
		}
		return s
	}
	d.Path = device
	d.Compared, d.Audited = read(Compare), read(Audit)
	now := UnixTimeOf(h.Clock.Now())
	present, perr := partitions(h.FS, path.Join(device, datadir(kind, policy)))
	if perr != nil {
		err = perr
	}
	for _, s := range []*Record{d.Compared, d.Audited} {
		if s != nil { // account for partitions added or removed since
			s.SavedAt = s.ListedAt
			s.updatePartitions(now, present)
			s.shift(0, now)
		}
	}
	var away map[string]QuarantineEntry
	if d.Compared != nil {
		away, d.Compared.Quarantined = d.Compared.Quarantined, nil
	}
	d.Quarantine = readQuarantine(h.FS, path.Join(device, "quarantined", datadir(kind, policy)), away)
	if err == nil {
		err = d.readVoters(h.FS, path.Join(device, "ballots", datadir(kind, policy)), voters)
	}
	if err == nil {
		d.NewestRing, err = ringversion.Record{FS: h.FS, Device: device, DataDir: datadir(kind, policy)}.Newest()
	}
	if err != nil {
		d.Unusable = err.Error()
	}
	if bad := (*fs.PathError)(nil); errors.As(err, &bad) {
		d.Failure = &Failure{Cause: FileSystemCause(err), Path: bad.Path}
	}
	return d
}

// MaxHashes is the maximum number of hashes in one request to a node.
const MaxHashes = 100

// Locate returns, by device, which of the hashes exist or have a tombstone there. For objects
// the value is the timestamp.
func Locate(h *host.Host, d devices.Config, kind Kind, policy int, hashes []string) (map[string]map[string]string, error) {
	names, err := d.Usable(h)
	if err != nil {
		return nil, err
	}
	out := map[string]map[string]string{}
	for _, name := range names {
		data := path.Join(d.Root, name, datadir(kind, policy))
		present, err := partitions(h.FS, data)
		if err != nil {
			return nil, err
		}
		slices.Sort(present)
		out[name] = map[string]string{}
		for _, hash := range hashes {
			for _, place := range candidateDirs(hash, present) {
				if at, there := kind.holds(h.FS, path.Join(data, place)); there {
					out[name][hash] = at
				}
			}
		}
	}
	return out, nil
}

// holds reports whether a hash directory holds an item, and for an object its timestamp.
func (k Kind) holds(fsys host.FS, dir string) (since string, there bool) {
	if k == Objects {
		content, _ := newest(fsys, dir)
		return content.Internal(), !content.IsZero()
	}
	entries, err := fsys.ReadDir(dir)
	return "", err == nil && slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return path.Ext(e.Name()) == ".db" })
}

// shift moves all times by the given number of seconds, to correct for a clock offset. Times
// after now are reset to never.
func (s *Record) shift(seconds, now UnixTime) {
	move := func(t *UnixTime) {
		switch {
		case *t > now+skew:
			*t = 0
		case *t > 0:
			*t = max(1, *t+seconds)
		}
	}
	for _, t := range []*UnixTime{&s.Since, &s.ListedAt, &s.SavedAt} {
		move(t)
	}
	for p, e := range s.Entries {
		move(&e.At)
		move(&e.Gone)
		s.Entries[p] = e
	}
}

// Shift converts all times in the status to the caller's clock, which read now, in Unix
// seconds, when the node responded.
func (a *NodeStatus) Shift(now float64) {
	seconds, then := UnixTime(math.Round(now-a.Now)), UnixTime(a.Now)
	for name, d := range a.Devices {
		for _, s := range []*Record{d.Compared, d.Audited} {
			if s != nil {
				s.shift(seconds, then)
			}
		}
		a.Devices[name] = d
	}
	a.Now = now
}
