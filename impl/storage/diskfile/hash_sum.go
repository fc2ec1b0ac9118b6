package diskfile

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/perturb"
	"apus/impl/policy"
)

// HashSum is a digest of all suffix hashes of a partition. Two devices can compare it without
// exchanging the hashes.
type HashSum struct {
	// Sum is "" if a suffix hash is unknown. An empty sum matches nothing.
	Sum      string
	Suffixes int
	// Hashes holds the suffix hashes if they had to be read, and is nil otherwise.
	Hashes map[string]string
	// Hashed counts suffixes that had to be hashed.
	Hashed int
	// Full means that the device had no space to save the hashes. They are still correct.
	Full bool
	// Tombstones holds those in the suffixes that had to be hashed, if Config.PackTombstones is set.
	Tombstones []Tombstone
}

// SumHashes returns the digest of a result of Hashes.
func SumHashes(hashes map[string]string) string {
	sum := md5.New()
	for _, suffix := range slices.Sorted(maps.Keys(hashes)) {
		if hashes[suffix] == "" {
			return ""
		}
		_, _ = io.WriteString(sum, suffix+hashes[suffix]) // writing to a hash never fails
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// hashSums caches the digest of each partition with the version of hashes.pkl that it was
// computed from.
type hashSums struct {
	mu    sync.Mutex
	known map[string]knownSum // by partition directory
}

type knownSum struct {
	file     fileVersion
	sum      string
	suffixes int
}

// fileVersion identifies a version of a file that is only ever replaced, never modified.
type fileVersion struct {
	changed time.Time
	size    int64
}

// maxSums bounds the number of cached digests per device.
const maxSums = 1 << 20

// mtimeGranularity is how long after a file is replaced the next version may still get the
// same modification time.
const mtimeGranularity = 2 * time.Second

// HashSum returns the digest of the partition's suffix hashes. For an unchanged partition it
// costs only two stat calls.
func (d *Device) HashSum(ctx context.Context, p *policy.Policy, partition uint32) (HashSum, error) {
	const op = "diskfile.HashSum"
	part := d.partitionDir(p, partition)
	if err := d.flushInvalidations(part); err != nil {
		return HashSum{}, wrapError(op, part, err)
	}
	before, journalEmpty, err := d.hashVersion(part)
	if err != nil {
		return HashSum{}, wrapError(op, part, err)
	}
	if journalEmpty && !perturb.HashSumCacheMiss.Taken() {
		if k, ok := d.sums.get(part); ok && k.file == before {
			return HashSum{Sum: k.sum, Suffixes: k.suffixes}, nil
		}
	}
	stable := before.changed.Add(mtimeGranularity).Before(d.m.host.Clock.Now())
	r := &rehash{dev: d, policy: p, part: part, packed: d.packedView(p, partition)}
	hashes, err := r.do(ctx)
	if err != nil {
		return HashSum{}, err
	}
	out := HashSum{Sum: SumHashes(hashes), Suffixes: len(hashes), Hashes: hashes, Hashed: r.hashed, Full: r.full, Tombstones: r.tombstones}
	if len(hashes) == 0 || len(r.tombstones) > 0 { // the device may have been absent for a moment, or the next call has work
		return out, nil
	}
	if after, _, err := d.hashVersion(part); err == nil && after == before && stable && out.Sum != "" && before.size > 0 {
		d.sums.put(part, knownSum{before, out.Sum, out.Suffixes})
	}
	return out, nil
}

// hashVersion returns the version of hashes.pkl and whether hashes.invalid is empty. It checks
// the journal first, so that a concurrent consolidation shows up as a new version.
func (d *Device) hashVersion(part string) (v fileVersion, journalEmpty bool, err error) {
	info, err := d.fs.Stat(path.Join(part, invalidFile))
	journalEmpty = errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
	if !journalEmpty && err != nil {
		return v, false, err
	}
	info, err = d.fs.Stat(path.Join(part, hashesFile))
	if notExist(err) {
		return v, journalEmpty, nil
	}
	if err != nil {
		return v, false, err
	}
	return fileVersion{info.ModTime(), info.Size()}, journalEmpty, nil
}

func (s *hashSums) get(part string) (knownSum, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, ok := s.known[part]
	return k, ok
}

func (s *hashSums) put(part string, k knownSum) {
	assert.That(k.sum != "" && k.suffixes > 0, "only a digest of known hashes is cached")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil || len(s.known) >= maxSums {
		s.known = map[string]knownSum{}
	}
	s.known[part] = k
}
