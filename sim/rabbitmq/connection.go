package rabbitmq

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
)

// connection is the server's side of a connection.
type connection struct {
	*Server
	in *bufio.Reader
	// writing is held during a write. It is a channel because waiting for a mutex would stop
	// the virtual time of testing/synctest.
	writing chan struct{}
	out     io.Writer
	// published counts the messages of each channel that is in confirm mode.
	published map[uint16]uint64
	closing   map[uint16]bool // channels that the server has closed
}

func (s *Server) serve(ctx context.Context, stream net.Conn) {
	var heartbeats sync.WaitGroup
	defer heartbeats.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if s.cfg.TLS != nil {
		stream = tls.Server(stream, s.cfg.TLS)
	}
	c := &connection{
		Server: s, in: bufio.NewReader(stream), out: stream, writing: make(chan struct{}, 1),
		published: map[uint16]uint64{}, closing: map[uint16]bool{},
	}
	timeout, ok := c.handshake()
	if ok && timeout > 0 {
		heartbeats.Go(func() {
			for host.Sleep(ctx, timeout/2) == nil {
				c.write(frame{kind: heartbeatFrame})
			}
		})
	}
	for ok {
		ok = c.handle(ctx)
	}
}

// write ignores errors, because the next read fails too.
func (c *connection) write(frames ...frame) {
	var b []byte
	for _, f := range frames {
		b = f.append(b)
	}
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	_, _ = c.out.Write(b)
}

func (c *connection) send(channel uint16, m method, args ...any) {
	c.write(frame{methodFrame, channel, encode(encode(nil, m), args...)})
}

// readMethod returns method 0 if the connection has failed.
func (c *connection) readMethod() (channel uint16, m method, args *fields) {
	f, err := readFrame(c.in)
	if args = (*fields)(&f.payload); err != nil || f.kind != methodFrame {
		return 0, 0, args
	}
	return f.channel, method(args.number(4)), args
}

// handshake authenticates the client and returns its heartbeat timeout.
func (c *connection) handshake() (heartbeat time.Duration, ok bool) {
	var protocol [8]byte
	if _, err := io.ReadFull(c.in, protocol[:]); err != nil || string(protocol[:]) != "AMQP\x00\x00\x09\x01" {
		return 0, false
	}
	c.send(0, connectionStart, uint8(0), uint8(9), []byte{}, []byte("PLAIN"), []byte("en_US"))
	_, m, args := c.readMethod()
	args.longString()  // the client's properties
	args.shortString() // the mechanism
	if m != connectionStartOK || string(args.longString()) != "\x00"+c.cfg.Username+"\x00"+c.cfg.Password {
		return 0, false
	}
	c.send(0, connectionTune, uint16(2047), uint32(maxFrame), uint16(60))
	if _, m, args = c.readMethod(); m != connectionTuneOK {
		return 0, false
	}
	args.take(6) // the limits on channels and frames
	heartbeat = time.Duration(args.number(2)) * time.Second
	if _, m, args = c.readMethod(); m != connectionOpen || args.shortString() != c.cfg.VirtualHost {
		c.send(0, connectionClose, uint16(530), "NOT_ALLOWED - vhost not found", m)
		c.readMethod()
		return 0, false
	}
	c.send(0, m+1, "")
	return heartbeat, true
}

// handle executes one method, and reports whether the connection stays open.
func (c *connection) handle(ctx context.Context) bool {
	channel, m, args := c.readMethod()
	var failure *channelError
	switch m {
	case connectionClose:
		c.send(0, m+1)
		return false
	case channelOpen:
		delete(c.published, channel)
		delete(c.closing, channel)
		c.send(channel, m+1, []byte{})
	case channelClose:
		c.send(channel, m+1)
	case channelCloseOK:
	case confirmSelect:
		c.published[channel] = 0
		c.send(channel, m+1)
	case exchangeDeclare, exchangeDelete, queueDeclare, queueBind:
		var result []any
		if result, failure = c.configure(m, args); failure == nil {
			c.send(channel, m+1, result...)
		}
	case basicGet:
		failure = c.deliver(channel, args)
	case basicPublish:
		content, ok := c.readContent(args)
		if !ok || !c.awaitUnblocked(ctx) {
			return false
		}
		failure = c.publish(ctx, channel, content)
	default:
		return false
	}
	if failure != nil {
		c.closing[channel] = true
		c.send(channel, channelClose, failure.code, failure.text, m)
	}
	return true
}

