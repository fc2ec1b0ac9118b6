package notify

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"

	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
)

// sealPurpose separates the keys of entries from those of other sealed values.
const sealPurpose = "event"

// entry is the value of a row.
type entry struct {
	notification.Event
	// Rule is nil in the queue of the listeners.
	Rule *notification.Rule `json:"rule,omitempty"`
	// Doubt is nil in a closed row. In an open row, the event is only an intention.
	Doubt *doubt `json:"doubt,omitempty"`
}

// encode returns the value of the row for an entry, in base64. The entry is encrypted if the service has keys. Otherwise
// it is plain JSON, and omits the ETag and the user metadata so that they are not stored in plaintext.
func (s *Service) encode(e entry) string {
	if e.Rule != nil && !e.Rule.IsMinIO() { // its records lack these
		e.ContentType, e.Metadata, e.UserAgent = "", nil, ""
	}
	if s.keys != nil {
		return base64.RawURLEncoding.EncodeToString(s.keys.Seal(sealPurpose, e))
	}
	e.ETag, e.Metadata = "", nil
	text, _ := json.Marshal(e) // plain data
	return base64.RawURLEncoding.EncodeToString(text)
}

// decode is the inverse of encode. The service must have keys.
func (s *Service) decode(r rows.Row) (e entry, err error) {
	text, err := base64.RawURLEncoding.DecodeString(r.Value)
	if err == nil && len(text) > 0 && text[0] == '{' {
		err = json.Unmarshal(text, &e)
	} else if err == nil {
		err = s.keys.Open(sealPurpose, text, &e)
	}
	if err != nil {
		return e, fmt.Errorf("cannot read a queued event: %w; keep former secrets in retired_secrets of [filter:iam], or discard the backlog", err)
	}
	return e, nil
}

// newRow returns a row for an entry, named "<prefix><at>/<random>". It does not store the row.
func (s *Service) newRow(prefix string, at time.Time, e entry) rows.Row {
	return s.journal.NewRow(prefix, at, s.encode(e))
}
