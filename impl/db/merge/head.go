package merge

import (
	"maps"
	"net/http"
	"strings"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Head is the status and header of one replica's response to an ordinary HEAD or GET.
type Head struct {
	Status  int
	Header  http.Header
	Primary bool
}

func (h Head) timestamp(name string) swift.Timestamp {
	t, _ := swift.ParseTimestamp(h.Header.Get(name)) // zero if absent
	return t
}

// PutTimestamp is the time of the replica's last PUT or POST.
func (h Head) PutTimestamp() swift.Timestamp {
	if t := h.timestamp(swift.BackendPutTimestamp); !t.IsZero() {
		return t
	}
	return h.timestamp("X-Put-Timestamp") // of an account
}

// DeleteTimestamp is the time of the last DELETE of a container that the replica knows.
func (h Head) DeleteTimestamp() swift.Timestamp { return h.timestamp(swift.BackendDeleteTimestamp) }

// Live reports whether the replica shows the database. One that was created by rows ahead of its PUT
// does not count.
func (h Head) Live() bool {
	return h.Status/100 == 2 && (h.Header.Get("X-Put-Timestamp") == "" || !h.PutTimestamp().IsZero())
}

// Deleted reports whether the replica knows of a deletion, as opposed to lacking the database.
func (h Head) Deleted() bool {
	return h.Status == http.StatusNotFound && (!h.DeleteTimestamp().IsZero() || h.deletedAccount())
}

func (h Head) deletedAccount() bool {
	return strings.EqualFold(h.Header.Get("X-Account-Status"), "deleted")
}

// HasObjects reports whether a replica of a container counts any objects.
func (h Head) HasObjects() bool {
	n := h.Header.Get("X-Container-Object-Count")
	return n != "" && n != "0"
}

// Metadata returns the stored headers of the response, without timestamps.
func (h Head) Metadata() map[string]Value {
	out := map[string]Value{}
	for name, values := range h.Header {
		if IsMetadata(name) && len(values) > 0 && values[0] != "" {
			out[name] = Value{Text: values[0]}
		}
	}
	return out
}

// IsMetadata reports whether accounts or containers store the header with this canonical name.
func IsMetadata(name string) bool {
	switch name {
	case "X-Container-Read", "X-Container-Write", "X-Container-Sync-Key", "X-Container-Sync-To", "X-Versions-Location":
		return true
	}
	rest, ok := strings.CutPrefix(name, "X-Container-")
	if !ok {
		rest, ok = strings.CutPrefix(name, "X-Account-")
	}
	return ok && (strings.HasPrefix(rest, "Meta-") || strings.HasPrefix(rest, "Sysmeta-"))
}

// Existence is whether an account or container exists.
type Existence int

// A container whose DELETE is newer than its PUT still exists while it has objects. If the replicas
// disagree about that, only their merged rows can decide.
const (
	Absent Existence = iota
	Present
	DependsOnRows
)

// Exists merges the put and delete timestamps of the replicas.
func Exists(heads []Head, majority int) Existence {
	var live, objects, deletedAccount bool
	livePrimaries, deletedPrimaries := 0, 0
	for _, h := range heads {
		live, objects = live || h.Live(), objects || h.HasObjects()
		deletedAccount = deletedAccount || h.deletedAccount()
		switch {
		case h.Primary && h.Live():
			livePrimaries++
		case h.Primary && h.Deleted():
			deletedPrimaries++
		}
	}
	put, deleted := Timestamps(heads)
	switch {
	case !live:
		return Absent
	case !deletedAccount && !deleted.After(put):
		return Present
	case deletedPrimaries >= majority, !deletedAccount && !objects:
		return Absent
	case livePrimaries >= majority:
		return Present
	case deletedAccount: // a deleted account stays deleted, whatever it holds
		return Absent
	}
	return DependsOnRows
}

// Timestamps returns the newest put and delete timestamps of the replicas.
func Timestamps(heads []Head) (put, deleted swift.Timestamp) {
	for _, h := range heads {
		if t := h.PutTimestamp(); t.After(put) {
			put = t
		}
		if t := h.DeleteTimestamp(); t.After(deleted) {
			deleted = t
		}
	}
	return put, deleted
}

// CreatedAfter reports whether a replica's put timestamp and status_changed_at show a container that was created
// after a deletion. A POST advances only the put timestamp.
func CreatedAfter(put, statusChanged, deletion swift.Timestamp) bool {
	return put.Ticks() > deletion.Ticks() && statusChanged.Ticks() > deletion.Ticks()
}

// CreatedAfter applies the function of that name to the replica.
func (h Head) CreatedAfter(deletion swift.Timestamp) bool {
	return CreatedAfter(h.PutTimestamp(), h.timestamp(swift.BackendStatusChangedAt), deletion)
}

// SameMetadata reports whether all replicas that have the database, deleted or not, show the same
// metadata.
func SameMetadata(heads []Head) bool {
	var first map[string]Value
	for _, h := range heads {
		if !h.Live() && !h.Deleted() {
			continue
		}
		if m := h.Metadata(); first == nil {
			first = m
		} else if !maps.Equal(first, m) {
			return false
		}
	}
	return true
}

// Metadata merges the metadata of the replicas key by key, and omits removed keys.
func Metadata(reports []Report, majority int) (map[string]string, error) {
	timestamped, ok := mergeable(reports, majority)
	if ok {
		reports = timestamped
	}
	newest := map[string]Value{}
	for _, r := range reports {
		for name, v := range r.Metadata {
			if have, known := newest[name]; !known || v.Timestamp > have.Timestamp {
				newest[name] = v
			}
			assert.That(newest[name].Timestamp >= v.Timestamp, "the newest value or removal of a key wins")
		}
	}
	out := map[string]string{}
	for name, v := range newest {
		if !ok {
			values := make([]string, len(reports))
			for i, r := range reports {
				values[i] = r.Metadata[name].Text
			}
			var decided bool
			if v.Text, decided = vote(reports, values, majority); !decided {
				return nil, ErrUndecided
			}
		}
		if v.Text != "" {
			out[name] = v.Text
		}
	}
	return out, nil
}
