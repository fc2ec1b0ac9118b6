package diskfile

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// This file reads the names of packed tombstones, through which replication finds them.

const (
	namesHeaderSize = 1 + 2*crc32.Size + 1
	// maxNamesSize bounds the names of one table. Further tombstones stay files.
	maxNamesSize = 64 << 20
	namesWindow  = 4096
	hashDigits   = 2 * len(swift.Hash{})
)

// namesHeader tells the versions of a file of names apart.
type namesHeader [namesHeaderSize]byte

// power returns the partition power by which the names belong to partitions, or -1 if the header is damaged.
func (h namesHeader) power() int {
	if crc32.ChecksumIEEE(h[:5]) != binary.BigEndian.Uint32(h[5:]) {
		return -1
	}
	return int(h[0])
}

func encodeNames(power int, names map[swift.Hash]swift.Path) []byte {
	b := make([]byte, namesHeaderSize)
	for _, hash := range slices.SortedFunc(maps.Keys(names), compareHashes) {
		b = fmt.Appendf(b, "%s%q\n", hash.String(), names[hash].String())
	}
	b[0], b[namesHeaderSize-1] = byte(power), '\n'
	binary.BigEndian.PutUint32(b[1:], crc32.ChecksumIEEE(b[namesHeaderSize:]))
	binary.BigEndian.PutUint32(b[5:], crc32.ChecksumIEEE(b[:5]))
	return b
}

func (d *Device) namesFile(p *policy.Policy) string { return d.packedFile(p) + ".names" }

// namesReader is an open file of names.
type namesReader struct {
	dev      *Device
	file     host.File
	header   namesHeader
	size     int64
	modified swift.Timestamp
}

// readNames calls do if the device has a file of names.
func (d *Device) readNames(p *policy.Policy, do func(*namesReader) error) error {
	if !p.Strong || !d.mayHaveTables() {
		return nil
	}
	f, err := d.fs.OpenFile(d.namesFile(p), host.ReadOnly, 0)
	if notExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close() // only read from
	info, err := f.Stat()
	if err != nil || info.Size() < namesHeaderSize {
		return err
	}
	r := &namesReader{dev: d, file: f, size: info.Size(), modified: swift.TimestampOf(info.ModTime())}
	if _, err := r.ReadAt(r.header[:], 0); err != nil {
		return err
	}
	return do(r)
}

// ReadAt implements io.ReaderAt within the size of the file.
func (r *namesReader) ReadAt(p []byte, at int64) (int, error) {
	if err := r.dev.readWindow(r.file, p, at); err != nil {
		return 0, err
	}
	return len(p), nil
}

// damaged reports whether the lines differ from their checksum.
func (r *namesReader) damaged() (bool, error) {
	sum := crc32.NewIEEE()
	_, err := io.Copy(sum, io.NewSectionReader(r, namesHeaderSize, r.size-namesHeaderSize))
	return err == nil && sum.Sum32() != binary.BigEndian.Uint32(r.header[1:]), err
}

// scan visits the intact lines from an offset on, until visit returns false.
func (r *namesReader) scan(at int64, visit func(swift.Hash, swift.Path) bool) error {
	in := bufio.NewReaderSize(io.NewSectionReader(r, at, r.size-at), namesWindow)
	for {
		line, err := in.ReadString('\n')
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		text, _ := strconv.Unquote(line[min(hashDigits, len(line)-1) : len(line)-1]) // "" is no object
		name, err := swift.ParsePath(text)
		if err != nil || !name.IsObject() {
			continue
		}
		if hash := r.dev.m.hasher.Hash(name); strings.HasPrefix(line, hash.String()) && !visit(hash, name) {
			return nil
		}
	}
}

// search visits the names of a range of hashes. side is negative before that range, and positive after it.
func (r *namesReader) search(side func(swift.Hash) int, visit func(swift.Hash, swift.Path)) error {
	low, high := int64(namesHeaderSize), r.size
	for high-low > namesWindow {
		middle, before := (low+high)/2, false
		if err := r.scan(middle, func(hash swift.Hash, _ swift.Path) bool { before = side(hash) < 0; return false }); err != nil {
			return err
		}
		if before {
			low = middle
		} else {
			high = middle
		}
	}
	return r.scan(low, func(hash swift.Hash, name swift.Path) bool {
		if side(hash) == 0 {
			visit(hash, name)
		}
		return side(hash) <= 0
	})
}

