package fanout

import (
	"errors"
	"fmt"
	"io"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/swift"
)

// ClientBody is an upload body that is checked against its declared length and the size limit.
// The kind of its errors determines the status for the client: ClientGone, Timeout or
// TooLarge.
type ClientBody struct {
	Body      io.Reader
	Entity    string
	Length    int64 // -1 unknown
	Max       int64 // 0 means no limit
	bytesRead int64
	ended     bool
}

// Read returns io.EOF only at the end of a complete body. With any other error it returns no
// bytes.
func (b *ClientBody) Read(p []byte) (int, error) {
	n, err := b.Body.Read(p)
	b.bytesRead += int64(n)
	switch {
	case err != nil && err != io.EOF:
		return 0, clientError(err)
	case b.Max > 0 && b.bytesRead > b.Max:
		return 0, swift.E("fanout.Put", b.Entity, swift.TooLarge, errors.New("object is larger than max_file_size"))
	case b.Length >= 0 && (b.bytesRead > b.Length || err == io.EOF && b.bytesRead < b.Length):
		return 0, swift.E("fanout.Put", b.Entity, swift.ClientGone, fmt.Errorf("client sent %d bytes of %d", b.bytesRead, b.Length))
	}
	b.ended = err == io.EOF
	return n, err
}

// CheckComplete asserts that the entire body has been read. Call it before any node can commit the object.
func (b *ClientBody) CheckComplete() error {
	return assert.Check(b.ended && (b.Length < 0 || b.bytesRead == b.Length), "only a complete body is committed")
}

// clientError classifies an error from the client's body. An error without a kind is treated
// as a disconnect.
func clientError(err error) error {
	if k := swift.KindOf(err); k != swift.Other {
		return err
	}
	return swift.E("fanout.Put", "", swift.ClientGone, err)
}

// Each chunk costs every node a system call and a wake-up of two goroutines, and a read from a client with TLS
// returns at most 16 KiB. A large upload therefore joins several reads in one chunk.
const (
	largeChunk = 256 << 10
	largeQueue = 4 // chunks per node, to bound the memory of an upload
	// joinReadsFor is short, so that the nodes wait hardly longer for a slow client than the proxy does.
	joinReadsFor = 10 * time.Millisecond
)

// queueFor returns backend.Request.Queue for a replicated body of this length.
func queueFor(length int64) int {
	if length >= largeUpload {
		return largeQueue
	}
	return 0
}

// readJoined fills p with reads of at most size bytes. It reads once, and again while less than patience has passed.
func readJoined(in io.Reader, p []byte, size int, patience time.Duration) (n int, err error) {
	sw := host.StartStopwatch()
	for {
		m, err := in.Read(p[n:min(n+size, len(p))])
		if n += m; err != nil || n == len(p) || sw.Elapsed() >= patience {
			return n, err
		}
	}
}
