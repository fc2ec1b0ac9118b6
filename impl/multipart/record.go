package multipart

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// State is the state of an upload.
type State string

const (
	// Open accepts parts.
	Open State = "open"
	// Replacing is held by an UploadPart request while it overwrites a part with Swift's name.
	Replacing State = "replacing"
	// Completing is held by a CompleteMultipartUpload request while it writes the manifest.
	Completing State = "completing"
	// Completed is final.
	Completed State = "completed"
	// Aborted is final.
	Aborted State = "aborted"
)

// Record is the stored state of an upload.
type Record struct {
	Upload
	State      State      `json:"state"`
	Created    time.Time  `json:"created,omitzero"` // zero if unknown
	Generation Generation `json:"generation,omitempty"`
	// Deadline ends the lease of the request that holds the state Replacing or Completing.
	Deadline time.Time `json:"deadline,omitzero"`
	// InDoubt is set once a manifest write has ended without a definite outcome.
	InDoubt bool `json:"in_doubt,omitempty"`
	// Released is set if the request that made the latest attempt has itself reopened the upload,
	// and so writes and deletes nothing more. An expired lease does not show that.
	Released bool `json:"released,omitempty"`
	// Conditional is set if the latest attempt, or an earlier one that is in doubt, had a condition.
	Conditional bool `json:"conditional,omitempty"`
	// Strong is set if the bucket is strongly consistent. Only the manifest's writer then confirms a
	// completion: a read shows neither that its row is on a quorum, nor that no conditional write can replace it.
	Strong bool `json:"strong,omitempty"`
	// Unconfirmed is set if the upload is Completed only because a read found its manifest.
	// A single replica may have that manifest, or its writer may still delete it, so no client
	// may get a success for it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	Result      `json:"result,omitzero"`
	// Nonce gives each write of the record its own ETag.
	Nonce uint64 `json:"nonce,string"`

	etag    string // of the stored record; "" if there is none
	written swift.Timestamp
}

// Result describes the manifest write of the latest attempt to complete an upload.
type Result struct {
	Request   string `json:"request,omitempty"` // digest of the manifest and the write's conditions
	Timestamp string `json:"timestamp,omitempty"`
	ETag      string `json:"etag,omitempty"` // as S3 clients see it
	Checksum  string `json:"checksum,omitempty"`
	Version   string `json:"version,omitempty"` // known once the upload is Completed
	// Retention is the encoded default retention that was chosen with Timestamp. If it is empty, the
	// manifest has the retention of the upload's marker.
	Retention string `json:"retention,omitempty"`
	// Encrypted is set once the upload is Completed, if all its data is known to be encrypted at rest.
	Encrypted bool `json:"encrypted,omitempty"`
}

// Stored reports whether the record exists. Uploads of Python proxies and of earlier releases
// have none.
func (r *Record) Stored() bool { return r.etag != "" }

// Closed reports whether the state is final.
func (r *Record) Closed() bool { return r.State == Completed || r.State == Aborted }

// Acknowledges reports whether a CompleteMultipartUpload whose part list has this ETag has succeeded.
func (r *Record) Acknowledges(etag string) bool {
	return r.State == Completed && !r.Unconfirmed && r.ETag == etag
}

// Held reports whether a request holds an unexpired lease.
func (r *Record) Held(now time.Time) bool {
	return (r.State == Replacing || r.State == Completing) && now.Before(r.Deadline)
}

// MayHaveManifest reports whether a manifest may have been written, or may yet be.
func (r *Record) MayHaveManifest() bool {
	return r.InDoubt || r.State == Completing || r.State == Completed
}

// With returns a copy of the record in another state, without a lease. If the record was Completing, its manifest may or
// may not have been written, so the copy is InDoubt. A copy that is Completed is Unconfirmed if it is InDoubt or Strong.
// Only the request that wrote the manifest, or ConfirmByDeletedMarker, may clear Unconfirmed.
func (r *Record) With(state State) *Record {
	changed := *r
	changed.State, changed.Deadline, changed.InDoubt = state, time.Time{}, r.InDoubt || r.State == Completing
	changed.Released = false
	changed.Unconfirmed = state == Completed && (changed.InDoubt || r.Strong)
	return &changed
}

// Completed returns a copy that is Completed, after refs has shown that the upload has a manifest.
func (r *Record) Completed(refs *References) *Record {
	done := r.With(Completed)
	if done.ETag != refs.Result.ETag {
		done.Result = refs.Result
	}
	done.Version = refs.Result.Version
	return done
}

// ConfirmByDeletedMarker clears Unconfirmed when the caller has found the upload's manifest, and found its marker deleted
// although the stored record is not closed.
//
// A request that has only read the manifest closes the record before it deletes the marker. So the marker was deleted by
// the manifest's writer, after a successful write. That writer is a Python proxy, or a request whose Save lost to a
// concurrent change of the record.
//
// A conditional completion stays unconfirmed. So does one in a strongly consistent bucket, because the conclusion is
// wrong if the record was closed on too few replicas.
func (r *Record) ConfirmByDeletedMarker() {
	r.Unconfirmed = r.Unconfirmed && (r.Conditional || r.Strong)
}

// Shards lists the characters that end the names of the record containers.
const Shards = "0123456789abcdef"

// RecordContainer returns the container of the records whose names begin with shard.
func RecordContainer(shard byte) swift.Path {
	return swift.Path{Account: Account, Container: "uploads-" + string(shard)}
}

func recordPath(name string) swift.Path {
	p := RecordContainer(name[0])
	p.Object = name
	return p
}

