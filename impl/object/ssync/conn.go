package ssync

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web/http1"
)

// conn is the sender's connection for one exchange. Each step of the receiver has a deadline.
type conn struct {
	nc   net.Conn
	stop func() bool // stops watching the context
	cfg  Config
	out  *bufio.Writer // writes in chunked encoding
	in   *input
	// acceptsNondurable is set if the receiver accepts non-durable fragments.
	acceptsNondurable bool
	// acceptsOffsets is the value of AcceptOffsetsHeader.
	acceptsOffsets bool
	// remoteErr is the error that the receiver sent, if any.
	remoteErr error
}

// headLimits limits the response header.
var headLimits = http1.Limits{Start: 8 << 10, Line: 64 << 10, Total: 256 << 10, Count: 1000}

// connect starts an exchange.
func (s *Sender) connect(ctx context.Context, j *Job) (*conn, error) {
	dctx, cancel := context.WithTimeout(ctx, s.cfg.ConnTimeout)
	defer cancel()
	nc, err := s.host.NodeNet().Dial(dctx, j.To.ReplicationAddr())
	if err != nil {
		return nil, err
	}
	c := &conn{nc: nc, cfg: s.cfg}
	c.stop = context.AfterFunc(ctx, func() { _ = nc.Close() }) // unblocks pending reads and writes
	if err := c.begin(j); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// begin sends the request header and reads the response header.
func (c *conn) begin(j *Job) error {
	target := "/" + swift.Quote(j.To.Device, "") + "/" + strconv.FormatUint(uint64(j.Partition), 10)
	head := http1.AppendRequestLine(nil, "SSYNC", target)
	head = http1.AppendField(head, "Host", j.To.ReplicationAddr())
	head = http1.AppendField(head, "Transfer-Encoding", "chunked")
	head = http1.AppendField(head, swift.BackendStoragePolicyIndex, strconv.Itoa(j.Policy.Index))
	if j.NextPartPower != 0 {
		head = http1.AppendField(head, swift.BackendNextPartPower, strconv.Itoa(j.NextPartPower))
	}
	if j.Fragment != nil {
		index := strconv.Itoa(j.Fragment.RemoteIndex)
		head = http1.AppendField(head, swift.BackendSsyncFragIndex, index)
		head = http1.AppendField(head, "X-Backend-Ssync-Node-Index", index) // its name up to Swift 2.20
		head = http1.AppendField(head, ResendsFragmentsHeader, "True")
	}
	if j.Policy.Strong && j.CatchUp {
		head = http1.AppendField(head, CatchUpHeader, "True")
	}
	if j.Urgent {
		head = http1.AppendField(head, UrgentHeader, "True")
	}
	_ = c.nc.SetWriteDeadline(host.Deadline(c.cfg.NodeTimeout))
	if _, err := c.nc.Write(append(head, lineEnd...)); err != nil {
		return err
	}
	_ = c.nc.SetReadDeadline(host.Deadline(c.cfg.NodeTimeout))
	br := bufio.NewReaderSize(c.nc, 4<<10)
	resp, err := http1.ReadResponse(br, headLimits, "SSYNC")
	if err != nil {
		return err
	}
	respBody := http1.NewBody(br, resp.Length)
	if resp.Status != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(respBody, 1024))
		return statusError(resp.Status, string(text))
	}
	if j.NextPartPower != 0 && resp.Header.Get(swift.BackendNextPartPower) != strconv.Itoa(j.NextPartPower) {
		return ErrCannotRelink
	}
	c.acceptsNondurable = config.Truth(resp.Header.Get(swift.BackendAcceptNoCommit))
	c.acceptsOffsets = config.Truth(resp.Header.Get(AcceptOffsetsHeader))
	c.in = newInput(respBody, c.cfg.HTTPTimeout)
	c.out = bufio.NewWriterSize(&deadlineWriter{http1.NewChunkWriter(c.nc), c}, maxLine)
	return nil
}

