package workload

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"apus/sim/model"
)

// Script is a workload as data.
type Script struct {
	Seed    uint64        `json:"seed"`
	Timeout time.Duration `json:"timeout"`
	// Setup is run by the first client before the others begin. Shrinking a script never
	// removes it.
	Setup   []Step   `json:"setup"`
	Clients [][]Step `json:"clients"`
}

// Step is one planned operation.
type Step struct {
	// N is the number of the step among those of its client. It determines the value written,
	// and stays the same when other steps are removed.
	N         int           `json:"n"`
	Kind      model.Kind    `json:"kind"`
	Container model.Name    `json:"container,omitempty"`
	Object    model.Name    `json:"object,omitempty"`
	Think     time.Duration `json:"think,omitempty"`

	Size    int64   `json:"size,omitempty"`  // of an object to write
	Parts   []int64 `json:"parts,omitempty"` // sizes of segments
	Chunked bool    `json:"chunked,omitempty"`
	BadEtag bool    `json:"bad_etag,omitempty"`
	Expect  bool    `json:"expect,omitempty"`
	// Leave, if not 0, makes the client disconnect after Leave-1 bytes of the body.
	Leave int64 `json:"leave,omitempty"`
	// Pause, if not 0, is how long the client stops reading or sending the body, after PauseAt
	// bytes.
	Pause   time.Duration `json:"pause,omitempty"`
	PauseAt int64         `json:"pause_at,omitempty"`
	// Patience, if not 0, is the client's timeout for this request.
	Patience time.Duration `json:"patience,omitempty"`

	Newest bool   `json:"newest,omitempty"`
	Range  string `json:"range,omitempty"`
	Cond   Cond   `json:"cond,omitempty"`
	Query  string `json:"query,omitempty"`
	// Paged continues a container listing until its last page, with S3 through the S3 API.
	Paged bool `json:"paged,omitempty"`
	S3    bool `json:"s3,omitempty"`

	// Target makes a PUT create a symlink to "container/object".
	Target model.Name `json:"target,omitempty"`
	// Via is the symlink in [LinkContainer] through which the step's object is read.
	Via    model.Name `json:"via,omitempty"`
	Signed bool       `json:"signed,omitempty"` // with a TempURL instead of a token
	// Dynamic makes a ManifestPut create a dynamic large object.
	Dynamic bool `json:"dynamic,omitempty"`
	// Versioned and Policy apply to a container PUT.
	Versioned bool   `json:"versioned,omitempty"`
	Policy    string `json:"policy,omitempty"`
	// Archive is the container in which a new container keeps overwritten objects, and also
	// deleted ones if History is set.
	Archive model.Name `json:"archive,omitempty"`
	History bool       `json:"history,omitempty"`
	// Lifetime is the time, in whole seconds, after which the object of a PUT or POST expires;
	// 0 is never. With Absolute the client sends X-Delete-At instead of X-Delete-After.
	Lifetime time.Duration `json:"lifetime,omitempty"`
	Absolute bool          `json:"absolute,omitempty"`
	// Opened requests the object even if it has expired.
	Opened bool `json:"opened,omitempty"`
	// From is the source of a copy, in FromContainer. With Push the request is a COPY of the
	// source, otherwise a PUT of the step's object.
	FromContainer model.Name `json:"from_container,omitempty"`
	From          model.Name `json:"from,omitempty"`
	Push          bool       `json:"push,omitempty"`
	// Objects are those of a BulkDelete.
	Objects []model.Name `json:"objects,omitempty"`

	// Access is the action of an AccessProbe, and Role the user of a new token. With Forged the
	// request also has identity headers that describe the account's owner. With Service it also
	// has a valid token of that user in X-Service-Token.
	Access  Access `json:"access,omitempty"`
	Role    Role   `json:"role,omitempty"`
	Forged  bool   `json:"forged,omitempty"`
	Service Role   `json:"service,omitempty"`
}

// Cond is a condition on a request.
type Cond string

// Conditions. "Seen" is the validator that the client last received for the name; if there is
// none, the condition is omitted.
const (
	IfMatchSeen       Cond = "if-match-seen"
	IfMatchOther      Cond = "if-match-other" // an ETag that matches no value
	IfMatchAny        Cond = "if-match-any"
	IfNoneMatchSeen   Cond = "if-none-match-seen"
	IfNoneMatchOther  Cond = "if-none-match-other"
	IfNoneMatchAny    Cond = "if-none-match-any" // also on PUT: create only
	IfModifiedSeen    Cond = "if-modified-since-seen"
	IfUnmodifiedSeen  Cond = "if-unmodified-since-seen"
	IfUnmodifiedEpoch Cond = "if-unmodified-since-epoch"
)

// Count returns the number of steps, excluding the setup.
func (s *Script) Count() (n int) {
	for _, c := range s.Clients {
		n += len(c)
	}
	return n
}

// Save writes the script as JSON.
func (s *Script) Save(w io.Writer) error { return json.NewEncoder(w).Encode(s) }

// Load reads a script written by Save.
func Load(r io.Reader) (*Script, error) {
	s := &Script{}
	if err := json.NewDecoder(r).Decode(s); err != nil {
		return nil, fmt.Errorf("workload.Load: %w", err)
	}
	return s, nil
}
