package load

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/ci/harness"
	"apus/impl/host"
)

const (
	hugeName         = "huge"
	slowReadDuration = 20 * time.Second
	slowReadSize     = 64 << 10 // bytes at a time, then a pause
	slowPause        = 100 * time.Millisecond
)

// SlowReaders stores an object of 1 GiB and lets many clients of the Swift API read it slowly
// for 20 seconds. It returns the peak resident memory of the proxy during that time.
func (e *Endpoint) SlowReaders(ctx context.Context, readers int, proxy *harness.Process) (peak int64, err error) {
	c := e.client()
	defer c.close()
	if _, err := e.put(c, hugeName, slices.Repeat([][]byte{RandomBytes(1 << 20)}, 1<<10)); err != nil {
		return 0, err
	}
	reading, cancel := context.WithTimeout(ctx, slowReadDuration)
	defer cancel()
	group, reading := errgroup.WithContext(reading)
	// Beyond 200 readers the total rate stays the same, so that they remain slower than the proxy.
	pause := max(slowPause, slowPause*time.Duration(readers)/200)
	for range readers {
		group.Go(func() error {
			if err := e.readSlowly(reading, pause); err != nil {
				return fmt.Errorf("slow reader: %w", err)
			}
			return nil
		})
	}
	group.Go(func() error {
		return every(reading, slowPause, func() error {
			current, err := ResidentMemory(proxy.PIDs()...)
			peak = max(peak, current)
			return err
		})
	})
	if err := group.Wait(); err != nil {
		return 0, err
	}
	return peak, ctx.Err()
}

// every calls do, with a pause after each call, until it fails or ctx is done.
func every(ctx context.Context, pause time.Duration, do func() error) error {
	for ctx.Err() == nil {
		if err := do(); err != nil {
			return err
		}
		_ = host.Sleep(ctx, pause) // the loop ends with ctx
	}
	return nil
}

// readSlowly reads in small chunks until ctx is done. Its receive buffer is small, so that
// unread data backs up in the proxy.
func (e *Endpoint) readSlowly(ctx context.Context, pause time.Duration) error {
	c, err := net.Dial("tcp", e.Host)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.(*net.TCPConn).SetReadBuffer(slowReadSize); err != nil {
		return err
	}
	if err := c.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c, "GET %s/%s HTTP/1.1\r\nHost: x\r\nX-Auth-Token: %s\r\n\r\n", e.path(e.container()), hugeName, e.Token); err != nil {
		return err
	}
	in := bufio.NewReaderSize(c, slowReadSize)
	line, err := in.ReadSlice('\n')
	if err != nil {
		return err
	}
	if !bytes.Contains(line, []byte(" 200 ")) {
		return fmt.Errorf("unexpected status line %q", line)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("no response while the others were reading: %w", ctx.Err())
	}
	buf := make([]byte, slowReadSize)
	return every(ctx, pause, func() error {
		_, err := io.ReadFull(in, buf)
		return err
	})
}