// configure executes a method on an exchange or a queue, and returns the arguments of the response.
func (c *connection) configure(m method, args *fields) (result []any, failure *channelError) {
	const durable, exchangeAutoDelete, queueAutoDelete = 2, 4, 8
	args.take(2) // reserved
	switch name := args.shortString(); m {
	case exchangeDeclare:
		kind, flags := args.shortString(), args.number(1)
		return nil, c.declareExchange(name, properties{flags&durable != 0, flags&exchangeAutoDelete != 0, kind})
	case exchangeDelete:
		c.deleteExchange(name)
		return nil, nil
	case queueDeclare:
		kind, flags := "classic", args.number(1)
		if bytes.Contains(args.longString(), encode(nil, "x-queue-type", byte('S'), []byte("quorum"))) {
			kind = "quorum"
		}
		return []any{name, uint32(0), uint32(0)}, c.declareQueue(name, properties{flags&durable != 0, flags&queueAutoDelete != 0, kind})
	default:
		exchange, key := args.shortString(), args.shortString()
		return nil, c.bind(exchange, binding{key, name})
	}
}

func (c *connection) readContent(args *fields) (m message, ok bool) {
	args.take(2) // reserved
	m.exchange, m.key, m.mandatory = args.shortString(), args.shortString(), args.number(1)&1 != 0
	f, err := readFrame(c.in)
	if err != nil || f.kind != headerFrame {
		return m, false
	}
	m.header = f.payload
	header := fields(f.payload)
	header.take(4) // class and weight
	for size := header.number(8); uint64(len(m.body)) < size; m.body = append(m.body, f.payload...) {
		if f, err = readFrame(c.in); err != nil || f.kind != bodyFrame {
			return m, false
		}
	}
	return m, true
}

func (c *connection) awaitUnblocked(ctx context.Context) bool {
	c.mu.Lock()
	unblocked := c.mu.unblocked
	c.mu.Unlock()
	if unblocked != nil {
		select {
		case <-unblocked:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

func (c *connection) publish(ctx context.Context, channel uint16, m message) *channelError {
	if c.closing[channel] {
		return nil
	}
	response := basicNack
	if c.Admit(ctx) {
		if routed, failure := c.route(m); failure != nil {
			return failure
		} else if !routed && m.mandatory {
			c.sendContent(channel, m, basicReturn, uint16(312), "NO_ROUTE", m.exchange, m.key)
		}
		response = basicAck
	}
	if n, confirming := c.published[channel]; confirming {
		c.published[channel]++
		c.send(channel, response, n+1, uint8(0))
	}
	return nil
}

// deliver executes basic.get. The message needs no acknowledgement.
func (c *connection) deliver(channel uint16, args *fields) *channelError {
	args.take(2) // reserved
	m, found, failure := c.get(args.shortString())
	switch {
	case found:
		c.sendContent(channel, m, basicGet+1, uint64(1), uint8(0), m.exchange, m.key, uint32(0))
	case failure == nil:
		c.send(channel, basicGetEmpty, "")
	}
	return failure
}

// sendContent sends a method that is followed by a message.
func (c *connection) sendContent(channel uint16, content message, m method, args ...any) {
	frames := []frame{{methodFrame, channel, encode(encode(nil, m), args...)}, {headerFrame, channel, content.header}}
	for part := range slices.Chunk(content.body, maxFrame-frameOverhead) {
		frames = append(frames, frame{bodyFrame, channel, part})
	}
	c.write(frames...)
}
