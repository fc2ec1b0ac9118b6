package encryption

import (
	"crypto/cipher"
	"encoding/hex"
	"hash"
	"io"
	"sync"

	"apus/impl/lib/md5sum"
)

// encrypter encrypts a request body in the reader's buffer, and computes the MD5 of the plaintext
// and of the ciphertext.
type encrypter struct {
	in            io.Reader
	stream        cipher.Stream
	size          int64 // bytes read so far
	plain, cipher summer
	skipCipherSum bool
}

func (e *encrypter) Read(p []byte) (int, error) {
	n, err := e.in.Read(p)
	for rest := p[:n]; len(rest) > 0; {
		// Both sums fill their buffers at the same moment, so they are hashed together.
		piece := rest[:min(len(rest), bufferSize-int(e.size%bufferSize))]
		e.plain.add(piece)
		if e.stream.XORKeyStream(piece, piece); !e.skipCipherSum {
			e.cipher.add(piece)
		}
		e.size, rest = e.size+int64(len(piece)), rest[len(piece):]
	}
	return n, err
}

// close waits for the hashing and frees its buffers.
func (e *encrypter) close() {
	e.plain.close()
	e.cipher.close()
}

// summer computes an MD5 while its caller goes on. MD5 is several times slower than AES and the
// network, and concurrent streams share the vector unit (see package md5sum). The zero value is
// ready to use.
type summer struct {
	hash    hash.Hash
	filling *[bufferSize]byte
	n       int               // bytes in filling
	busy    *[bufferSize]byte // being hashed until done
	done    sync.WaitGroup
}

// add appends p, which must fit into the rest of the buffer, to the stream.
func (s *summer) add(p []byte) {
	if s.hash == nil {
		s.hash = md5sum.New()
	}
	if s.filling == nil {
		s.filling = buffers.Get().(*[bufferSize]byte)
	}
	if s.n += copy(s.filling[s.n:], p); s.n < bufferSize {
		return
	}
	s.done.Wait()
	s.filling, s.busy, s.n = s.busy, s.filling, 0
	s.done.Go(func() { _, _ = s.hash.Write(s.busy[:]) })
}

// sum returns the MD5 of a stream that is not empty, in hexadecimal.
func (s *summer) sum() string {
	if s.done.Wait(); s.n > 0 {
		_, _ = s.hash.Write(s.filling[:s.n])
		s.n = 0
	}
	return hex.EncodeToString(s.hash.Sum(nil))
}

func (s *summer) close() {
	s.done.Wait()
	for _, b := range [...]*[bufferSize]byte{s.filling, s.busy} {
		if b != nil {
			buffers.Put(b)
		}
	}
	s.filling, s.busy = nil, nil
}
