package events

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/s3/notification"
	ref "apus/sim/reference"
)

// Write is a request for a key.
type Write struct {
	*ref.Record
	tag   string
	found Presence
}

func (w *Write) deletes() bool { return w.Kind == ref.Delete || w.Kind == ref.DeleteSLO }

// acknowledged reports whether the request has succeeded. Swift responds to the deletion of a missing key with 404.
func (w *Write) acknowledged() bool {
	missing := w.Kind == ref.Delete && w.Swift && w.Result.Status == http.StatusNotFound
	return w.Result.OK() || missing && w.VersionID+w.IfMatch == ""
}

// refused reports whether the request has certainly changed nothing. The deletion of a large object has a status for each part.
func (w *Write) refused() bool {
	if w.Result.Indefinite() {
		return w.Effect == ref.Discarded
	}
	return !w.acknowledged() && w.Kind != ref.DeleteSLO
}

// version returns the ID of the version that the request has named or created, or "" if that is unknown.
func (w *Write) version() string {
	if w.Kind == ref.Copy || w.Kind == ref.GetPart { // it names a version of its source
		return w.Result.Fields[ref.VersionID]
	}
	return cmp.Or(w.VersionID, w.Result.Fields[ref.VersionID])
}

// names returns the events of which a request gives one if it takes effect.
func (h *History) names(w *Write) []notification.Name {
	one := func(n notification.Name) []notification.Name { return []notification.Name{n} }
	switch w.Kind {
	case ref.Put, ref.PutSLO, ref.PutDLO, ref.PutSymlink:
		if w.Form {
			return one(notification.Post)
		}
		return one(notification.Put)
	case ref.Copy, ref.Restore:
		return one(notification.Copy)
	case ref.GetPart:
		if !w.Swift {
			return one(notification.Copy)
		}
	case ref.Complete:
		return one(notification.Complete)
	case ref.PutTags:
		if w.Tagged {
			return one(notification.PutTagging)
		}
		return one(notification.DeleteTagging)
	case ref.Delete, ref.DeleteSLO:
		switch {
		case h.restores:
			return []notification.Name{notification.Delete, notification.Copy}
		case w.VersionID != "" || !h.versioned:
			return one(notification.Delete)
		case w.Result.OK() && !w.Swift && w.version() != "":
			return one(notification.Marker)
		}
		return []notification.Name{notification.Delete, notification.Marker}
	}
	return nil
}

// presence returns whether a conditional deletion, or that of a version, has found something. Other writes need nothing.
func (h *History) presence(w *Write) Presence {
	switch {
	case w.Kind == ref.DeleteSLO: // its report counts a missing object as a success
		return Unknown
	case w.Kind != ref.Delete || w.VersionID+w.IfMatch == "":
		return Present
	case w.found != Unknown || w.VersionID == "" || w.VersionID == ref.Null || !h.Strong || h.expires:
		return w.found
	}
	found := Unknown
	for _, o := range h.writesOf(w.Key) {
		switch removes := o.deletes() && o.VersionID != ""; {
		case o == w || o.Start.After(w.End):
		case removes && o.VersionID == w.VersionID && o.acknowledged() && o.End.Before(w.Start):
			return Absent
		case removes && (o.VersionID == w.VersionID || o.VersionID == ref.Null):
			return Unknown
		case o.acknowledged() && o.version() == w.VersionID && o.End.Before(w.Start) && h.deletions == 0:
			found = Present
		}
	}
	return found
}

// content returns the ETag and the size of the object that a request has created. They are "" and -1 if they are unknown.
func (h *History) content(w *Write) (etag string, size int) {
	etag, size = w.Result.Fields[ref.ETag], -1
	switch w.Kind {
	case ref.Put:
		if !w.Corrupt {
			return ref.Generate(w.Step, w.Size).MD5, w.Size
		}
		return "", -1 // Swift does not verify a superseded body
	case ref.Complete:
		size = 0
		for _, p := range w.Parts {
			n, known := h.sizes[p.ETag]
			if size += n; !known {
				return etag, -1
			}
		}
	case ref.Copy:
		if n, known := h.sizes[etag]; known {
			size = n
		}
	case ref.Delete, ref.DeleteSLO, ref.Restore: // the response does not describe the object that is back
		return "", -1
	}
	return etag, size
}

// mismatch returns why an event does not describe a write, or "".
func (h *History) mismatch(e Event, w *Write) string {
	version, isNull := w.version(), func(id string) bool { return id == "" || id == ref.Null }
	switch {
	case !slices.Contains(h.names(w), e.Name):
		return fmt.Sprintf("the request can only give %v", h.names(w))
	case version != "" && !h.isNameOf(e.Version, w):
		return "the version is " + version
	case !h.versioned && !isNull(e.Version):
		return "the bucket has no versions"
	case !e.Name.Creates():
		return ""
	}
	switch etag, size := h.content(w); {
	case e.ETag == "" && w.Result.Status == http.StatusAccepted: // a newer write has superseded it, so Swift has not read its body
	case e.Size == nil && e.ETag == etag && h.repeatsReplaced(w):
	case e.ETag == "" || etag != "" && e.ETag != etag:
		return "the ETag is " + etag
	case e.Size == nil || size >= 0 && *e.Size != size:
		return fmt.Sprint("the size is ", size)
	}
	return ""
}

