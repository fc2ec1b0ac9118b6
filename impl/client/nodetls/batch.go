package nodetls

import (
	"net"
	"sync"
	"sync/atomic"
)

const maxRecord = 16 << 10 // of plaintext

// batchPool holds the buffers for batches that are sent when they reach a size.
type batchPool struct {
	sync.Pool
	size int
}

func newBatchPool(size int) *batchPool {
	return &batchPool{sync.Pool{New: func() any { return new(make([]byte, 0, size+maxRecord+maxRecord/16)) }}, size}
}

// The sizes exceed a piece of a download, and a chunk of a large upload, with their framing. A blocked write keeps
// its buffer, and there can be thousands of slow downloads.
var smallBatches, largeBatches = newBatchPool(65 << 10), newBatchPool(272 << 10)

// poolFor returns the pool for a write of n bytes.
func poolFor(n int) *batchPool {
	if n > smallBatches.size {
		return largeBatches
	}
	return smallBatches
}

// batcher is the connection below TLS. It joins records, because crypto/tls writes each one separately, and a system
// call with its packet costs more than the record's encryption. crypto/tls serializes the calls of Write.
type batcher struct {
	net.Conn
	more atomic.Pointer[batchPool] // nil unless another record follows at once
	held *[]byte                   // nil if no record is held
	from *batchPool                // of held
}

func (b *batcher) Write(record []byte) (int, error) {
	more := b.more.Load()
	if b.held == nil {
		if more == nil {
			return b.Conn.Write(record)
		}
		b.held, b.from = more.Get().(*[]byte), more
	}
	if *b.held = append(*b.held, record...); more != nil && len(*b.held) < b.from.size {
		return len(record), nil
	}
	_, err := b.Conn.Write(*b.held)
	*b.held = (*b.held)[:0]
	b.from.Put(b.held)
	if b.held = nil; err != nil {
		return 0, err
	}
	return len(record), nil
}
