package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/pickle"
	"apus/impl/object"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/swift"
	"apus/impl/web"
)

// Reasons that a device returned no hashes.
var (
	ErrUnmounted    = errors.New("responded as unmounted")
	ErrUnresponsive = errors.New("node skipped because it recently failed to respond")
	ErrInSync       = errors.New("hashes are identical")
)

// peerBackoff tracks failed devices. Each is skipped for ten times as long as its failed request
// took, so that it does not delay other devices' partitions. One device that does not respond may
// have a hung disk, so its whole node is skipped only if a second one follows with no response
// from the node in between.
type peerBackoff struct {
	mu     sync.Mutex
	until  map[peer]time.Duration // relative to the start of the pass
	silent map[string]string      // by address, the device of the last request if it got no response
}

// peer identifies a device or, if device is empty, a whole node.
type peer struct{ addr, device string }

const (
	backoffFactor = 10
	maxBackoff    = time.Minute
)

// record notes the outcome of a request to a device.
func (s *peerBackoff) record(d *ring.Device, err error, now, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until, s.silent = map[peer]time.Duration{}, map[string]string{}
	}
	addr, until := d.ReplicationAddr(), now+min(backoffFactor*took, maxBackoff)
	if err != nil {
		s.until[peer{addr, d.Device}] = until
	}
	if err == nil || remoteCause(err) != health.CauseUnreachable {
		delete(s.silent, addr)
		return
	}
	if last, ok := s.silent[addr]; ok && last != d.Device {
		s.until[peer{addr: addr}] = until
	}
	s.silent[addr] = d.Device
}

func (s *peerBackoff) active(d *ring.Device, now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	addr := d.ReplicationAddr()
	return now < max(s.until[peer{addr, d.Device}], s.until[peer{addr: addr}])
}

// Unresponsive reports whether a device or its node recently failed to respond.
func (p *Pass) Unresponsive(d *ring.Device) bool {
	return p.backoff.active(d, p.Watch.Elapsed())
}

// Request sends a request about a partition to a device, unless it is unresponsive.
func (p *Pass) Request(ctx context.Context, d *ring.Device, req *backend.Request, policy int) (*web.Response, error) {
	if p.Unresponsive(d) {
		return nil, ErrUnresponsive
	}
	return p.requestAnyway(ctx, d, req, policy)
}

// requestAnyway is like Request, but does not skip an unresponsive device.
func (p *Pass) requestAnyway(ctx context.Context, d *ring.Device, req *backend.Request, policy int) (*web.Response, error) {
	req.Addr = d.ReplicationAddr()
	req.Path = "/" + d.Device + "/" + req.Path
	if req.Header == nil {
		req.Header = http.Header{}
	}
	req.Header.Set("User-Agent", p.daemon.Agent+" "+strconv.Itoa(p.daemon.Host.PID))
	req.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(policy))
	watch := host.StartStopwatch()
	resp, err := p.Client.Do(ctx, req)
	if ctx.Err() == nil { // otherwise the caller has given up early
		p.backoff.record(d, err, p.Watch.Elapsed(), watch.Elapsed())
	}
	return resp, err
}

// Hashes requests a device's suffix hashes. It returns ErrInSync if they match sum (see
// diskfile.HashSum).
func (p *Pass) Hashes(ctx context.Context, j *Job, d *ring.Device, sum string) (map[string]string, error) {
	body, err := p.Replicate(ctx, j, d, nil, sum)
	if err != nil {
		return nil, err
	}
	return decodeHashes(body)
}

// maxSuffixes limits the suffixes in one URL. They take half of the 8 KiB that servers accept in a request line.
const maxSuffixes = 1024

