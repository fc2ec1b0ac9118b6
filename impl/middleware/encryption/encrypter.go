package encryption

import (
	"crypto/cipher"
	"encoding/hex"
	"hash"
	"io"
	"sync"

	"apus/impl/lib/md5sum"
	"apus/impl/lib/panics"
	"apus/impl/policy"
)

// segments holds buffers of the usual segment size of erasure coding.
var segments = sync.Pool{New: func() any { return new(make([]byte, policy.DefaultSegment)) }}

// encrypter encrypts a request body in the reader's buffer, and computes the MD5 of the plaintext
// and of the ciphertext.
type encrypter struct {
	in     io.Reader
	stream cipher.Stream
	size   int64 // bytes read so far
	plain  *summer
	cipher *summer // nil if the proxy hashes the ciphertext
}

// newEncrypter returns an encrypter that must be closed. For erasure coding it hashes the plaintext
// when the proxy hashes the ciphertext, after each segment.
func newEncrypter(in io.Reader, stream cipher.Stream, erasureCoded bool) *encrypter {
	if erasureCoded {
		return &encrypter{in: in, stream: stream, plain: newSummer(&segments)}
	}
	return &encrypter{in: in, stream: stream, plain: newSummer(&buffers), cipher: newSummer(&buffers)}
}

func (e *encrypter) Read(p []byte) (int, error) {
	n, err := e.in.Read(p)
	e.plain.add(p[:n])
	if e.stream.XORKeyStream(p[:n], p[:n]); e.cipher != nil {
		e.cipher.add(p[:n])
	}
	e.size += int64(n)
	return n, err
}

// close waits for the hashing and frees its buffers.
func (e *encrypter) close() {
	if e.plain.close(); e.cipher != nil {
		e.cipher.close()
	}
}

// summer computes an MD5 while its caller goes on. MD5 is several times slower than AES and the
// network, but streams that are hashed at the same time share the vector unit (see package md5sum).
type summer struct {
	hash    hash.Hash
	pool    *sync.Pool
	filling *[]byte
	n       int     // bytes in filling
	busy    *[]byte // being hashed until done
	done    panics.WaitGroup
}

func newSummer(pool *sync.Pool) *summer { return &summer{hash: md5sum.New(), pool: pool} }

// add appends p to the stream.
func (s *summer) add(p []byte) {
	for len(p) > 0 {
		if s.filling == nil {
			s.filling = s.pool.Get().(*[]byte)
		}
		n := copy((*s.filling)[s.n:], p)
		if s.n, p = s.n+n, p[n:]; s.n == len(*s.filling) {
			s.done.Wait()
			s.filling, s.busy, s.n = s.busy, s.filling, 0
			s.done.Go(func() { _, _ = s.hash.Write(*s.busy) })
		}
	}
}

// sum returns the MD5 in hexadecimal.
func (s *summer) sum() string {
	if s.done.Wait(); s.n > 0 {
		_, _ = s.hash.Write((*s.filling)[:s.n])
		s.n = 0
	}
	return hex.EncodeToString(s.hash.Sum(nil))
}

func (s *summer) close() {
	s.done.Wait()
	for _, b := range [...]*[]byte{s.filling, s.busy} {
		if b != nil {
			s.pool.Put(b)
		}
	}
	s.filling, s.busy = nil, nil
}
