package s3token

import (
	"bytes"
	"crypto/hmac"
	"sync"

	"apus/impl/web"
)

// flight is a verification by Keystone that is in progress, for which other requests can wait.
type flight struct {
	proof  *web.Proof
	done   chan struct{}
	result result // set before done is closed
}

// answers reports whether the flight's result holds for another request too.
func (f *flight) answers(p *web.Proof) bool {
	same := hmac.Equal([]byte(p.Signature), []byte(f.proof.Signature)) && p.FormV4 == f.proof.FormV4 &&
		bytes.Equal(p.StringToSign, f.proof.StringToSign) && bytes.Equal(p.AltStringToSign, f.proof.AltStringToSign)
	return same && f.result.err != nil // otherwise the request needs the secret for its body
}

type flightKey struct{ accessKey, signature string }

// flights holds the flights in progress. Each belongs to a request, which bounds their number.
type flights struct {
	mu    sync.Mutex
	byKey map[flightKey]*flight
}

// join returns the flight for key. If first is set, it is new and the caller must call lead.
func (s *flights) join(key flightKey, p *web.Proof) (f *flight, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.byKey[key]; f != nil {
		return f, false
	}
	if s.byKey == nil {
		s.byKey = map[flightKey]*flight{}
	}
	f = &flight{proof: p, done: make(chan struct{}), result: result{err: errUnavailable}}
	s.byKey[key] = f
	return f, true
}

// lead runs a new flight and ends it.
func (s *flights) lead(key flightKey, f *flight, ask func() result) result {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.byKey, key)
		close(f.done)
	}()
	f.result = ask()
	return f.result
}
