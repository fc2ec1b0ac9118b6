package record

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/queue/rows"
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

// name returns the name of the intent's row, which holds all its fields: "<queued>/<token>/<policy>/<staged
// ID>/<account>/<container>/<key>". The intent for a bucket has no key.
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

func (i Intent) row() rows.Row {
	return rows.Row{Name: i.name(), At: i.queued, Value: "application/x-versioning-intent"}
}

// intents returns the queue of intents in the named container. For "", it returns their account, which lists the
// queues.
func (s *Store) intents(queue string) rows.Queue {
	return rows.Queue{Proxy: s.Proxy, NewRequest: s.NewRequest, Path: swift.Path{Account: swift.RecordsAccount, Container: queue}}
}

// queue stores an intent. Concurrent intents are stored as one batch, in the container that is named after the first
// hexadecimal digit of the first intent's digest.
func (s *Store) queue(ctx context.Context, i Intent) error {
	if assert.Thorough() {
		parsed, ok := parseIntent(i.name())
		assert.That(ok && parsed.Subject == i.Subject, "the object-expirer finds the subject of an intent in its name", i.name())
	}
	return s.Intents.Add(ctx, i, func(ctx context.Context, all []Intent) error {
		list := make([]rows.Row, len(all))
		for n, i := range all {
			list[n] = i.row()
		}
		return s.intents(queuePrefix+all[0].digest()[:1]).Store(ctx, list...)
	})
}

// Queues returns the names of the containers that have had intents.
func (s *Store) Queues(ctx context.Context) (names []string, err error) {
	page, err := s.intents("").List(ctx, rows.Range{Prefix: queuePrefix})
	for _, r := range page.Rows {
		names = append(names, r.Name)
	}
	return names, err
}

// Drain calls done for each intent in a queue that is older than before, oldest first, and removes those for which it returns true.
func (s *Store) Drain(ctx context.Context, queue string, before time.Time, done func(Intent) bool) error {
	return s.intents(queue).Drain(ctx, rows.Range{Before: swift.TimestampOf(before).Normal()}, s.Clock.Now, func(page rows.Page) ([]rows.Row, error) {
		return slices.DeleteFunc(page.Rows, func(r rows.Row) bool {
			i, ok := parseIntent(r.Name)
			return !ok || ctx.Err() != nil || !done(i)
		}), nil
	})
}