// Load returns an upload's record. If none is stored, the record is Open.
func (s *Store) Load(ctx context.Context, u Upload) (*Record, error) {
	r, err := s.LoadNamed(ctx, u.Name())
	if err == nil && !r.Stored() {
		r.Upload = u
	}
	return r, err
}

// LoadNamed is Load by Upload.Name.
func (s *Store) LoadNamed(ctx context.Context, name string) (*Record, error) {
	r, p := &Record{State: Open}, recordPath(name)
	h, err := decode(s.Proxy.Serve(ctx, s.request(http.MethodGet, p)), p, r)
	if err != nil {
		return nil, err
	}
	if h != nil {
		r.etag, r.written = web.BareETag(h.Get("Etag")), Timestamp(h)
	}
	return r, nil
}

// Save writes a record unconditionally.
func (s *Store) Save(ctx context.Context, changed *Record) (*Record, error) {
	r := *changed
	r.Nonce, r.written = rand.Uint64(), s.after(r.written)
	body := r.encode()
	writer := *s
	writer.opening = r.State == Open && !changed.Stored()
	return &r, writer.overwrite(ctx, recordPath(r.Name()), body, "application/json", r.written)
}

// DeleteRecord deletes a record unless it has changed since it was loaded.
func (s *Store) DeleteRecord(ctx context.Context, r *Record) error {
	return s.Delete(ctx, recordPath(r.Name()), s.tombstoneFor(r.written))
}

// encode returns the stored form and sets etag.
func (r *Record) encode() string {
	text, _ := json.Marshal(r) // no field can fail
	sum := md5.Sum(text)
	r.etag = hex.EncodeToString(sum[:])
	return string(text)
}

// ErrConflict means that another request has changed the record.
var ErrConflict = errors.New("the upload's record was changed by another request")

const (
	swapTries = 3
	// swapPause is the longest pause between conditional writes. Without conditional writes it is
	// also how long a write waits for competing writes to arrive before it reads the record back.
	swapPause = 100 * time.Millisecond
)

// Swap is a compare-and-swap: it replaces the record old with changed, and returns the stored record. If another request
// has changed the record, it returns that request's record and ErrConflict. If conditional writes are unavailable or keep
// failing, it falls back to swapUnconditionally.
func (s *Store) Swap(ctx context.Context, old, changed *Record) (*Record, error) {
	// An aborted upload becomes Completed if its manifest is found.
	if err := assert.Check(!old.Closed() || changed.State == old.State || changed.State == Completed, "a closed upload is neither reopened nor aborted", old.State, changed.State); err != nil {
		return nil, err
	}
	r := *changed
	r.Nonce = rand.Uint64()
	body := r.encode()
	for try := 1; ; try++ {
		h := http.Header{"Content-Type": {"application/json"}, swift.BackendIfNoneMatch: {"*"}}
		if old.Stored() {
			h = http.Header{"Content-Type": {"application/json"}, swift.BackendIfMatch: {`"` + old.etag + `"`}}
		}
		status := s.put(ctx, recordPath(r.Name()), body, h)
		if status == http.StatusCreated {
			r.written = s.after(old.written)
			return &r, nil
		}
		last := status == http.StatusNotImplemented || try == swapTries
		if !last && status != http.StatusPreconditionFailed {
			if err := host.Sleep(ctx, rand.N(swapPause)); err != nil {
				return nil, err
			}
		}
		current, err := s.Load(ctx, r.Upload)
		switch {
		case err != nil:
			return nil, err
		case current.etag != old.etag && current.etag != r.etag:
			return current, ErrConflict
		case last:
			r.written = current.written
			return s.swapUnconditionally(ctx, &r)
		}
		old = current // if that is r, only a minority may have it
	}
}

// swapUnconditionally approximates Swap without conditional writes. It writes the record, waits for competing writes to
// arrive, and reads the record back (Fischer's mutual exclusion). It returns ErrConflict if another write has won.
// Exactly one of the competing requests succeeds, unless a write takes longer than swapPause.
func (s *Store) swapUnconditionally(ctx context.Context, r *Record) (*Record, error) {
	saved, err := s.Save(ctx, r)
	if err == nil {
		err = host.Sleep(ctx, swapPause)
	}
	if err != nil {
		return nil, err
	}
	current, err := s.Load(ctx, r.Upload)
	if err == nil && current.etag != saved.etag {
		err = ErrConflict
	}
	return current, err
}

// awaitLimit is how long a request waits for the holder of a lease.
const awaitLimit = 5 * time.Second

// Await returns the record once no request holds it, or as it is after awaitLimit.
func (s *Store) Await(ctx context.Context, r *Record) (_ *Record, err error) {
	watch := host.StartStopwatch()
	for pause := 5 * time.Millisecond; r.Held(s.Clock.Now()) && watch.Elapsed() < awaitLimit; pause = min(2*pause, awaitLimit/10) {
		if err := host.Sleep(ctx, pause); err != nil {
			return nil, err
		}
		if r, err = s.Load(ctx, r.Upload); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// maxUpdates bounds how often Update starts again.
const maxUpdates = 5

// Update waits for the holder of a lease, then swaps the record for the result of change. It
// retries if another request was faster. If change returns nil, nothing is written. Update
// returns the stored record and whether this call wrote it.
func (s *Store) Update(ctx context.Context, r *Record, change func(*Record) (*Record, error)) (_ *Record, swapped bool, err error) {
	for range maxUpdates {
		if r, err = s.Await(ctx, r); err != nil {
			return nil, false, err
		}
		changed, err := change(r)
		if changed == nil || err != nil {
			return r, false, err
		}
		if r, err = s.Swap(ctx, r, changed); !errors.Is(err, ErrConflict) {
			return r, err == nil, err
		}
	}
	return nil, false, ErrConflict
}
