package record

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Intent announces a transaction to the daemon that cleans up after it.
type Intent struct {
	Subject
	// Staged is the ID of the version that the transaction stores before it commits, or zero.
	Staged swift.Timestamp

	token  string
	queued swift.Timestamp
}

const queuePrefix = "intents-"

func (i Intent) name() string {
	return fmt.Sprintf("%s/%s/%d/%s%s", i.queued.Normal(), i.token, i.Policy, i.Staged.Normal(), i.Path)
}

// parseIntent is the inverse of Intent.name.
func parseIntent(name string) (i Intent, ok bool) {
	fields := strings.SplitN(name, "/", 7)
	if len(fields) < 6 {
		return i, false
	}
	queued, err1 := swift.ParseTimestamp(fields[0])
	policy, err2 := strconv.Atoi(fields[2])
	staged, err3 := swift.ParseTimestamp(fields[3])
	path := swift.Path{Account: fields[4], Container: fields[5], Object: strings.Join(fields[6:], "")}
	i = Intent{Subject{path, policy}, staged, fields[1], queued}
	return i, err1 == nil && err2 == nil && err3 == nil && i.name() == name
}

// row is a row of a queue, as the container server merges it.
type row struct {
	Name        string `json:"name"`
	CreatedAt   string `json:"created_at"`
	Size        int    `json:"size"`
	ContentType string `json:"content_type"`
	ETag        string `json:"etag"`
	Deleted     int    `json:"deleted"`
	Policy      int    `json:"storage_policy_index"`
}

func (i Intent) row() row {
	return row{Name: i.name(), CreatedAt: i.queued.Normal(), ContentType: "application/x-versioning-intent", ETag: swift.EmptyMD5}
}

// queue adds an intent. The subject of the first one in a batch chooses the container.
func (s *Store) queue(ctx context.Context, i Intent) error {
	if assert.Thorough() {
		parsed, ok := parseIntent(i.name())
		assert.That(ok && parsed.Subject == i.Subject, "the object-expirer finds the subject of an intent in its name", i.name())
	}
	return s.Intents.Add(ctx, i, func(ctx context.Context, all []Intent) error {
		rows := make([]row, len(all))
		for n, i := range all {
			rows[n] = i.row()
		}
		return s.merge(ctx, queuePrefix+all[0].digest()[:1], rows)
	})
}

// merge sends rows to a queue, whose servers create it if necessary.
func (s *Store) merge(ctx context.Context, queue string, rows []row) error {
	body, err := json.Marshal(rows)
	if err != nil {
		return err
	}
	req := s.NewRequest("UPDATE", swift.Path{Account: swift.RecordsAccount, Container: queue})
	req.Body, req.ContentLength = bytes.NewReader(body), int64(len(body))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(swift.BackendStoragePolicyIndex, "0")
	req.Header.Set(swift.BackendAllowPrivateMethods, "true")
	resp := s.Proxy.Serve(ctx, req)
	if resp.Discard(); !resp.OK() {
		return Unexpected(req, resp)
	}
	return nil
}

// Queues returns the names of the containers that have had intents.
func (s *Store) Queues(ctx context.Context) ([]string, error) {
	return s.list(ctx, swift.Path{Account: swift.RecordsAccount}, url.Values{"prefix": {queuePrefix}})
}

// Drain calls done for each intent in a queue that is older than before, oldest first, and removes those for which it returns true.
func (s *Store) Drain(ctx context.Context, queue string, before time.Time, done func(Intent) bool) error {
	query := url.Values{"end_marker": {swift.TimestampOf(before).Normal()}}
	for {
		names, err := s.list(ctx, swift.Path{Account: swift.RecordsAccount, Container: queue}, query)
		if err != nil || len(names) == 0 {
			return err
		}
		var finished []row
		for _, name := range names {
			if i, ok := parseIntent(name); ok && ctx.Err() == nil && done(i) {
				r := i.row()
				r.CreatedAt, r.Deleted = swift.TombstoneAfter(i.queued, s.Clock.Now()).Internal(), 1
				finished = append(finished, r)
			}
		}
		if len(finished) > 0 {
			if err := s.merge(ctx, queue, finished); err != nil {
				return err
			}
		}
		query.Set("marker", names[len(names)-1])
	}
}

// list returns the names on one page of a listing.
func (s *Store) list(ctx context.Context, p swift.Path, query url.Values) (names []string, err error) {
	req := s.NewRequest(http.MethodGet, p)
	req.RawQuery = "format=json&" + query.Encode()
	resp := s.Proxy.Serve(ctx, req)
	body, err := resp.ReadAll(maxBody)
	switch {
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusNoContent:
		return nil, nil
	case !resp.OK():
		return nil, Unexpected(req, resp)
	case err != nil:
		return nil, err
	}
	var entries []struct{ Name string }
	err = json.Unmarshal(body, &entries)
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names, err
}
