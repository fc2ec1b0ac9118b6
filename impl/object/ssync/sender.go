package ssync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/rare"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// Sender sends objects to other devices. It keeps no state between jobs and may run several
// concurrently.
type Sender struct {
	host *host.Host
	cfg  Config
}

// NewSender returns a Sender. It opens no connection.
func NewSender(h *host.Host, cfg Config) *Sender { return &Sender{h, cfg} }

// Send runs a job, and returns promptly when ctx ends. If there is nothing to offer, it does
// not contact the receiver.
//
// It returns an error if not everything was compared or sent; the receiver may have accepted
// part of the data. The error is ErrBusy if the receiver accepts no replication at the moment,
// ErrUnread if the only problem is local, and ErrUpdatesFailed if the updates failed but the
// receiver still responds to missing checks.
func (s *Sender) Send(ctx context.Context, j Job) (Result, error) {
	w := &session{Job: &j, s: s, ctx: ctx, offers: j.Device.Offers(j.Policy, j.Partition, j.Suffixes)}
	w.offers.Prefs, w.offers.Orphaned = j.choice(), j.Orphaned
	for {
		first, ok := w.next()
		if !ok || ctx.Err() != nil {
			break
		}
		if err := w.exchange(first); err != nil {
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}
			return w.result, swift.E("ssync.Send", w.target(), swift.Other, errors.Join(err, w.readErr))
		}
	}
	err := context.Cause(ctx)
	if err == nil && w.readErr != nil {
		err = fmt.Errorf("%w: %w", ErrUnread, w.readErr)
	}
	if err != nil {
		return w.result, swift.E("ssync.Send", w.target(), swift.Other, err)
	}
	return w.result, nil
}

// ErrUnread means that some local data could not be read. Everything else was synced.
var ErrUnread = errors.New("some local objects could not be read")

// session is the state of a running job.
type session struct {
	*Job
	s       *Sender
	ctx     context.Context
	offers  *diskfile.Offers
	readErr error // the first local read error
	result  Result

	batch     []item // objects in the current exchange
	lines     int    // number of offer lines sent for batch
	confirmed bool   // the receiver has confirmed the updates for batch

	oldReceiver bool             // the other device runs Swift before 2.32; see portableOffers
	repeat      []diskfile.Offer // to be offered again
}

// item is an object in an exchange.
type item struct {
	diskfile.Offer
	want   Want
	proved bool // the receiver has the offered version, or will have once the exchange succeeds
}

func (w *session) target() string {
	return w.To.ReplicationAddr() + "/" + w.To.Device + "/" + strconv.FormatUint(uint64(w.Partition), 10)
}

// next returns the next object to offer.
func (w *session) next() (diskfile.Offer, bool) {
	if len(w.repeat) > 0 {
		o := w.repeat[0]
		w.repeat = w.repeat[1:]
		return o, true
	}
	for {
		o, ok, err := w.offers.Next()
		switch {
		case err != nil:
			if w.readErr == nil {
				w.readErr = err
			}
		case !ok || w.Only == nil || w.Only(o.Hash):
			return o, ok
		}
	}
}

// exchange makes one SSYNC request, for at most cfg.Batch objects.
func (w *session) exchange(first diskfile.Offer) error {
	c, err := w.s.connect(w.ctx, w.Job)
	if err != nil {
		return err
	}
	defer c.close()
	w.batch, w.lines, w.confirmed = w.batch[:0], 0, false
	before := w.result
	err = w.sendOffers(c, first)
	if err == nil {
		err = w.readWanted(c)
	}
	if err == nil && (!w.CheckOnly || slices.ContainsFunc(w.batch, w.sends)) {
		if err = w.sendUpdates(c); err != nil {
			rare.SsyncNotTaken.Hit()
			err = fmt.Errorf("%w: %w", ErrUpdatesFailed, c.withRemoteError(err))
			return errors.Join(err, w.prove(func(it *item) bool { return it.want == 0 }))
		}
	}
	if err != nil {
		if err = c.withRemoteError(err); w.oldReceiver || !rejectsOffsets(c.remoteErr) {
			return err
		}
		w.oldReceiver, w.result = true, before
		for _, it := range w.batch {
			w.repeat = append(w.repeat, it.Offer)
		}
		return nil
	}
	assert.That(w.result.Lacking() >= 0, "an exchange sends only objects that the receiver wants", w.result)
	c.finish()
	return w.prove(func(it *item) bool { return it.proved })
}

// ErrUpdatesFailed means that the receiver completed the missing check but did not confirm the
// updates.
var ErrUpdatesFailed = errors.New("the receiver did not accept all updates")

// flushEvery is the number of offers between flushes. Flushing lets the receiver check them
// concurrently, and keeps it from timing out if the local disk is slow.
const flushEvery = 100

