package diskfile

import (
	"strings"
	"sync/atomic"

	"apus/impl/policy"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
)

// Object is a handle for an object's hash directory on a device.
type Object struct {
	Path   swift.Path // zero until opened, for one found by Walk
	Dir    string     // the hash directory
	Policy *policy.Policy
	// NextPartPower is the ring's next partition power during a partition power increase, and
	// 0 otherwise. Writes then appear in both partitions.
	NextPartPower int
	// Replication marks writes that copy the object from another node.
	Replication bool
	// Priority says how much of the device's reserve a write may use.
	Priority ballast.Priority
	// CheckMeta, if set, is called before each write, under the object's lock, with the contents of the
	// object's .meta file if it has one, or only its timestamp if the object has been deleted. An error refuses the write,
	// unless that is a fragment which replaces nothing.
	CheckMeta func(Metadata) error
	// CheckQuarantine, if set, is called before the object is quarantined as corrupt. An error prevents that.
	CheckQuarantine func() error
	// KeepMisplaced makes a name that does not have the hash of its directory an ordinary error, instead of corruption.
	KeepMisplaced bool
	// Slot, if set, is durable before a write takes effect.
	Slot *Slot

	dev  *Device
	isEC bool // the policy is erasure-coded
	hash swift.Hash
	// absent means that Open found no directory. The next write uses it as a hint. A stale
	// hint costs a sync of the parent directories, and if that fails, the failed write may
	// reappear after a power cut.
	absent atomic.Bool
}

// Object returns a handle for an object, which need not exist.
func (d *Device) Object(p *policy.Policy, partition uint32, name swift.Path) *Object {
	o := d.ObjectByHash(p, partition, d.m.hasher.Hash(name))
	o.Path = name
	return o
}

func (o *Object) lock() (unlock func()) { return o.dev.objects.lock(o.lockKey()) }
func (o *Object) lockKey() uint32       { return uint32(o.hash[14])<<8 | uint32(o.hash[15]) }

func (o *Object) suffixDir() string    { return parent(o.Dir) }
func (o *Object) partitionDir() string { return parent(parent(o.Dir)) }

// parent is a faster path.Dir for a clean path below a device.
func parent(dir string) string { return dir[:strings.LastIndexByte(dir, '/')] }