// inPartition visits the hashes of a partition.
func (r *namesReader) inPartition(partition uint32, power int, visit func(swift.Hash)) error {
	side := func(hash swift.Hash) int { return cmp.Compare(partitionAt(hash, power), partition) }
	return r.search(side, func(hash swift.Hash, _ swift.Path) { visit(hash) })
}

// hasPacked reports whether a partition of a ring with the given power has a packed tombstone.
func (d *Device) hasPacked(p *policy.Policy, partition uint32, power int) (bool, error) {
	var named []swift.Hash
	err := d.readNames(p, func(r *namesReader) error {
		return r.inPartition(partition, power, func(hash swift.Hash) { named = append(named, hash) })
	})
	for _, hash := range named {
		if at, err := d.ObjectByHash(p, partition, hash).packed(); err != nil || !at.IsZero() {
			return err == nil, err
		}
	}
	return false, err
}

// FindPackedName sets Path, unless it is known, to the name of the object's packed tombstone.
func (o *Object) FindPackedName() error {
	if o.Path.IsObject() {
		return nil
	}
	return o.dev.readNames(o.Policy, func(r *namesReader) error {
		return r.search(func(hash swift.Hash) int { return compareHashes(hash, o.hash) }, func(_ swift.Hash, name swift.Path) { o.Path = name })
	})
}

// packedView adds the hash directories that packing has removed to the listings of a partition. Each listing
// must be older than the call, because a tombstone is named and in the table before its file is removed.
type packedView struct {
	dev       *Device
	policy    *policy.Policy
	partition uint32
	header    namesHeader
	bySuffix  map[string][]swift.Hash
}

func (d *Device) packedView(p *policy.Policy, partition uint32) *packedView {
	return &packedView{dev: d, policy: p, partition: partition}
}

func (v *packedView) refresh() error {
	return v.dev.readNames(v.policy, func(r *namesReader) error {
		if r.header == v.header || r.header.power() < 0 { // AlignPacked repairs the header
			return nil
		}
		found := map[string][]swift.Hash{}
		err := r.inPartition(v.partition, r.header.power(), func(hash swift.Hash) { found[hash.Suffix()] = append(found[hash.Suffix()], hash) })
		if err == nil {
			v.header, v.bySuffix = r.header, found
		}
		return err
	})
}

func sortedUnion(a, b []string) []string {
	if len(b) == 0 {
		return a
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// dirs completes the listing of a suffix. Some of the added directories may have no tombstone any more.
func (v *packedView) dirs(suffix string, listed []string) ([]string, error) {
	err := v.refresh()
	var packed []string
	for _, hash := range v.bySuffix[suffix] {
		packed = append(packed, hash.String())
	}
	return sortedUnion(listed, packed), err
}

// suffixes completes the listing of the partition.
func (v *packedView) suffixes(listed []string) ([]string, error) {
	if err := v.refresh(); err != nil {
		return nil, err
	}
	var packed []string
	for _, suffix := range slices.Sorted(maps.Keys(v.bySuffix)) {
		if holds, err := v.holds(suffix); err != nil {
			return nil, err
		} else if holds {
			packed = append(packed, suffix)
		}
	}
	return sortedUnion(listed, packed), nil
}

// holds reports whether a suffix has a packed tombstone.
func (v *packedView) holds(suffix string) (bool, error) {
	return v.contains(suffix, func(at swift.Timestamp) bool { return !v.dev.expired(at) })
}

// hasAged reports whether a packed tombstone may have left a suffix hash through age, which invalidates nothing.
func (v *packedView) hasAged(suffix string) bool {
	aged, _ := v.contains(suffix, v.dev.isPastReclaimAge) // an error explains no change
	return aged
}

// contains reports whether an intact record of a suffix matches.
func (v *packedView) contains(suffix string, matches func(swift.Timestamp) bool) (bool, error) {
	for _, hash := range v.bySuffix[suffix] {
		if at, err := v.dev.ObjectByHash(v.policy, v.partition, hash).packedRecord(); err != nil || !at.IsZero() && matches(at) {
			return err == nil, err
		}
	}
	return false, nil
}

// complete adds the packed tombstone to the state of a hash directory without a PUT or DELETE.
func (v *packedView) complete(o *Object, have *OnDisk) error {
	if have.newest() != nil {
		return nil
	}
	if err := v.refresh(); err != nil || !slices.Contains(v.bySuffix[o.hash.Suffix()], o.hash) {
		return err
	}
	files, err := o.withPacked(nil)
	if len(files) > 0 {
		*have = o.classify(files)
	}
	return err
}