// sendOffers sends the offers of the missing check.
func (w *session) sendOffers(c *conn, o diskfile.Offer) error {
	c.writeLine(missingStart)
	for ok := true; ok; o, ok = w.next() {
		if o.Unconfirmed && !c.acceptsNondurable {
			continue
		}
		w.batch = append(w.batch, item{Offer: o})
		if o.Deleted {
			w.result.Tombstones++
		} else {
			w.result.Objects++
		}
		// A receiver that is offered a durable fragment makes its own durable, and a
		// check-only job must change nothing.
		checking := w.CheckOnly && w.Fragment != nil && c.acceptsNondurable && !o.Deleted
		offer := Offer{Hash: o.Hash, Data: o.Data, Meta: o.Meta, ContentType: o.ContentType, Nondurable: o.Unconfirmed || checking}
		lines := []Offer{offer}
		if !c.acceptsOffsets {
			lines = portableOffers(offer, w.oldReceiver)
		}
		for _, line := range lines {
			if assert.Thorough() {
				assertReadBack(line)
			}
			c.out.Write(AppendOffer(c.out.AvailableBuffer(), line))
			c.writeLine("")
			w.lines++
		}
		if len(w.batch)%flushEvery == 0 {
			if err := c.out.Flush(); err != nil {
				return err
			}
		}
		if len(w.batch) >= perturb.Choose(perturb.SsyncBatchOfOne, w.s.cfg.Batch, 1) {
			break
		}
	}
	c.writeLine(missingEnd)
	return c.out.Flush()
}

// assertReadBack parses the line for an offer.
func assertReadBack(o Offer) {
	read, err := ParseOffer(AppendOffer(nil, o))
	if o.Meta == o.Data { // such a line has no content type
		o.ContentType = o.Data
	}
	assert.That(err == nil && read == o, "an offer is read as it was written", err, read, o)
}

// readWanted reads the receiver's list of wanted objects.
func (w *session) readWanted(c *conn) error {
	if err := c.expect(missingStart); err != nil {
		return err
	}
	at := 0
	for n := 0; ; n++ {
		line, err := c.read()
		if err != nil {
			return err
		}
		if string(line) == missingEnd {
			break
		}
		if n == w.lines {
			return fmt.Errorf("%w: the receiver wants more than the %d objects that were offered", errLine, n)
		}
		hash, want, err := ParseWanted(line)
		if err != nil {
			return err
		}
		if at = w.find(hash, at); at < 0 {
			return fmt.Errorf("%w: %s was not offered", errLine, hash)
		}
		w.batch[at].want |= want
	}
	for i := range w.batch {
		switch it := &w.batch[i]; {
		case it.want == 0:
			it.proved = true
		case it.want&WantData != 0:
			w.result.Missing++
		default:
			w.result.Outdated++
		}
	}
	return nil
}

// find returns the index of an object in the batch, or -1. It starts at from, because the
// receiver lists objects in the order of the offers.
func (w *session) find(hash swift.Hash, from int) int {
	for i := range w.batch {
		if at := (from + i) % len(w.batch); w.batch[at].Hash == hash {
			return at
		}
	}
	return -1
}

// sends reports whether the receiver wants an object that the job may send.
func (w *session) sends(it item) bool {
	return it.want != 0 && (!w.CheckOnly || w.SendTombstones && it.Deleted)
}

// sendUpdates sends the wanted objects and waits for the confirmation.
func (w *session) sendUpdates(c *conn) error {
	c.writeLine(updatesStart)
	var sent int64
	for i := range w.batch {
		it := &w.batch[i]
		if !w.sends(*it) {
			continue
		}
		err := w.send(c, it)
		if it.proved {
			sent++
		}
		if err == nil {
			err = c.out.Flush()
		}
		if err != nil {
			return err
		}
	}
	c.writeLine(updatesEnd)
	if err := c.out.Flush(); err != nil {
		return err
	}
	if err := c.expect(updatesStart); err != nil {
		return err
	}
	if err := c.expect(updatesEnd); err != nil {
		return err
	}
	w.result.Sent += sent
	w.confirmed = true
	return nil
}

// prove calls Proved for the objects that the receiver has.
func (w *session) prove(has func(*item) bool) error {
	if w.Proved == nil {
		return nil
	}
	for i := range w.batch {
		if it := &w.batch[i]; has(it) {
			if err := assert.Check(it.want == 0 || it.proved && w.confirmed, "an object is proved only if the receiver had it or has confirmed it"); err != nil {
				return err
			}
			if err := w.Proved(Proof(it.Offer)); err != nil {
				return err
			}
		}
	}
	return nil
}

// logUnsent logs an object that cannot be read locally. The receiver still lacks it.
func (w *session) logUnsent(it *item, err error) {
	w.s.host.Log.LogAttrs(w.ctx, slog.LevelWarn, "ssync: cannot send an object",
		slog.String("hash", it.Hash.String()), slog.String("to", w.target()), slog.Any("error", err))
}
