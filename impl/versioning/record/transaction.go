package record

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/versioning/decision"
)

// Applier makes the writes that effects describe.
type Applier interface {
	// Apply returns nil once a quorum has the effect or a later write, and its row.
	Apply(context.Context, decision.Effect) error
	// Applied reports whether a quorum has the effect or a later write. Its row may still be missing.
	Applied(context.Context, decision.Effect) (bool, error)
}

// Errors of Applier.Apply.
var (
	// ErrFinished means that another request has applied all effects.
	ErrFinished = errors.New("the write has been finished")
	// ErrVoid means that the effect can never be applied, for example because its bucket is gone. The record is then deleted, or it would block the key.
	ErrVoid = errors.New("the write cannot take effect")
	// ErrNoContainer is an ErrVoid for an effect whose container has been deleted.
	ErrNoContainer = fmt.Errorf("%w: its container has been deleted", ErrVoid)
)

// ErrUnfinished marks the errors that occur in applying the effects of an earlier write.
var ErrUnfinished = errors.New("cannot finish the last write")

// ErrContended is returned by a transaction that has lost too many races. It has not committed.
var ErrContended = errors.New("other writes keep committing first")

// IsFull reports whether an error is the refusal of the request's own write for lack of space.
func IsFull(err error) bool {
	var refused *rows.StatusError
	return errors.As(err, &refused) && refused.Status == http.StatusInsufficientStorage && !errors.Is(err, ErrUnfinished)
}

const (
	maxAttempts = 24
	// maxUnknown limits the swaps of a transaction that too few nodes respond to.
	maxUnknown = 4
	firstPause = 2 * time.Millisecond
	maxPause   = 200 * time.Millisecond
	// maxReadAge is how long the state from Begin is used. The swap would detect any write that has a record,
	// but not one by an earlier release.
	maxReadAge = 250 * time.Millisecond
)

// Transaction is one write. It is not safe for concurrent use.
type Transaction struct {
	// Reserve is the swift.BackendUseReserve of the commit. Its effects must then fit, so it is empty unless they free space.
	Reserve string

	store   *Store
	subject Subject
	applier Applier
	token   string

	base      *record // nil until it has been read and finished
	reads     int
	announced bool
	// unsettled holds the swaps that may have succeeded.
	unsettled []proposal
	committed bool
}

// proposal is a swap that the transaction has attempted. base and token are the names of the old and the new record.
// chosen is called once the swap is known to have succeeded.
type proposal struct {
	base, token string
	effects     []decision.Effect
	chosen      func()
}

// Transaction returns a new transaction.
func (s *Store) Transaction(of Subject, a Applier) *Transaction {
	const tokenLength = 13 // 65 bits
	return &Transaction{store: s, subject: of, applier: a, token: rand.Text()[:tokenLength]}
}

// Begin reads the record and finishes its effects. What the caller reads afterwards includes every committed write.
func (t *Transaction) Begin(ctx context.Context) error {
	t.base = nil
	t.reads++
	for attempt := range maxAttempts {
		r, err := t.store.load(ctx, t.subject)
		if err == nil && r.undecided {
			err = t.settle(ctx, r)
		} else if err == nil {
			err = t.finish(ctx, r)
		}
		if !errors.Is(err, errConflict) {
			if err == nil {
				t.base = r
			}
			if err == nil && t.reads > 1 { // it has competitors, whose promises its own would break
				r.newest = nil
			}
			return err
		}
		if err := pause(ctx, attempt); err != nil {
			return err
		}
	}
	return ErrContended
}

// Token returns the random name of the transaction.
func (t *Transaction) Token() string { return t.token }

// Reads returns how often the record has been read. What the caller has read before the last time may be out of date.
func (t *Transaction) Reads() int { return t.reads }

// Position returns a value that changes with every commit, as of Begin or of the transaction's own commit.
func (t *Transaction) Position() string { return t.base.at.Normal() }

// Committed reports whether the transaction is known to have committed.
func (t *Transaction) Committed() bool { return t.committed }

// MayCommit reports whether the transaction has committed or may yet.
func (t *Transaction) MayCommit() bool { return t.committed || len(t.unsettled) > 0 }

// settle serves an undecided record, which may be on a minority of the replicas. Its effects must not be applied while
// it can still lose to another record, so settle commits them again in a new one. It returns errConflict even on
// success, which makes Begin read the record again.
func (t *Transaction) settle(ctx context.Context, r *record) error {
	effects, err := t.store.effects(ctx, t.subject, r)
	if err == nil {
		_, err = t.swap(ctx, r, t.nextToken(false), swift.CommittedReserve, effects)
	}
	if err == nil {
		return errConflict
	}
	return err
}

