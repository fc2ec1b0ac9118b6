package ssync

import (
	"context"
	"io"
	"time"

	"apus/impl/config"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// Job describes objects of one partition to send to another device.
type Job struct {
	Device    *diskfile.Device // the local device
	Policy    *policy.Policy
	Partition uint32
	// NextPartPower is nonzero during a partition power increase. The job then fails with
	// ErrCannotRelink unless the receiver stores objects under both powers.
	NextPartPower int
	// Suffixes are the suffixes to sync, in order. If it is empty, there is nothing to do.
	Suffixes []string
	// To is the receiving device, contacted at its ReplicationAddr.
	To *ring.Device
	// Only, if not nil, selects the objects to sync.
	Only func(swift.Hash) bool
	// CheckOnly runs only the missing check and sends no data. With SendTombstones, it still sends
	// the tombstones that the receiver wants.
	CheckOnly, SendTombstones bool
	// CatchUp is set if the receiver may become a voter afterwards; see CatchUpHeader.
	CatchUp bool
	// Urgent is set if requests may be waiting for that; see UrgentHeader.
	Urgent bool
	// Orphaned also offers the .meta files that have no data, with a zero data timestamp. A receiver that has
	// the object gets them as POSTs.
	Orphaned bool
	// Proved, if not nil, is called for each object and tombstone that the receiver is known
	// to have, in that version or a newer one. It is called on the goroutine of Send after
	// each exchange, in suffix and hash order. After a failed exchange it is called only for
	// objects that did not need to be sent. An error ends the job.
	Proved func(Proof) error
	// Fragment is set for erasure-coded policies, in which each device has a different
	// fragment.
	Fragment *Fragment
}

// Fragment selects the fragments of erasure-coded objects that a job covers.
type Fragment struct {
	// Local selects the local fragments. Non-durable ones are offered if the receiver accepts
	// them.
	Local diskfile.FragmentPrefs
	// RemoteIndex is the fragment index that the receiver should have.
	RemoteIndex int
	// Rebuild rebuilds the receiver's fragment for an open local object. The caller keeps
	// ownership of f. If it is nil, the local fragment is sent.
	Rebuild func(ctx context.Context, f *diskfile.File) (*Content, error)
}

// Content is the data that is sent for an object.
type Content struct {
	Metadata diskfile.Metadata
	Size     int64
	Body     io.ReadCloser
}

// Proof gives the timestamps up to which another device has an object. Newer files in the hash
// directory are not known to exist elsewhere.
type Proof struct {
	Hash swift.Hash
	// Data is the timestamp of the .data file or the tombstone, or zero for orphaned metadata.
	Data swift.Timestamp
	// Deleted is set for a tombstone.
	Deleted bool
	// Meta and ContentType are the timestamps of the newest metadata and content type. They
	// equal Data unless a POST has changed them.
	Meta, ContentType swift.Timestamp
	// Unconfirmed is set for a non-durable fragment, whose write may still be aborted.
	Unconfirmed bool
}

// Result holds the counts from Send. After an error it covers the work done so far.
type Result struct {
	// Objects and Tombstones count the entries compared.
	Objects, Tombstones int64
	// Missing counts entries whose body or tombstone the receiver lacked or had in an older
	// version; the protocol does not distinguish the two. Outdated counts those with only
	// older metadata.
	Missing, Outdated int64
	// Sent counts the Missing and Outdated entries that the receiver accepted. It still lacks
	// the rest.
	Sent int64
	// Bytes counts the body bytes sent.
	Bytes int64
}

// Lacking returns how many objects and tombstones the receiver still lacks.
func (r Result) Lacking() int64 { return r.Missing + r.Outdated - r.Sent }

// Config holds the tunables of a Sender.
type Config struct {
	ConnTimeout time.Duration // to connect
	NodeTimeout time.Duration // for the receiver to accept the next chunk
	HTTPTimeout time.Duration // for the receiver to respond, which it does after a complete batch
	// Batch is the number of objects per exchange. Each side keeps that many in memory.
	Batch int
}

// ReadConfig reads the settings from a section of object-server.conf.
func ReadConfig(s *config.Section) Config {
	return Config{
		ConnTimeout: s.Seconds("conn_timeout", 500*time.Millisecond),
		NodeTimeout: s.Seconds("node_timeout", 10*time.Second),
		HTTPTimeout: s.Seconds("http_timeout", 60*time.Second),
		Batch:       defaultBatch,
	}
}

const defaultBatch = 4000
