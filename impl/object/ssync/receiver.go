package ssync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/client/metaupdate"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// Receiver brings one partition of a local device up to date.
type Receiver struct {
	Device    *diskfile.Device
	Policy    *policy.Policy
	Partition uint32
	// NextPartPower is the value of X-Backend-Next-Part-Power, or 0.
	NextPartPower int
	// FragIndex is the value of X-Backend-Ssync-Frag-Index, or "".
	FragIndex string
	// SenderResends is the value of ResendsFragmentsHeader.
	SenderResends bool
	// CatchUp is the value of CatchUpHeader.
	CatchUp bool
	// Apply passes a sub-request to the object server.
	Apply func(context.Context, *web.Request) *web.Response
	// Acquire takes the locks for the exchange. ErrBusy does not count as a failure.
	Acquire func(context.Context) (release func(), err error)
	Limits  Limits
	Log     *slog.Logger
}

// CatchUpHeader on an SSYNC request makes a receiver that has the commit or the abort of an atomic update
// request metadata with the same timestamp, which may be the other one.
const CatchUpHeader = "X-Backend-Ssync-Catch-Up"

// UrgentHeader exempts an SSYNC request from the receiver's limits on concurrent exchanges. It marks the last changes
// before the receiver takes over a vote, which must not queue behind the other transfers of a rebalance.
const UrgentHeader = "X-Backend-Ssync-Urgent"

// Limits holds a Receiver's timeout and failure limits.
type Limits struct {
	// ClientTimeout applies to each line and each piece of a body.
	ClientTimeout time.Duration
	// The exchange is aborted once FailureThreshold sub-requests have failed and the ratio of
	// failures to successes exceeds FailureRatio.
	FailureThreshold int64
	FailureRatio     float64
}

// ErrBusy means that the receiver accepts no more replication at the moment.
var ErrBusy = errors.New("the device is busy with other replication")

// keepAliveInterval is how often the receiver sends an empty line during a long step. Senders
// ignore these lines, but time out after 60 seconds without any.
const keepAliveInterval = 5 * time.Second

// maxDelayFactor limits a sender's total delay in excess of perLine, as a multiple of
// ClientTimeout, because other senders wait for its slot. A sender whose disk hangs
// occasionally can finish, but one that sends a line just before each timeout is dropped. Time
// spent on bodies is not counted.
const maxDelayFactor = 30

// exchange is the response body. Reading it runs the exchange one step at a time, so that the
// request body has a single owner.
type exchange struct {
	*Receiver
	ctx     context.Context
	req     *web.Request
	in      *input
	release func()
	step    func(*exchange) error // nil after the last step
	out     bytes.Buffer          // output not yet read
	err     error                 // returned once out is drained

	wanted  []wanted
	updates *updates // nil until the updates phase
}

// wanted is an object that the missing check found the sender to have and this device to lack.
type wanted struct {
	hash swift.Hash
	want Want
}

// maxWanted limits the objects that one exchange can transfer, because 20 bytes are kept for
// each until the missing check ends. An apus sender never offers that many, and Python Swift
// only for a partition of that size. Tests change it.
var maxWanted = 4 << 20

// Serve returns the response body for a request. Reading it consumes the request body, and
// fails if that is truncated.
func (r *Receiver) Serve(ctx context.Context, req *web.Request) io.ReadCloser {
	x := &exchange{Receiver: r, ctx: ctx, req: req, in: newInput(req.Body, r.Limits.ClientTimeout), step: (*exchange).acquire}
	x.in.maxDelay = maxDelayFactor * r.Limits.ClientTimeout
	x.out.WriteString(lineEnd) // signals that the exchange can begin
	return x
}

// Read implements io.Reader.
func (x *exchange) Read(p []byte) (int, error) {
	for x.out.Len() == 0 {
		if x.step == nil {
			return 0, x.err
		}
		if err := x.step(x); err != nil {
			x.fail(err)
		}
		if x.step == nil {
			x.end()
		}
	}
	return x.out.Read(p)
}

// Close implements io.Closer.
func (x *exchange) Close() error {
	x.end()
	return nil
}

// end waits for running sub-requests and releases the locks.
func (x *exchange) end() {
	if x.updates != nil {
		x.updates.wait()
	}
	x.step = nil
	if x.err == nil {
		x.err = io.EOF
	}
	if x.release != nil {
		x.release()
		x.release = nil
	}
}

// fail ends the exchange and reports the error to the sender, unless it has disconnected.
func (x *exchange) fail(err error) {
	x.step = nil
	level, status, text := slog.LevelError, 0, pythonString(err.Error())
	var refused *statusErr
	switch {
	case errors.Is(err, ErrBusy):
		level, status, text = slog.LevelDebug, 503, "b"+pythonString(busyText)
	case errors.Is(err, diskfile.ErrBusy):
		level, text = slog.LevelDebug, pythonString(lockTimeout(err))
	case errors.As(err, &refused):
		status, text = refused.status, "b"+text
	case swift.Is(err, swift.Timeout):
		status = 408
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), swift.Is(err, swift.ClientGone):
		if x.err = err; err == io.EOF {
			x.err = swift.E("ssync.Read", "", swift.ClientGone, io.ErrUnexpectedEOF)
		}
		rare.SsyncSenderGone.Hit()
		x.log(slog.LevelError, "client disconnected", err)
		return
	}
	x.log(level, "exchange aborted", err)
	x.out.WriteString(errorMark + " " + strconv.Itoa(status) + " " + text + "\n")
}

