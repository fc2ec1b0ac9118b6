package store

import (
	"container/list"
	"context"
	"errors"
	"path"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/storage/label"
	"apus/impl/swift"
)

// Pool holds the open databases of one server. It is safe for concurrent use.
type Pool struct {
	host   *host.Host
	hasher swift.Hasher
	cfg    Config
	events *event.Sink
	sqlite *broker.Files
	caps   pendingCaps
	stop   chan struct{}
	// open is canceled when Close begins. It bounds work that outlasts its request.
	open   context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup // the janitor
	active sync.WaitGroup // databases in use
	// unsynced has the directories in which a write may be visible but not durable. It outlives their open databases.
	unsynced   sync.Map
	versions   memo[fileVersion]
	readErrors label.ReadErrors
	devices    struct {
		sync.Mutex
		known map[string]*device // by path
	}
	mu struct {
		sync.Mutex
		open    map[string]*db
		idle    list.List // of *db, least recently used first
		closed  bool
		janitor bool
	}
}

// NewPool returns a Pool that has nothing open yet.
func NewPool(h *host.Host, hasher swift.Hasher, cfg Config, events *event.Sink) *Pool {
	p := &Pool{host: h, hasher: hasher, cfg: cfg, events: events, sqlite: broker.NewFiles(h, cfg.BusyTimeout), caps: defaultCaps(), stop: make(chan struct{})}
	p.open, p.cancel = context.WithCancel(context.Background())
	p.mu.open = map[string]*db{}
	p.devices.known = map[string]*device{}
	return p
}

// Close waits for running operations and closes every database. Later operations fail.
func (p *Pool) Close() error {
	p.mu.Lock()
	if p.mu.closed {
		p.mu.Unlock()
		return nil
	}
	p.mu.closed = true
	p.mu.Unlock()
	p.cancel()
	p.active.Wait()
	p.closeLogs()
	p.active.Wait() // for merges that closing the logs has started
	close(p.stop)
	p.wg.Wait()
	p.mu.Lock()
	victims := p.takeIdleLocked(func(*db) bool { return true })
	p.mu.Unlock()
	closeAll(victims)
	p.sqlite.Close()
	return nil
}

// NumOpen returns the number of open databases.
func (p *Pool) NumOpen() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.mu.open)
}

// acquire pins a database until release. Together with an error it may still return the
// database, for reading only: the device's write-ahead log has not been replayed yet.
func (p *Pool) acquire(k *broker.Kind, file string) (*db, error) {
	d := p.get(k, file)
	if d == nil {
		return nil, swift.E("broker.acquire", file, swift.Unavailable, context.Canceled)
	}
	err := d.device.ready(file)
	if errors.Is(err, errReplayPending) && d.device.retryIfUnlocked(file) {
		err = d.device.ready(file)
	}
	if err != nil {
		kind := swift.NoDevice
		if _, contended := d.device.contended.Load(path.Dir(file)); contended && errors.Is(err, errReplayPending) {
			kind = swift.Unavailable // proxies stop using a device after a 507
		}
		return d, swift.E("broker.acquire", file, kind, err)
	}
	return d, nil
}

// get pins a database without accessing the disk. It returns nil if the pool is closed.
func (p *Pool) get(k *broker.Kind, file string) *db {
	device := p.deviceOf(k, file)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return nil
	}
	d := p.mu.open[file]
	if d == nil {
		d = newDB(p, k, file)
		d.device = device
		p.mu.open[file] = d
	}
	if d.idle != nil {
		p.mu.idle.Remove(d.idle)
		d.idle = nil
	}
	d.refs++
	p.active.Add(1)
	return d
}

// retain adds a reference to an acquired database, for work that continues after the call.
func (p *Pool) retain(d *db) {
	p.pin(d)
	p.active.Add(1)
}

func (p *Pool) release(d *db) {
	p.unpin(d)
	p.active.Done()
}

// pin keeps a database in the pool until unpin. Close does not wait for that.
func (p *Pool) pin(d *db) {
	p.mu.Lock()
	defer p.mu.Unlock()
	assert.That(d.refs > 0, "only a database that is in use is pinned")
	d.refs++
}

func (p *Pool) unpin(d *db) {
	p.mu.Lock()
	d.refs--
	assert.That(d.refs >= 0, "a database is released once for each reference")
	assert.That(d.refs > 0 || p.mu.closed || d.loggedRows() == 0, "a database stays pinned while it has rows that are only logged")
	var victims []*db
	switch {
	case d.refs > 0:
	case d.isCold():
		delete(p.mu.open, d.file)
	default:
		d.age = 0
		d.idle = p.mu.idle.PushBack(d)
		victims = p.takeIdleLocked(func(*db) bool {
			return p.mu.idle.Len() > p.cfg.MaxIdle || p.mu.closed || perturb.DatabaseEvicted.Taken()
		})
		p.startJanitorLocked()
	}
	p.mu.Unlock()
	closeAll(victims)
}

// takeIdleLocked removes idle databases, least recently used first, while take returns true.
// The caller closes them.
func (p *Pool) takeIdleLocked(take func(*db) bool) []*db {
	var victims []*db
	for e := p.mu.idle.Front(); e != nil; e = p.mu.idle.Front() {
		d := e.Value.(*db)
		if !take(d) {
			break
		}
		assert.That(d.refs == 0 && p.mu.open[d.file] == d, "only an unused database is evicted")
		p.mu.idle.Remove(e)
		delete(p.mu.open, d.file)
		victims = append(victims, d)
	}
	return victims
}

func closeAll(victims []*db) {
	for _, d := range victims {
		d.closeFile()
		d.forgetEntries()
	}
}

// startJanitorLocked starts the janitor, which runs only while a database is open, so that an
// idle server has neither open files nor goroutines.
func (p *Pool) startJanitorLocked() {
	if p.mu.janitor || p.mu.closed || len(p.mu.open) == 0 {
		return
	}
	p.mu.janitor = true
	p.wg.Add(1)
	go p.janitor()
}

// idleAge is the number of janitor rounds for which an unused database stays open.
const idleAge = 2

func (p *Pool) janitor() {
	defer p.wg.Done()
	t := time.NewTicker(p.cfg.IdleTimeout / idleAge)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-p.stop:
			return
		}
		p.mu.Lock()
		for e := p.mu.idle.Front(); e != nil; e = e.Next() {
			e.Value.(*db).age++
		}
		victims := p.takeIdleLocked(func(d *db) bool { return d.age > idleAge })
		done := len(p.mu.open) == 0
		p.mu.janitor = !done
		p.mu.Unlock()
		closeAll(victims)
		if done {
			return
		}
	}
}
