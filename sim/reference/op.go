package reference

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind is a kind of operation.
type Kind string

// The kinds. Those that only one API has are named as in that API.
const (
	CreateBucket Kind = "CreateBucket"
	DeleteBucket Kind = "DeleteBucket"
	HeadBucket   Kind = "HeadBucket"
	ListBuckets  Kind = "ListBuckets"
	PutSetting   Kind = "PutSetting"
	GetSetting   Kind = "GetSetting"

	Put        Kind = "PutObject"
	Copy       Kind = "CopyObject"
	Get        Kind = "GetObject"
	Head       Kind = "HeadObject"
	Delete     Kind = "DeleteObject"
	DeleteMany Kind = "DeleteObjects"
	Post       Kind = "PostMetadata"
	PutSLO     Kind = "PutSLO"
	PutDLO     Kind = "PutDLO"
	PutSymlink Kind = "PutSymlink"

	List         Kind = "ListObjects"
	ListVersions Kind = "ListObjectVersions"

	PutTags      Kind = "PutObjectTagging"
	GetTags      Kind = "GetObjectTagging"
	PutACL       Kind = "PutObjectAcl"
	GetACL       Kind = "GetObjectAcl"
	PutRetention Kind = "PutObjectRetention"
	PutHold      Kind = "PutObjectLegalHold"

	CreateUpload Kind = "CreateMultipartUpload"
	UploadPart   Kind = "UploadPart"
	Complete     Kind = "CompleteMultipartUpload"
	Abort        Kind = "AbortMultipartUpload"
	ListParts    Kind = "ListParts"
	ListUploads  Kind = "ListMultipartUploads"
	// Restore makes a version the current one through the Swift API.
	Restore Kind = "RestoreVersion"
	// DeleteSLO deletes a static large object and its segments.
	DeleteSLO Kind = "DeleteSLO"
	// ListArchive lists the container in which legacy versioning keeps old versions.
	ListArchive Kind = "ListArchive"
	// GetPart reads a stored part directly from the container of parts, in the S3 API by copying it.
	GetPart Kind = "GetStoredPart"
	// ListStoredParts lists the container of parts, once the part collector has finished.
	ListStoredParts Kind = "ListStoredParts"

	// ApplyLifecycle is not a request but a pass of the daemon that applies lifecycle rules.
	ApplyLifecycle Kind = "ApplyLifecycle"
)

// Updates reports whether the operation changes the attributes of an existing object.
func (k Kind) Updates() bool {
	return slices.Contains([]Kind{Post, PutTags, PutACL, PutRetention, PutHold}, k)
}

// Reads reports whether operations of the kind change nothing.
func (k Kind) Reads() bool {
	return strings.HasPrefix(string(k), "Get") || strings.HasPrefix(string(k), "List") || strings.HasPrefix(string(k), "Head")
}

// User is who sends a request.
type User string

// The users.
const (
	Owner     User = ""
	Guest     User = "guest"    // a user of the account who has only the rights that the bucket grants
	Stranger  User = "stranger" // the owner of another account
	Limited   User = "limited"  // a user of the account who is limited to some buckets, including this one
	Excluded  User = "excluded" // a user of the account who is limited to other buckets
	Anonymous User = "anonymous"
	Forger    User = "forger"  // claims to be the owner, with credentials that are wrong or have expired
	TempURL   User = "tempurl" // the holder of a URL that is signed for the request's method and key
)

// Vault stands for a key in another bucket, which only the owner may read. It holds [Secret].
const Vault = "<vault>"

// Secret returns the content of [Vault].
func Secret() Content { return Generate(0, 40) }

// Null is the ID of the version that is written while versioning is not enabled.
const Null = "null"

// Op is one operation. It refers to versions and uploads by the step that created them.
type Op struct {
	Step  int // identifies the operation, and is the value of the metadata and tags that it writes
	Kind  Kind
	Swift bool // uses the Swift API instead of the S3 API
	User  User
	Key   string
	Size  int // of the body, which is Generate(Step, Size)

	// Version selects a version of Key, or of Source if there is one. VersionID is its ID, or
	// Null, and must be set before the operation is sent.
	Version   int
	VersionID string
	// SentID, if set, is sent in place of a VersionID that is Null: the timestamp that is the other ID of that version.
	SentID   string
	Source   string // of a copy or a symlink, or the prefix of a DLO
	Segments []Segment
	Batch    []Op // the deletions of DeleteMany

	IfMatch, IfNoneMatch string // an ETag or "*"
	SourceIfMatch        string // on a symlink, it makes the link static
	Range                *Range
	SecondRange          *Range // does not touch Range
	Newest               bool
	// Override asks for a Content-Disposition in the response.
	Override bool

	Upload int
	Part   int    // the number of a part to upload or read
	Parts  []Part // to complete an upload with

	// Checksum is the algorithm of the checksum that an S3 PUT sends, or that a copy or a multipart upload requests.
	Checksum string
	ACL      ObjectACL

	Tagged bool
	// DropTags and KeepMetadata are the directives of a copy in the S3 API.
	DropTags, KeepMetadata bool
	ExpiresAfter           time.Duration
	Mode                   string        // of a retention
	RetainFor              time.Duration // from the start of the request, or Forever
	Hold, Bypass           bool

	Setting Setting
	To      Settings // the new value of Setting, or the settings of a new bucket
	Query   Query

	// Async leaves the segments of DeleteSLO to the expirer.
	Async bool
	// Bulk marks a deletion of a batch, which does not report missing objects.
	Bulk bool
	// Corrupt sends a digest that does not match the body, or more metadata than the bucket has room for.
	Corrupt bool
	// Alternate selects an equivalent form of the request: a chunked body, a content
	// type, a short access key, another spelling of an ACL, the removal of unused metadata, or the first version of ListObjects.
	Alternate bool
}