// ErrCannotRelink means that the receiver, such as Python Swift, would store objects under one
// partition power only.
var ErrCannotRelink = errors.New("the node does not support replication during a partition power increase; it is repaired when the increase has finished")

// statusError returns the error for an unexpected response status.
func statusError(status int, text string) error {
	kind := swift.Unavailable
	if status == http.StatusInsufficientStorage {
		kind = swift.NoDevice
	}
	err := fmt.Errorf("expected status 200, got %d (%.200s)", status, text)
	if status == http.StatusServiceUnavailable {
		err = fmt.Errorf("%w: %w", ErrBusy, err)
	}
	return swift.E("ssync.Connect", "", kind, err)
}

// deadlineWriter sets a new write deadline for each chunk.
type deadlineWriter struct {
	w *http1.ChunkWriter
	c *conn
}

func (w *deadlineWriter) Write(p []byte) (int, error) {
	_ = w.c.nc.SetWriteDeadline(host.Deadline(w.c.cfg.NodeTimeout))
	return w.w.Write(p)
}

// writeLine writes a line. Errors are reported by Flush.
func (c *conn) writeLine(text string) {
	_, _ = c.out.WriteString(text)
	_, _ = c.out.WriteString(lineEnd)
}

// maxKeepAlive is how long the receiver may send nothing but keep-alives: about a second for
// each object of an exchange.
const maxKeepAlive = time.Hour

// read returns the next non-empty line.
func (c *conn) read() ([]byte, error) {
	for watch := host.StartStopwatch(); ; {
		if watch.Elapsed() > maxKeepAlive {
			return nil, swift.E("ssync.Read", "", swift.Timeout, errSlow)
		}
		_ = c.nc.SetReadDeadline(host.Deadline(c.cfg.HTTPTimeout))
		line, err := c.in.readLine()
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(string(line), errorMark) {
			c.remoteErr = parseErrorLine(string(line))
			return nil, c.remoteErr
		}
		if len(line) > 0 {
			return line, nil
		}
	}
}

// parseErrorLine converts the receiver's error line to an error.
func parseErrorLine(line string) error {
	err := fmt.Errorf("receiver reported %.1000s", line)
	locked := strings.Contains(line, lockWords+"/") && strings.Contains(line, "/.lock")
	if strings.HasPrefix(line, errorMark+" 503 ") || locked && strings.HasPrefix(line, errorMark+" 0 ") {
		err = fmt.Errorf("%w: %w", ErrBusy, err)
	}
	return swift.E("ssync.Send", "", swift.Unavailable, err)
}

func (c *conn) expect(want string) error {
	line, err := c.read()
	if err == nil && string(line) != want {
		err = fmt.Errorf("%w: got %.200q, expected %s", errLine, line, want)
	}
	return err
}

// errorLineTimeout is how long to wait for the receiver's error line after the connection
// fails.
const errorLineTimeout = time.Second

// withRemoteError returns err, joined with the error that the receiver sent before it stopped
// reading, if any.
func (c *conn) withRemoteError(err error) error {
	if c.remoteErr != nil || c.in.err != nil {
		return err
	}
	_ = c.nc.SetReadDeadline(host.Deadline(errorLineTimeout))
	for c.remoteErr == nil {
		line, rerr := c.in.readLine()
		if rerr != nil {
			return err
		}
		if strings.HasPrefix(string(line), errorMark) {
			c.remoteErr = parseErrorLine(string(line))
		}
	}
	return errors.Join(c.remoteErr, err)
}

// finish terminates the request body, so that the receiver does not log an error.
func (c *conn) finish() {
	_ = c.nc.SetWriteDeadline(host.Deadline(c.cfg.NodeTimeout))
	_ = http1.NewChunkWriter(c.nc).Close() // everything is already confirmed
}

func (c *conn) close() {
	c.stop()
	_ = c.nc.Close() // the result does not depend on it
}