// isNameOf reports whether an event may have an ID for the version of a write. The Swift API calls the null version by its timestamp,
// which no write has got as the ID of a new version.
func (h *History) isNameOf(id string, w *Write) bool {
	switch version := w.version(); {
	case version == ref.Null:
		return id == "" || id == ref.Null || id == w.SentID
	case id == ref.Null && w.Swift && w.VersionID != "":
		return !slices.ContainsFunc(h.writesOf(w.Key), func(o *Write) bool {
			isNew := o.VersionID == "" || o.Kind == ref.Copy
			return isNew && o.version() == version
		})
	default:
		return id == version
	}
}

// repeats reports whether a request is a completion whose object another request may have stored.
func (h *History) repeats(w *Write) bool {
	return w.Kind == ref.Complete && slices.ContainsFunc(h.writes, func(o *Write) bool {
		return o != w && o.Kind == ref.Complete && o.Upload == w.Upload && !o.Start.After(w.End)
	})
}

// repeatsReplaced reports whether that object may also be gone. Nothing then records its size.
func (h *History) repeatsReplaced(w *Write) bool {
	isFirst := func(o *Write) bool { return o.Kind == ref.Complete && o.Upload == w.Upload }
	writes := h.writesOf(w.Key)
	i := slices.IndexFunc(writes, isFirst)
	return i >= 0 && h.repeats(w) && slices.ContainsFunc(writes, func(o *Write) bool {
		return !isFirst(o) && !o.Start.After(w.End) && (!o.acknowledged() || !o.End.Before(writes[i].Start))
	})
}

// Lost returns an error if an acknowledged write lacks an event at a target.
func (h *History) Lost(target string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.Rules {
		for _, w := range h.writes {
			names := h.names(w)
			due := w.acknowledged() && names != nil && r.Target == target && r.selects(w.Key, names...) && h.covers(r, w) && h.presence(w) == Present
			if due && !slices.ContainsFunc(h.taken(r, w.Key), func(e Event) bool { return e.Tag == w.tag && h.mismatch(e, w) == "" }) {
				return fmt.Errorf("%v has given no event %v for the rule %v", w, names, r)
			}
		}
	}
	return nil
}

// Late returns an error if a target was first sent the event of an acknowledged write more than some time after that.
func (h *History) Late(target string, limit time.Duration) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.writes {
		i := slices.IndexFunc(h.events, func(e Event) bool { return e.Target == target && e.Tag == w.tag && e.Key == w.Key })
		if i >= 0 && w.acknowledged() && h.events[i].At.Sub(w.End) > limit {
			return fmt.Errorf("%s was sent %v only %v after %v", target, h.events[i], h.events[i].At.Sub(w.End), w)
		}
	}
	return nil
}

// Phantom returns an error if an event describes no write, whether or not its target has accepted it.
func (h *History) Phantom() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range h.events {
		i := slices.IndexFunc(h.Rules, func(r *Rule) bool { return r.ID == e.Rule && r.Target == e.Target && r.MinIO == e.MinIO })
		if i < 0 || !h.Rules[i].selects(e.Key, e.Name) {
			return fmt.Errorf("%s has got %v, which is outside the rules %v", e.Target, e, h.Rules)
		}
		if why := h.unexplained(e, h.Rules[i]); why != "" {
			return fmt.Errorf("%s has got %v, but %s", e.Target, e, why)
		}
	}
	return nil
}

// unexplained returns why no write explains an event, or "". The event of a deletion that a proxy has found by reading names no request.
func (h *History) unexplained(e Event, r *Rule) string {
	if e.Name == notification.Expire || e.Name == notification.ExpireMarker {
		if !h.expires {
			return "the bucket has had no lifecycle rules and no expiry times"
		}
		return ""
	}
	why := "no client has sent such a request"
	for _, w := range h.writes {
		ofSegment := w.deletes() && e.Name != notification.Copy && w.Key != e.Key && slices.Contains(h.segments, e.Key)
		applied := slices.ContainsFunc(r.possible, func(s span) bool {
			return (w.Result.Indefinite() || !w.End.Before(s.from)) && (s.to.IsZero() || w.Start.Before(s.to))
		})
		switch {
		case w.Start.After(e.At):
		case ofSegment && (e.Tag == w.tag && !w.refused() || w.Async || e.Tag == "" && w.Result.Indefinite()):
			return ""
		case w.Key != e.Key || e.Tag != w.tag && (e.Tag != "" || !w.deletes()):
		case h.mismatch(e, w) != "":
			why = fmt.Sprintf("for %v %s", w, h.mismatch(e, w))
		case w.refused():
			why = fmt.Sprintf("%v has changed nothing", w)
		case h.presence(w) == Absent:
			why = fmt.Sprintf("%v has found nothing to delete", w)
		case !applied:
			why = fmt.Sprintf("the bucket had no such rule during %v", w)
		default:
			return ""
		}
	}
	return why
}
