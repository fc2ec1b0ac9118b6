//go:build linux && !portable

package main

import (
	"io"
	"sync/atomic"
)

// errorTrackingWriter is the standard output of a tool. It records the first write error, so
// that a report truncated by a full disk fails the command.
type errorTrackingWriter struct {
	io.Writer
	failed atomic.Pointer[error]
}

func (p *errorTrackingWriter) Write(text []byte) (int, error) {
	n, err := p.Writer.Write(text)
	if err != nil {
		p.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}
