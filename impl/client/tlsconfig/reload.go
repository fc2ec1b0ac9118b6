package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

// ReloadInterval is how long a change of a certificate's files can go unnoticed.
const ReloadInterval = 2 * time.Second

// Reloader holds a value that is read from files, and reads them again when it is used after ReloadInterval.
// If that fails, it logs the error once and keeps the value. It is safe for concurrent use.
type Reloader[T any] struct {
	host    *host.Host
	load    func() (*T, error)
	current atomic.Pointer[loaded[T]]
	mu      struct {
		sync.Mutex
		failure string
	}
}

type loaded[T any] struct {
	value *T
	age   host.Stopwatch
}

// NewReloader calls load for the first time.
func NewReloader[T any](h *host.Host, load func() (*T, error)) (*Reloader[T], error) {
	value, err := load()
	if err != nil {
		return nil, err
	}
	r := &Reloader[T]{host: h, load: load}
	r.current.Store(&loaded[T]{value, host.StartStopwatch()})
	return r, nil
}

// Get returns the value. Only one caller waits for the files.
func (r *Reloader[T]) Get() *T {
	now := r.current.Load()
	if now.age.Elapsed() < ReloadInterval || !r.mu.TryLock() {
		return now.value
	}
	defer r.mu.Unlock()
	return r.reloadLocked()
}

// Reload reads the files now, and returns the value.
func (r *Reloader[T]) Reload() *T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reloadLocked()
}

func (r *Reloader[T]) reloadLocked() *T {
	value, err := r.load()
	if err == nil {
		r.mu.failure = ""
	} else if value = r.current.Load().value; err.Error() != r.mu.failure {
		r.mu.failure = err.Error()
		r.host.Log.Error("cannot reload a TLS certificate; keeping the old one", "error", err)
	}
	r.current.Store(&loaded[T]{value, host.StartStopwatch()})
	return value
}

// LoadPair reads a certificate and its private key, which may be in the same file.
func LoadPair(fsys host.FS, cert, key string) (*tls.Certificate, error) {
	certPEM, err := host.ReadText(fsys, cert, maxPEM)
	keyPEM := certPEM
	if err == nil && key != cert {
		keyPEM, err = host.ReadText(fsys, key, maxPEM)
	}
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", cert, key, err)
	}
	return &pair, nil
}
