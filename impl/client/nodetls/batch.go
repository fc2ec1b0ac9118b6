package nodetls

import (
	"net"
	"sync"
	"sync/atomic"
)

const (
	maxRecord = 16 << 10 // of plaintext
	// maxBatch is the size from which held records are sent. It exceeds a chunk of a large upload with its framing.
	maxBatch = 272 << 10
)

var batches = sync.Pool{New: func() any { return new(make([]byte, 0, maxBatch+2*maxRecord)) }}

// batcher is the connection below TLS. It joins records, because crypto/tls writes each one separately, and a system
// call with its packet costs more than the record's encryption. crypto/tls serializes the calls of Write.
type batcher struct {
	net.Conn
	more atomic.Bool // another record follows at once
	held *[]byte     // nil if no record is held
}

func (b *batcher) Write(record []byte) (int, error) {
	more := b.more.Load()
	if b.held == nil {
		if !more {
			return b.Conn.Write(record)
		}
		b.held = batches.Get().(*[]byte)
	}
	if *b.held = append(*b.held, record...); more && len(*b.held) < maxBatch {
		return len(record), nil
	}
	_, err := b.Conn.Write(*b.held)
	*b.held = (*b.held)[:0]
	batches.Put(b.held)
	if b.held = nil; err != nil {
		return 0, err
	}
	return len(record), nil
}