// Replicate sends a REPLICATE request, which fetches the hashes or, if suffixes are given,
// invalidates those suffixes. More than maxSuffixes take several requests.
func (p *Pass) Replicate(ctx context.Context, j *Job, d *ring.Device, suffixes []string, sum string) (string, error) {
	for ; len(suffixes) > maxSuffixes; suffixes = suffixes[maxSuffixes:] {
		if _, err := p.Replicate(ctx, j, d, suffixes[:maxSuffixes], sum); err != nil {
			return "", err
		}
	}
	req := &backend.Request{Method: "REPLICATE", Path: strconv.FormatUint(uint64(j.Part), 10), Header: http.Header{}}
	if len(suffixes) > 0 {
		req.Path += "/" + strings.Join(suffixes, "-")
	}
	if sum != "" {
		req.Header.Set("If-None-Match", object.HashTag(sum))
	}
	resp, err := p.Request(ctx, d, req, j.Policy.Index)
	if err != nil {
		return "", err
	}
	defer resp.Discard()
	switch resp.Status {
	case http.StatusOK:
		return readBody(resp.Body)
	case http.StatusNotModified:
		return "", ErrInSync
	case http.StatusInsufficientStorage:
		return "", ErrUnmounted
	}
	return "", fmt.Errorf("invalid response %d", resp.Status)
}

func readBody(r io.Reader) (string, error) {
	var body strings.Builder
	n, err := io.Copy(&body, io.LimitReader(r, MaxResponseSize+1))
	if err == nil && n > MaxResponseSize {
		err = errors.New("REPLICATE response is too long")
	}
	return body.String(), err
}

// MaxResponseSize limits the size of a node's response. The hashes of all 4096 suffixes take a
// sixth of it.
const MaxResponseSize = 1 << 20

var errHashes = errors.New("REPLICATE response is not a dict of suffixes and hashes")

// decodeHashes parses a REPLICATE response: a pickled dict of suffixes and their hashes, with
// None for an unknown hash.
func decodeHashes(body string) (map[string]string, error) {
	v, err := pickle.Decode([]byte(body))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errHashes, err)
	}
	d, ok := v.(pickle.Dict)
	if !ok {
		return nil, errHashes
	}
	hashes := make(map[string]string, len(d))
	for _, it := range d {
		suffix, ok := pickle.Text(it.Key)
		hash, isHash := diskfile.ParseHash(it.Value)
		if !ok || !isHash {
			return nil, errHashes
		}
		hashes[suffix] = hash
	}
	return hashes, nil
}

// Send sends objects of the job's partition to a device. s selects the objects, and may have a
// callback for those that the device confirms.
func (p *Pass) Send(ctx context.Context, j *Job, to *ring.Device, s ssync.Job) (ssync.Result, error) {
	if j.Deferred && !s.Urgent {
		j.queued.Store(true)
		done, err := p.awaitTurn(ctx, to)
		if j.queued.Store(false); err != nil {
			return ssync.Result{}, err
		}
		defer done()
	}
	if p.Unresponsive(to) {
		return ssync.Result{}, ErrUnresponsive
	}
	s.Device, s.Policy, s.Partition, s.To = j.Device, j.Policy, j.Part, to
	s.NextPartPower = j.NextPartPower()
	only, foundLinks := s.Only, false
	s.Only = func(hash swift.Hash) bool {
		foundLinks = foundLinks || !j.owns(hash)
		return j.owns(hash) && (only == nil || only(hash))
	}
	watch := host.StartStopwatch()
	var res ssync.Result
	var err error
	if s.Proved == nil {
		res, err = p.daemon.Sender.Send(ctx, s)
	} else {
		res, err = p.sendAndProve(ctx, j, s)
	}
	if err != nil && !errors.Is(err, ssync.ErrBusy) && !errors.Is(err, ssync.ErrUnread) && res.Missing+res.Outdated == 0 {
		p.backoff.record(to, err, p.Watch.Elapsed(), watch.Elapsed())
	} else if res.Objects+res.Tombstones > 0 { // with nothing to offer, no request is sent
		p.backoff.record(to, nil, p.Watch.Elapsed(), watch.Elapsed())
	}
	if foundLinks && s.NextPartPower == 0 {
		p.moveOtherLinks(ctx, j)
	}
	return res, err
}