// lockTimeout formats a lock timeout as upstream's receivers do.
func lockTimeout(err error) string {
	var e *swift.Error
	if !errors.As(err, &e) {
		return err.Error()
	}
	return "0" + lockWords + e.Path
}

// lockWords separates the number from the lock's path in a lock timeout message.
const lockWords = " seconds: "

// busyText is the body of upstream's 503 response.
const busyText = "<html><h1>Service Unavailable</h1><p>The server is currently unavailable. Please try again at a later time.</p></html>"

// statusErr is an error with its own HTTP status.
type statusErr struct {
	status int
	text   string
}

func (r *statusErr) Error() string { return r.text }

// pythonString quotes text like Python's repr.
func pythonString(text string) string {
	text = strings.ReplaceAll(strings.Trim(strconv.QuoteToASCII(text), `"`), `\"`, `"`)
	if strings.Contains(text, "'") && !strings.Contains(text, `"`) {
		return `"` + text + `"`
	}
	return "'" + strings.ReplaceAll(text, "'", `\'`) + "'"
}

func (x *exchange) log(level slog.Level, msg string, err error) {
	x.Log.LogAttrs(x.ctx, level, "ssync receiver: "+msg, slog.String("remote_addr", x.req.RemoteAddr),
		slog.String("path", x.Device.Name+"/"+strconv.FormatUint(uint64(x.Partition), 10)), slog.Any("error", err))
}

// acquire is the first step. It takes the locks.
func (x *exchange) acquire() (err error) {
	if x.release, err = x.Acquire(x.ctx); err != nil {
		return err
	}
	x.step = (*exchange).missingStart
	return nil
}

// expect reads the next line and checks that it is want. It returns io.EOF if the sender has
// ended its stream.
func (x *exchange) expect(want string) error {
	line, err := x.in.readLine()
	if err == nil && string(line) != want {
		err = fmt.Errorf("Looking for %s got b%s", want, pythonString(string(line[:min(len(line), 1024)])))
	}
	return err
}

func (x *exchange) missingStart() error {
	x.step = (*exchange).missingCheck
	return x.expect(missingStart)
}

// missingCheck compares the sender's offers with the local objects. The results are sent at
// the end, because the sender does not read until then.
func (x *exchange) missingCheck() error {
	for watch := host.StartStopwatch(); watch.Elapsed() < keepAliveInterval; {
		line, err := x.in.readLine()
		if err == io.EOF || err == nil && string(line) == missingEnd {
			x.out.WriteString(missingStart + lineEnd)
			x.step = (*exchange).writeWanted
			return nil
		}
		if err != nil {
			return err
		}
		offer, err := ParseOffer(line)
		if err != nil {
			return err
		}
		local, err := x.localState(offer)
		if err != nil {
			return err
		}
		if w := Compare(offer, local); w != 0 {
			if len(x.wanted) == maxWanted {
				return fmt.Errorf("more than %d objects are missing", maxWanted)
			}
			x.wanted = append(x.wanted, wanted{offer.Hash, w})
		} else if err := assert.Check(local.covers(offer), "the receiver requests every write that it lacks"); err != nil {
			return err
		}
	}
	x.out.WriteString(lineEnd)
	return nil
}

// localState returns the local state of an offered object. Opening a corrupt object
// quarantines it, so that it is requested.
func (x *exchange) localState(offer Offer) (l Local, err error) {
	o := x.Device.ObjectByHash(x.Policy, x.Partition, offer.Hash)
	o.NextPartPower = x.NextPartPower
	l, err = x.readState(o)
	if err == nil && x.Policy.EC != nil && l.Data.Before(offer.Data) {
		return x.localFragment(o, offer, l)
	}
	return l, err
}

func (x *exchange) readState(o *diskfile.Object) (l Local, err error) {
	f, err := o.Open(diskfile.OpenOptions{Expired: true, Prefs: x.choice()})
	var m *diskfile.Missing
	switch {
	case err == nil:
		f.Close()
		write := f.Metadata[metaupdate.PhaseHeader]
		ambiguous := x.CatchUp && (metaupdate.IsAbort(write, f.Timestamp()) || metaupdate.IsCommit(write, f.Timestamp()))
		return Local{Data: f.DataTimestamp, Meta: f.Timestamp(), ContentType: f.ContentTypeTimestamp(), Ambiguous: ambiguous}, nil
	case errors.As(err, &m):
		return Local{Data: m.Timestamp, Deleted: !m.Timestamp.IsZero()}, nil
	case swift.Is(err, swift.NoDevice):
		return l, err
	}
	// The object is being written, or the local disk is failing. The sub-request will find out
	// which, and the other objects need not wait for this one.
	x.log(slog.LevelWarn, "cannot read the state of an object", err)
	return Local{}, nil
}

// wantedBatch is how many lines of the missing check's result are generated at a time.
const wantedBatch = 500

// writeWanted lists the wanted objects.
func (x *exchange) writeWanted() error {
	n := min(len(x.wanted), wantedBatch)
	for _, w := range x.wanted[:n] {
		x.out.Write(AppendWanted(x.out.AvailableBuffer(), w.hash, w.want))
		x.out.WriteString(lineEnd)
	}
	if x.wanted = x.wanted[n:]; len(x.wanted) > 0 {
		return nil
	}
	if n == 0 {
		x.out.WriteString(lineEnd)
	}
	x.out.WriteString(missingEnd + lineEnd)
	x.wanted, x.step = nil, (*exchange).updatesStart
	return nil
}
