// Package rabbitmq is a RabbitMQ server for simulated networks. It implements the part of AMQP
// 0-9-1 that a publisher of notifications uses, and basic.get. Bindings match routing keys
// exactly, and there is one user and one virtual host.
package rabbitmq

import (
	"crypto/tls"
	"fmt"
	"slices"
	"sync"

	"apus/impl/host"
	"apus/sim/service"
)

// Config describes a server.
type Config struct {
	Username, Password, VirtualHost string
	// TLS may be nil.
	TLS *tls.Config
	// MaxMessageSize limits the bytes of a body, unless it is 0.
	MaxMessageSize int
}

// Server stores messages. The methods of service.Server run it and inject faults: the delay
// applies to each message, and a failing server rejects messages with basic.nack.
type Server struct {
	*service.Server
	cfg Config
	mu  struct {
		sync.Mutex
		exchanges map[string]*exchange
		queues    map[string]*queue
		unblocked chan struct{} // nil unless publishers are blocked
	}
}

// properties are those in which two declarations must agree.
type properties struct {
	durable, autoDelete bool
	kind                string
}

type exchange struct {
	properties
	bindings []binding
}

type binding struct{ key, queue string }

type queue struct {
	properties
	messages []message
}

type message struct {
	exchange, key string
	mandatory     bool
	header, body  []byte // header is the payload of the content header frame
}

// New returns a server that will listen on addr.
func New(n host.Net, addr string, cfg Config) *Server {
	s := &Server{cfg: cfg}
	s.Server = service.New(n, addr, s.serve)
	s.mu.exchanges, s.mu.queues = map[string]*exchange{}, map[string]*queue{}
	return s
}

// SetBlocked imitates a memory or disk alarm: the server stops reading from connections that
// publish, but keeps sending heartbeats.
func (s *Server) SetBlocked(blocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch was := s.mu.unblocked != nil; {
	case blocked && !was:
		s.mu.unblocked = make(chan struct{})
	case !blocked && was:
		close(s.mu.unblocked)
		s.mu.unblocked = nil
	}
}

// Take removes all messages from a queue and returns their bodies.
func (s *Server) Take(name string) (bodies [][]byte) {
	for {
		m, found, _ := s.get(name)
		if !found {
			return bodies
		}
		bodies = append(bodies, m.body)
	}
}

// channelError is a failure that closes a channel.
type channelError struct {
	code uint16
	text string
}

func notFound(what, name string) *channelError {
	return &channelError{404, fmt.Sprintf("NOT_FOUND - no %s '%s'", what, name)}
}

func (p properties) check(name string, declared properties) *channelError {
	if p == declared {
		return nil
	}
	return &channelError{406, fmt.Sprintf("PRECONDITION_FAILED - inequivalent arg for '%s'", name)}
}

func (s *Server) declareExchange(name string, p properties) *channelError {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.exchanges[name] == nil {
		s.mu.exchanges[name] = &exchange{properties: p}
	}
	return s.mu.exchanges[name].check(name, p)
}

func (s *Server) deleteExchange(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.exchanges, name)
}

func (s *Server) declareQueue(name string, p properties) *channelError {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.queues[name] == nil {
		s.mu.queues[name] = &queue{properties: p}
	}
	return s.mu.queues[name].check(name, p)
}

func (s *Server) bind(name string, b binding) *channelError {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch e := s.mu.exchanges[name]; {
	case e == nil:
		return notFound("exchange", name)
	case s.mu.queues[b.queue] == nil:
		return notFound("queue", b.queue)
	case !slices.Contains(e.bindings, b):
		e.bindings = append(e.bindings, b)
	}
	return nil
}

// route reports whether any queue has got the message.
func (s *Server) route(m message) (routed bool, failure *channelError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.mu.exchanges[m.exchange]
	switch limit := s.cfg.MaxMessageSize; {
	case limit > 0 && len(m.body) > limit:
		return false, &channelError{406, fmt.Sprintf("PRECONDITION_FAILED - message size %d is larger than configured max size %d", len(m.body), limit)}
	case m.exchange == "": // the default exchange
		e = &exchange{bindings: []binding{{m.key, m.key}}}
	case e == nil:
		return false, notFound("exchange", m.exchange)
	}
	for _, b := range e.bindings {
		if q := s.mu.queues[b.queue]; q != nil && b.key == m.key {
			q.messages, routed = append(q.messages, m), true
		}
	}
	return routed, nil
}

func (s *Server) get(name string) (m message, found bool, failure *channelError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.mu.queues[name]
	if q == nil {
		return m, false, notFound("queue", name)
	}
	if found = len(q.messages) > 0; found {
		m, q.messages = q.messages[0], q.messages[1:]
	}
	return m, found, nil
}
