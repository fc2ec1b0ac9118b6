package relinker

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
)

// RingFile is a policy's ring together with the identity of its file.
type RingFile struct {
	*ring.Ring
	Policy   *policy.Policy
	MD5      string // as /recon/ringmd5 reports it
	Modified time.Time
	// missed means that the step is the cleanup of devices that have missed increases, whichever step the ring calls for.
	missed bool
}

// nextPower returns the partition power at which the step leaves every object.
func (rg *RingFile) nextPower() int {
	if rg.missed {
		return rg.PartPower()
	}
	return rg.Info().NextPartPower
}

// Limits for files that are read into memory.
const (
	maxRingBytes  = 1 << 30
	maxStateBytes = 1 << 28
)

// LoadRing reads a policy's ring from dir.
func LoadRing(fsys host.FS, dir string, p *policy.Policy) (*RingFile, error) {
	name := path.Join(dir, p.RingName()+".ring.gz")
	raw, err := host.ReadFile(fsys, name, maxRingBytes)
	if err != nil {
		return nil, err
	}
	info, err := fsys.Stat(name)
	if err != nil {
		return nil, err
	}
	r, err := ring.Read(bytes.NewReader(raw))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if next := r.Info().NextPartPower; next != 0 && (next > 32 || next != r.PartPower() && next != r.PartPower()+1) {
		return nil, fmt.Errorf("%s: next_part_power is %d and the partition power is %d; write the ring again with swift-ring-builder", name, next, r.PartPower())
	}
	sum := md5.Sum(raw)
	return &RingFile{Ring: r, Policy: p, MD5: hex.EncodeToString(sum[:]), Modified: info.ModTime()}, nil
}

// state is the content of a state file.
type state struct {
	PartPower     int             `json:"part_power"`
	NextPartPower int             `json:"next_part_power"`
	PrevPartPower *int            `json:"prev_part_power,omitempty"`
	Done          map[uint32]bool `json:"state"`
	RingMD5       string          `json:"ring_md5"`
}

func stateFile(device string, p *policy.Policy) string {
	return path.Join(device, "relink."+p.DataDir()+".json")
}

// loadState returns the state of the step that a ring calls for. A file that is corrupt or belongs
// to another step is ignored.
func loadState(fsys host.FS, device string, rg *RingFile) (*state, error) {
	name := stateFile(device, rg.Policy)
	info, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return resume(nil, time.Time{}, rg), nil
	}
	if err != nil {
		return nil, err
	}
	raw, err := host.ReadFile(fsys, name, maxStateBytes)
	return resume(raw, info.ModTime(), rg), err
}

// resume returns the part of a state file's content that is valid for a ring.
func resume(raw []byte, modified time.Time, rg *RingFile) *state {
	s := &state{PartPower: rg.PartPower(), NextPartPower: rg.nextPower(), Done: map[uint32]bool{}, RingMD5: rg.MD5}
	var old state
	if json.Unmarshal(raw, &old) != nil || old.Done == nil || old.NextPartPower != s.NextPartPower {
		return s
	}
	sameRing := old.RingMD5 == rg.MD5 || old.RingMD5 == "" && !modified.Before(rg.Modified)
	switch {
	case old.PartPower == s.PartPower-1:
		s.PrevPartPower = &old.PartPower
	case old.PartPower == s.PartPower && sameRing:
		s.Done = old.Done
		if prev := old.PrevPartPower; prev != nil && *prev == s.PartPower-1 {
			s.PrevPartPower = prev
		}
	}
	return s
}

// pending adds the partitions on a device to the state, and returns those that are not done, in the
// order in which to process them.
func (s *state) pending(onDevice []uint32) (parts []uint32) {
	for _, part := range onDevice {
		// The upper half of the doubled ring holds only links that are where they belong.
		upper := s.PartPower < s.NextPartPower && uint64(part)>>s.PartPower == 1 ||
			s.PrevPartPower != nil && uint64(part)>>*s.PrevPartPower == 1
		if _, known := s.Done[part]; !known && !upper {
			s.Done[part] = false
		}
	}
	for part, done := range s.Done {
		if !done {
			parts = append(parts, part)
		}
	}
	// Descending order spares the relink a look at its own links. The cleanup of an increase ascends,
	// so that no rehash reclaims a tombstone while the old location still holds the object.
	if slices.Sort(parts); s.PrevPartPower == nil {
		slices.Reverse(parts)
	}
	return parts
}

func (s *state) count() (done, total int) {
	for _, d := range s.Done {
		if d {
			done++
		}
	}
	return done, len(s.Done)
}

// save replaces the state file. The caller holds the device's lock.
func (s *state) save(fsys host.FS, device string, p *policy.Policy) error {
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	name := stateFile(device, p)
	tmp := path.Join(device, "."+path.Base(name)+".tmp")
	f, err := fsys.OpenFile(tmp, host.ReadWrite|host.Create|host.Truncate, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.Write(raw); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return fsys.Rename(tmp, name) // if a power cut undoes this, a partition is processed again
}