// Range is a range of bytes, including both ends.
type Range struct{ First, Last int }

// ToEnd is the last byte of a range that has no end.
const ToEnd = 1 << 30

// Segment is a segment of a static large object.
type Segment struct {
	Key, ETag string
	Range     *Range
}

// Part is a part in the list that completes an upload.
type Part struct {
	Number int
	ETag   string
}

// Query holds the parameters of a listing. The client requests pages until the listing ends.
type Query struct {
	Prefix, Delimiter, After string
	Before                   string // the end marker of the Swift API
	Page                     int
	Reverse                  bool
}

// SendsType reports whether a write names a content type.
func (o *Op) SendsType() bool {
	switch o.Kind {
	case Put, PutSLO, PutDLO, CreateUpload:
		return true
	case Copy:
		return !o.Swift && !o.KeepMetadata
	}
	return o.Kind == Post && o.Alternate
}

// Forever is a retention period that ends at the last instant that the API can express.
const Forever = time.Duration(1<<63 - 1)

// RetainUntil returns the end of the retention that the operation sets if it is sent at start.
func (o *Op) RetainUntil(start time.Time) time.Time {
	if o.RetainFor == Forever {
		return time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)
	}
	return start.Add(o.RetainFor).Truncate(time.Second).UTC()
}

func (o *Op) conditional() bool { return o.IfMatch != "" || o.IfNoneMatch != "" }

// String returns the kind and every argument that is set.
func (o Op) String() string {
	words := []string{"S3 " + string(o.Kind)}
	if o.Swift {
		words[0] = "Swift " + string(o.Kind)
	}
	add := func(set bool, format string, args ...any) {
		if set {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(o.Key != "", "%q", o.Key)
	add(o.User != Owner, "as=%s", o.User)
	add(o.Checksum != "", "checksum=%s", o.Checksum)
	add(o.Size > 0, "size=%d", o.Size)
	add(o.Source != "", "source=%q", o.Source)
	add(o.Version != 0, "version=#%d", o.Version)
	add(o.VersionID != "", "id=%s", o.VersionID)
	add(o.SentID != "", "sent-as=%s", o.SentID)
	for _, s := range o.Segments {
		add(true, "segment=%q:%.6s%v", s.Key, s.ETag, s.Range)
	}
	for _, d := range o.Batch {
		add(true, "{%v}", d)
	}
	add(o.IfMatch != "", "if-match=%.6s", o.IfMatch)
	add(o.IfNoneMatch != "", "if-none-match=%.6s", o.IfNoneMatch)
	add(o.SourceIfMatch != "", "source-if-match=%.6s", o.SourceIfMatch)
	add(o.Range != nil, "range=%v%v", o.Range, o.SecondRange)
	add(o.Newest, "x-newest")
	add(o.Override, "response-content-disposition")
	add(o.Upload != 0, "upload=#%d", o.Upload)
	add(o.Part != 0, "part=%d", o.Part)
	for _, p := range o.Parts {
		add(true, "part%d=%.6s", p.Number, p.ETag)
	}
	add(o.ACL != "", "acl=%s", o.ACL)
	add(o.Tagged, "tagged")
	add(o.DropTags, "drop-tags")
	add(o.KeepMetadata, "keep-metadata")
	add(o.ExpiresAfter > 0, "delete-after=%v", o.ExpiresAfter)
	add(o.RetainFor == Forever, "retain=%s:forever", o.Mode)
	add(o.Mode != "" && o.RetainFor != Forever, "retain=%s:%v", o.Mode, o.RetainFor)
	add(o.Hold || o.Kind == PutHold, "hold=%t", o.Hold)
	add(o.Bypass, "bypass-governance")
	add(o.Kind == GetSetting, "%s", o.Setting)
	add(o.Kind == PutSetting, "%s=%q", o.Setting, o.To.Value(o.Setting))
	add(o.Kind == CreateBucket && o.To.Lock, "object-lock")
	add(o.Query != Query{}, "%+v", o.Query)
	add(o.Bulk, "bulk")
	add(o.Corrupt && o.Setting != MetadataSetting, "wrong-digest")
	add(o.Corrupt && o.Setting == MetadataSetting, "too-much-metadata")
	add(o.Async, "async")
	add(o.Alternate, "alternate-form")
	return strings.Join(words, " ")
}

// String formats a range, which may be nil.
func (r *Range) String() string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("[%d-%d]", r.First, r.Last)
}
