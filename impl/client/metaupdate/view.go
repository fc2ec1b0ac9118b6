package metaupdate

import (
	"errors"
	"net/http"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Errors of Inspect and Update.
var (
	ErrNotFound   = errors.New("the object does not exist")
	ErrNoMajority = errors.New("no majority of the primary nodes is available for the object")
	ErrInvalid    = errors.New("the object servers reject the metadata")
	ErrDeleted    = errors.New("the object was deleted during the update, which a replica may have stored")
	ErrContended  = errors.New("other updates of the object's metadata keep interfering")
)

// Response is one primary node's response. Its Status is 0 if the node did not respond.
type Response struct {
	Status int
	Header http.Header
}

// ExclusiveHeader in a POST makes an apus object server echo it in the response, as a promise
// that it accepts at most one POST for each timestamp.
const ExclusiveHeader = "X-Backend-Exclusive-Post"

// View is the state of an object according to a majority of its primary nodes.
type View struct {
	// Object is the HEAD response's header of a node with the newest data; nil if the object does not exist.
	Object http.Header
	// Metadata is the newest metadata: the headers that a POST replaces.
	Metadata http.Header
	// Deleted is the timestamp of the newest tombstone, if any.
	Deleted swift.Timestamp
	// Everywhere is set if every primary node has responded and has the newest data.
	Everywhere bool

	responses []Response
	at        swift.Timestamp // of Metadata
	write     string          // its PhaseHeader; empty if it has no phase
	holders   int             // nodes that can accept a POST
	current   int             // nodes whose metadata has the timestamp at
	agreeing  int             // nodes that have exactly this write
}

// Inspect merges the responses of all primary nodes to a HEAD.
func Inspect(responses []Response) (*View, error) {
	v := &View{responses: responses}
	var newest http.Header
	responded := 0
	for _, r := range responses {
		switch {
		case r.Status == http.StatusNotFound:
			if at := timestamp(r.Header); at.After(v.Deleted) {
				v.Deleted = at
			}
		case r.Status/100 == 2:
			v.holders++
			if v.Object == nil || DataTimestamp(r.Header).After(DataTimestamp(v.Object)) {
				v.Object = r.Header
			}
			if newest == nil || supersedes(r.Header, newest) {
				newest = r.Header
			}
		default:
			continue
		}
		responded++
	}
	if responded < v.majority() {
		return nil, ErrNoMajority
	}
	if v.Object == nil || !DataTimestamp(v.Object).After(v.Deleted) {
		v.Object = nil
		return v, nil
	}
	v.Metadata, v.at, v.write = Metadata(newest), timestamp(newest), writeOf(newest)
	v.count()
	assert.That(0 < v.agreeing && v.agreeing <= v.current && v.current <= v.holders, "the newest metadata is that of a node with the object")
	return v, nil
}

func (v *View) count() {
	v.Everywhere = true
	for _, r := range v.responses {
		v.Everywhere = v.Everywhere && v.hasData(r)
		if r.Status/100 == 2 && timestamp(r.Header) == v.at {
			v.current++
			if writeOf(r.Header) == v.write {
				v.agreeing++
			}
		}
	}
}

// Values returns the values of a header in the responses of all replicas, including stale ones.
func (v *View) Values(name string) (values []string) {
	for _, r := range v.responses {
		values = append(values, r.Header.Values(name)...)
	}
	return values
}

// OnMajority reports whether the object exists on enough nodes to be updated.
func (v *View) OnMajority() bool { return v.Object != nil && v.holders >= v.majority() }

// Substitute chooses the nodes for an update, given the responses to a HEAD of n primaries and
// then of some handoffs. It returns n indexes, in which a primary that lacks the newest data
// is replaced by a handoff that has it.
func Substitute(responses []Response, n int) []int {
	var newest swift.Timestamp // of data or a tombstone
	for _, r := range responses {
		if at := DataTimestamp(r.Header); at.After(newest) {
			newest = at
		}
	}
	current := func(i int) bool { return accepted(responses[i]) && DataTimestamp(responses[i].Header) == newest }
	chosen, handoff := make([]int, n), n
	for i := range chosen {
		for handoff < len(responses) && !current(handoff) {
			handoff++
		}
		if chosen[i] = i; !current(i) && handoff < len(responses) {
			chosen[i] = handoff
			handoff++
		}
	}
	return chosen
}

func (v *View) majority() int { return swift.Majority(len(v.responses)) }

func (v *View) hasData(r Response) bool {
	return r.Status/100 == 2 && DataTimestamp(r.Header) == DataTimestamp(v.Object)
}

// converged reports whether the metadata can no longer be superseded by an older state, and no
// node that responded has a different write with the same timestamp, which replication would
// never resolve.
func (v *View) converged() bool {
	return v.write == "" || v.committed() && v.agreeing == v.current
}

// committed reports whether a majority has the same commit.
func (v *View) committed() bool { return phaseOf(v.write) == commit && v.agreeing >= v.majority() }

// supersedes reports whether the metadata in a takes precedence over that in b.
func supersedes(a, b http.Header) bool {
	if order := timestamp(a).Compare(timestamp(b)); order != 0 {
		return order > 0
	}
	if phaseOf(writeOf(a)) == commit && phaseOf(writeOf(b)) == abort {
		return true
	}
	return DataTimestamp(a) == timestamp(a) // a PUT voids metadata that is not newer
}

// timestamp returns the newest of the object's timestamps, or zero if the header has none.
func timestamp(h http.Header) swift.Timestamp {
	at, _ := swift.ParseTimestamp(h.Get(swift.BackendTimestamp))
	return at
}

// DataTimestamp returns the timestamp of the PUT that a response's header describes.
func DataTimestamp(h http.Header) swift.Timestamp {
	if at, err := swift.ParseTimestamp(h.Get(swift.BackendDataTimestamp)); err == nil {
		return at
	}
	return timestamp(h)
}