// finish applies the effects of the record r, unless that has been done. Effects are applied in order, so it is enough
// to check the last one. If an effect can never be applied, the record is deleted, and finish returns errConflict so
// that Begin reads again.
func (t *Transaction) finish(ctx context.Context, r *record) error {
	if r.last.Action == "" {
		return nil
	}
	if applied, err := t.applier.Applied(ctx, r.last); applied || err != nil {
		return err
	}
	effects, err := t.store.effects(ctx, t.subject, r)
	if err == nil {
		err = t.apply(ctx, r, effects)
	}
	if errors.Is(err, ErrVoid) {
		return errConflict
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrUnfinished, err)
	}
	return nil
}

// apply applies the effects of the record r in order. If one can never be applied (ErrVoid), it deletes r, which would
// otherwise block the key. r is nil if a later record may have replaced it; nothing is deleted then.
func (t *Transaction) apply(ctx context.Context, r *record, effects []decision.Effect) error {
	for _, e := range effects {
		switch err := t.applyOne(ctx, e); {
		case errors.Is(err, ErrFinished):
			return nil
		case errors.Is(err, ErrVoid) && r != nil:
			if failed := t.store.retire(ctx, t.subject, r); failed != nil {
				return failed
			}
			return err
		case err != nil:
			return err
		}
	}
	return nil
}

// applyOne applies an effect. If two transactions do so at once, each can fail because too few nodes accept its write,
// although together they reach all nodes. So after a failure, applyOne checks whether the effect is stored all the
// same, and then only sends its row.
func (t *Transaction) applyOne(ctx context.Context, e decision.Effect) error {
	err := t.applier.Apply(ctx, e)
	if refused := (*rows.StatusError)(nil); !errors.As(err, &refused) || errors.Is(err, ErrVoid) || !e.HasRow() {
		return err
	}
	if applied, _ := t.applier.Applied(ctx, e); !applied || e.Action == decision.List { // the first error says more
		return err
	}
	return t.applier.Apply(ctx, decision.Effect{Action: decision.List, Target: e.Target, At: e.At})
}

// Announce queues an intent, so that the object-expirer cleans up if this proxy does not finish the transaction. staged
// is the ID of the version that the transaction is about to store, or zero. With zero, Announce does nothing if the
// transaction has already queued an intent.
func (t *Transaction) Announce(ctx context.Context, staged swift.Timestamp) error {
	if t.announced && staged.IsZero() {
		return nil
	}
	err := t.store.queue(ctx, Intent{Subject: t.subject, Staged: staged, token: t.token, queued: swift.TimestampOf(t.store.Clock.Now())})
	t.announced = t.announced || err == nil
	return err
}

// nextToken returns a name for a record that this transaction is about to write: the transaction's token, a sign and
// six random characters, such as "N4XQ7KD2MZP5A+R3TB6W". The sign is "+" if the record has this transaction's own
// effects, and "-" otherwise. InHistory relies on the sign.
func (t *Transaction) nextToken(own bool) string {
	const length = 6
	return t.token + map[bool]string{true: "+", false: "-"}[own] + rand.Text()[:length]
}

// swap is Store.swap, but first ensures that the transaction has an intent, by which the object-expirer finds the
// record.
func (t *Transaction) swap(ctx context.Context, base *record, token, reserve string, effects []decision.Effect) (*record, error) {
	if err := t.Announce(ctx, swift.Timestamp{}); err != nil {
		return nil, err
	}
	return t.store.swap(ctx, t.subject, base, token, reserve, effects)
}

// Commit calls decide until its effects have been committed, applies them, and returns that call's result. decide reads the
// state and may be called several times. A result without effects is returned once the state is known to have been current.
func Commit[R any](ctx context.Context, t *Transaction, decide func() (R, []decision.Effect, error)) (result R, err error) {
	for attempt := range maxAttempts {
		if attempt > 0 || t.base == nil || t.base.age.Elapsed() > maxReadAge {
			if err := t.Begin(ctx); err != nil {
				return result, err
			}
		}
		if done, err := t.resolve(ctx); done || err != nil {
			return result, err
		}
		decided, effects, err := decide()
		if err != nil {
			return result, err
		}
		switch err := t.propose(ctx, effects, func() { result = decided }); {
		case errors.Is(err, errUnknown) && len(t.unsettled) < maxUnknown, errors.Is(err, errConflict):
		default:
			return result, err
		}
		if err := pause(ctx, attempt); err != nil {
			return result, err
		}
	}
	return result, ErrContended
}

