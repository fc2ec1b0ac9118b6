package replicatorrpc

import (
	"bytes"
	"fmt"
	"io"

	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// maxCall is the maximum body size of a call: enough for thousands of rows, or all shard
	// ranges of a container.
	maxCall = 256 << 20
	// smallCall is the body size up to which concurrency is unlimited. It fits most batches of
	// rows that replicators send by default.
	smallCall = 4 << 20
	// maxLargeCalls is the maximum number of concurrent calls with larger bodies.
	maxLargeCalls = 4
)

// BodyLimiter reads request bodies into memory. It limits the number of concurrent large ones,
// so that many senders, or senders that stall, cannot exhaust memory.
type BodyLimiter struct{ slots chan struct{} }

// NewBodyLimiter returns a BodyLimiter with all slots free.
func NewBodyLimiter() BodyLimiter { return BodyLimiter{make(chan struct{}, maxLargeCalls)} }

// Read reads the body of a request. The caller must call release when it is done with the
// body. An error of kind Unavailable means that the sender should retry.
func (b BodyLimiter) Read(req *web.Request) (body []byte, release func(), err error) {
	const op = "replication.Read"
	release = func() {}
	if req.ContentLength > maxCall {
		return nil, release, tooLarge(req)
	}
	body, err = io.ReadAll(io.LimitReader(req.Body, smallCall+1))
	if err != nil || len(body) <= smallCall {
		return body, release, err
	}
	select {
	case b.slots <- struct{}{}:
		release = func() { <-b.slots }
	default:
		return nil, release, swift.E(op, req.Path, swift.Unavailable, fmt.Errorf("%d large requests are already in progress", maxLargeCalls))
	}
	all := bytes.NewBuffer(body)
	if _, err = all.ReadFrom(io.LimitReader(req.Body, maxCall+1-smallCall)); err == nil && all.Len() > maxCall {
		err = tooLarge(req)
	}
	if err != nil {
		release()
		return nil, func() {}, err
	}
	return all.Bytes(), release, nil
}

func tooLarge(req *web.Request) error {
	return swift.E("replication.Read", req.Path, swift.TooLarge, fmt.Errorf("body is larger than %d bytes", maxCall))
}
