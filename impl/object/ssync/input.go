package ssync

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
)

// input reads the peer's stream. Errors are sticky, because the position in the stream is
// unknown after one.
type input struct {
	br *bufio.Reader
	// timeout applies to each line and to each piece of a body. The underlying reader has its
	// own deadline for each Read.
	timeout time.Duration
	// maxDelay, if not 0, limits the total time spent waiting for lines in excess of perLine
	// each.
	maxDelay time.Duration
	delay    time.Duration // accumulated excess waiting time
	err      error
}

// perLine is many times longer than a sender needs to read an object's state from a busy disk.
const perLine = time.Second

func newInput(r io.Reader, timeout time.Duration) *input {
	return &input{br: bufio.NewReaderSize(r, maxLine), timeout: timeout}
}

var errSlow = errors.New("timed out: the peer is sending too slowly")

// readLine returns the next line without its terminator. The result is valid until the next
// read. It returns io.EOF if the stream ends before the line begins.
func (in *input) readLine() ([]byte, error) {
	if in.err != nil {
		return nil, in.err
	}
	watch := host.StartStopwatch()
	line, err := in.buffered()
	for err == nil && line == nil {
		if watch.Elapsed() > in.timeout {
			err = swift.E("ssync.Read", "", swift.Timeout, errSlow)
			break
		}
		line, err = in.fill()
	}
	in.delay = max(0, in.delay+watch.Elapsed()-perLine)
	if err == nil && in.maxDelay > 0 && in.delay > in.maxDelay {
		err = swift.E("ssync.Read", "", swift.Timeout, errSlow)
	}
	if in.err = err; err != nil {
		return nil, err
	}
	return trimSpace(line), nil
}

// trimSpace removes leading and trailing ASCII whitespace. Other Unicode spaces are part of a
// metadata name or value.
func trimSpace(b []byte) []byte { return bytes.Trim(b, " \t\n\v\f\r") }

// buffered returns the next line if it is completely buffered, and otherwise nil.
func (in *input) buffered() ([]byte, error) {
	have, _ := in.br.Peek(in.br.Buffered())
	end := bytes.IndexByte(have, '\n')
	if end < 0 {
		if len(have) == in.br.Size() {
			return nil, fmt.Errorf("%w: longer than %d bytes", errLine, len(have))
		}
		return nil, nil
	}
	_, err := in.br.Discard(end + 1)
	return have[:end+1], err
}

// fill waits for more data, and returns a line if one is complete.
func (in *input) fill() ([]byte, error) {
	had := in.br.Buffered()
	if _, err := in.br.Peek(had + 1); err != nil {
		if err == io.EOF && had > 0 {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return in.buffered()
}

// pieceSize is how much of a body must arrive within the timeout.
const pieceSize = 64 << 10

// body reads a fixed number of bytes from an input. A premature end is an error of kind
// swift.ClientGone.
type body struct {
	in    *input
	left  int64
	piece int64 // bytes read since watch started
	watch host.Stopwatch
}

func (in *input) body(length int64) *body {
	return &body{in: in, left: length, watch: host.StartStopwatch()}
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	in := b.in
	if in.err != nil {
		return 0, in.err
	}
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := in.br.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	switch b.piece += int64(n); {
	case b.piece >= pieceSize:
		b.piece, b.watch = 0, host.StartStopwatch()
	case err == nil && b.left > 0 && b.watch.Elapsed() > in.timeout:
		err = swift.E("ssync.Read", "", swift.Timeout, errSlow)
	}
	if err == io.EOF {
		err = swift.E("ssync.Read", "", swift.ClientGone, io.ErrUnexpectedEOF)
	}
	in.err = err
	return n, err
}

// skip discards the rest of the body.
func (b *body) skip() error {
	if b.left == 0 {
		return b.in.err
	}
	_, err := io.Copy(io.Discard, b)
	return err
}
