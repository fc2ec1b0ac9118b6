// Package multipart holds the state of S3 multipart uploads that proxies and the part collector
// share: the names of parts, one record per upload, and the collector's queue of hints.
//
// # Names
//
// An open upload has a marker, the empty object "key/id" in the bucket's parts container
// ("bucket+segments"). A part is "key/id/N", as in Swift, or "key/id/N/nonce". The second form is
// immutable: each UploadPart request writes a new object.
//
// # Records
//
// The account ".s3_multipart", which Swift ignores, has a [Record] for each upload in the
// containers "uploads-0" to "uploads-f". The record states that the parts belong to the upload
// alone, and it is the upload's single commit point: CompleteMultipartUpload and
// AbortMultipartUpload change it with a compare-and-swap ([Store.Swap]) before anything else.
//
//	open ──► completing ──► completed
//	 │ ▲─────────┘ (refused or failed)
//	 └──► aborted
//
// An abort or the collector that finds a manifest also closes the record as completed, but sets
// Unconfirmed, because a single replica may have that manifest. Such a record keeps the parts,
// and no client gets a success for it ([Record.Acknowledges]).
//
// Where conditional writes are unavailable, Swap is only a best effort and both requests may win.
// The object stays readable even then, because no deletion relies on the record alone. Complete
// queues a hint with Completing set, then checks that the marker exists, then writes the manifest.
// Abort deletes the marker, then looks for such a hint. Reads are majority reads, so at least one
// of the two sees the other: Complete fails, or Abort leaves the parts to the collector.
//
// # Hints and shared parts
//
// A [Hint], in the container "hints", asks the collector to examine an upload soon. The container
// "shared" lists uploads whose parts a manifest under another name refers to; they are kept.
//
// # Deleted buckets
//
// In a strong policy, the record and the marker's row have the bucket's [Generation]. The deletion of the bucket thus ends all its
// uploads at once, whenever their parts are deleted.
//
// # Retries
//
// A conditional completion returns 200 only after its write has succeeded on a majority. If it got
// 503 or outlasted its lease (a minute, plus 0.1 s per part), the outcome depends on the current
// object. If that is the completion's, a retry gets 412, and an abort or the part collector closes
// the upload and keeps the object. Otherwise a retry evaluates the condition again, and an abort
// succeeds; the completion's version may have been current, so it is kept with its parts.
//
// An unconditional completion returns 200 only after a write quorum has its manifest or a newer
// write; in a versioned bucket, both the version and the link to it. A retry after 503 writes to
// the replicas that lack the manifest, and creates no second version. If the failed request has
// left a visible object, an abort, the part collector, or a retry that names other parts or comes
// after 24 hours closes the upload and keeps that object. Retries then get NoSuchUpload.
//
// Conditional writes are unavailable with Python storage nodes, with too few replicas, or if a node
// is down when a partition is first used. The proxy then writes the record, waits 100 ms and reads
// it back. If a write stalls for longer, a completion and an abort can both succeed, or two
// completions can create two versions. The object stays readable.
package multipart

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
	"uuid"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

const (
	// ContainerSuffix follows the bucket's name in the name of a parts container. With object
	// lock, a further suffix follows it.
	ContainerSuffix = "+segments"
	// LockedSuffixKey is the key of that further suffix in the bucket's cached sysmeta.
	LockedSuffixKey = "s3api-parts"

	// IDSysmeta holds, on a manifest, the id of the upload that created it.
	IDSysmeta = "X-Object-Sysmeta-S3api-Upload-Id"
	// ETagSysmeta holds, on a manifest, the ETag that S3 clients see.
	ETagSysmeta = "X-Object-Sysmeta-S3api-Etag"

	// NonceLength is how much longer an immutable part name is than Swift's.
	NonceLength = len("/") + 12
)

// Upload identifies a multipart upload.
type Upload struct {
	Account   string `json:"account"`
	Bucket    string `json:"bucket"`
	Key       string `json:"key"`
	ID        string `json:"id"`
	Container string `json:"container"` // holds the marker and the parts
}

// Marker returns the path of the object that exists while the upload is open.
func (u Upload) Marker() swift.Path { return u.Path(u.Key + "/" + u.ID) }

// Path returns the path of an object in the upload's parts container.
func (u Upload) Path(name string) swift.Path {
	return swift.Path{Account: u.Account, Container: u.Container, Object: name}
}

// PartName returns Swift's name for a part.
func (u Upload) PartName(number int64) string {
	return u.Key + "/" + u.ID + "/" + strconv.FormatInt(number, 10)
}

// ImmutablePartName returns a name for a part that no other request will use: "key/id/N/<12 random digits>".
func (u Upload) ImmutablePartName(number int64) string {
	return fmt.Sprintf("%s/%012d", u.PartName(number), rand.Int64N(1e12))
}

// Name returns the name of the upload's record and hint: "<digest of account/bucket/key>/<digest of id>". Uploads to one
// key thus sort together.
func (u Upload) Name() string {
	return digest(u.Account+"/"+u.Bucket+"/"+u.Key) + "/" + digest(u.ID)
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

// Parse returns the upload that an object in a parts container belongs to, and the object's
// part number, which is 0 for the marker. ok is false for any other object.
func Parse(p swift.Path) (u Upload, number int64, ok bool) {
	bucket, role := objectlock.BucketOf(p.Container)
	if role != objectlock.Parts {
		return Upload{}, 0, false
	}
	u = Upload{Account: p.Account, Bucket: bucket, Container: p.Container, Key: p.Object}
	for range 3 { // nonce, number, id: an id never consists of digits only
		i := strings.LastIndexByte(u.Key, '/')
		if i <= 0 || i == len(u.Key)-1 {
			break
		}
		u.Key, u.ID = u.Key[:i], u.Key[i+1:]
		if strings.Trim(u.ID, "0123456789") != "" {
			if number == 0 && u.Marker() != p {
				break
			}
			return u, number, true
		}
		var err error
		if number, err = strconv.ParseInt(u.ID, 10, 64); err != nil {
			break
		}
	}
	return Upload{}, 0, false
}

// NewID returns the ID of an upload that begins at now: a UUID in base64, as in Swift. ListMultipartUploads must return
// the uploads to a key in the order of their creation, so IDs sort by time. For that, the first 20 digits of the UUID are
// replaced by the time in base 6, written with the digits 4 to 9, because base64 preserves the order of these characters.
func NewID(now time.Time) string {
	id, ticks := []byte(uuid.New().String()), swift.TimestampOf(now).Ticks()
	for i := bytes.LastIndexByte(id, '-'); i >= 0; i-- {
		if id[i] != '-' {
			id[i], ticks = '4'+byte(ticks%6), ticks/6
		}
	}
	return base64.URLEncoding.EncodeToString(id)
}