// resolve finds out whether one of the transaction's swaps with an unknown outcome has succeeded, by looking for its
// token in the history of the record. If so, it applies that swap's effects and returns true. A swap that is not in the
// history can no longer succeed once the transaction has committed again, because that commit takes a higher Paxos
// ballot.
func (t *Transaction) resolve(ctx context.Context) (committed bool, err error) {
	for _, p := range t.unsettled {
		if t.base.follows(p.token) {
			t.committed = true
			p.chosen()
			return true, t.apply(ctx, nil, p.effects) // whoever has finished them has not waited for the last row
		}
	}
	if len(t.unsettled) > 0 && !t.base.follows(t.unsettled[0].base) {
		return false, fmt.Errorf("%w: the history of the record does not reach back to it", errUnknown)
	}
	return false, nil
}

// propose makes one attempt to commit effects, and applies them if it succeeds. It calls chosen once they are
// committed. If there are no effects and no earlier swap has an unknown outcome, it writes nothing: it only reads the
// record again, to confirm that the decision was made on the current state.
func (t *Transaction) propose(ctx context.Context, effects []decision.Effect, chosen func()) error {
	if len(effects) == 0 && len(t.unsettled) == 0 {
		now, err := t.store.load(ctx, t.subject)
		if err == nil && (now.undecided || now.name() != t.base.name()) {
			return errConflict
		}
		chosen()
		return err
	}
	if err := t.sendLastRow(ctx, effects); err != nil {
		return err
	}
	if err := assert.Check(!t.base.undecided, "a commit builds on a record that can no longer lose", t.base.at); err != nil {
		return err
	}
	p := proposal{t.base.name(), t.nextToken(len(effects) > 0), effects, chosen}
	next, err := t.swap(ctx, t.base, p.token, t.Reserve, effects)
	if errors.Is(err, errUnknown) {
		t.unsettled = append(t.unsettled, p)
	}
	if err != nil {
		return err
	}
	if err := assert.Check(next.at.Ticks() > t.base.at.Ticks(), "a record is dated after the one that it replaces", t.base.at, next.at); err != nil {
		return err
	}
	t.base, t.unsettled, t.committed = next, nil, len(effects) > 0
	chosen()
	return t.apply(ctx, next, effects)
}

// sendLastRow repeats the container update of the record's last effect, before the record is replaced or deleted. The
// object servers may have stored that effect and crashed before they sent its row, and without the record nothing would
// tell that the row is missing. next are the effects about to be committed, which may write the same row anyway.
func (t *Transaction) sendLastRow(ctx context.Context, next []decision.Effect) error {
	last := t.base.last
	writesSameRow := func(e decision.Effect) bool {
		return e.Target == last.Target && e.HasRow() && e.Action != decision.Post
	}
	switch {
	case !last.HasRow():
		return nil
	case t.committed: // the effect is this transaction's, which has waited for the row
		return nil
	case slices.ContainsFunc(next, writesSameRow):
		return nil
	}
	err := t.applier.Apply(ctx, decision.Effect{Action: decision.List, Target: last.Target, At: last.At})
	if errors.Is(err, ErrVoid) { // no listing will ever take it
		return nil
	}
	return err
}

// Retire deletes the record that the transaction has read or committed. Its effects must have been applied.
func (t *Transaction) Retire(ctx context.Context) error {
	if !t.base.exists {
		return nil
	} else if err := t.sendLastRow(ctx, nil); err != nil {
		return err
	}
	return t.store.retire(ctx, t.subject, t.base)
}

// Resume makes t stand for the transaction that has queued an intent, so that InHistory looks for that transaction's
// commits. The proxy that began it may still be at work.
func (t *Transaction) Resume(i Intent) { t.token, t.announced = i.token, true }

// InHistory reports whether the record shows that the transaction has committed, and whether it has written the record last.
func (t *Transaction) InHistory() (committed, last bool) {
	own := func(name string) bool { return strings.HasPrefix(name, t.token+"+") }
	return slices.ContainsFunc(t.base.history, own), strings.HasPrefix(t.base.name(), t.token)
}

// pause waits before another attempt, for a random time that doubles with each.
func pause(ctx context.Context, attempt int) error {
	if attempt == 0 {
		return nil
	}
	return host.Sleep(ctx, mrand.N(min(firstPause<<attempt, maxPause)))
}
