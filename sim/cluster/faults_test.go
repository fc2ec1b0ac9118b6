package cluster

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/impl/host"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/keystone"
)

// fixture is a storage node with running daemons, and a process on it for the test.
type fixture struct {
	*testing.T
	c *Cluster
	m *machine
	p *disk.Process
}

func onNode(t *testing.T, test func(ctx context.Context, l *fixture)) {
	engine.RunTest(t, 1, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		identity := ServiceConfig{Name: "keystone", New: func(h *host.Host, ip string) (Service, error) {
			return KeystoneService(keystone.New(h.Net, h.Clock, ip+":5000")), nil
		}}
		c, err := New(w, Config{Nodes: 1, Replicas: 1, Clients: 1, Services: []ServiceConfig{identity}})
		if err != nil {
			return nil, err
		}
		if err := c.Start(ctx); err != nil {
			return nil, errors.Join(err, c.Stop())
		}
		l := &fixture{T: t, c: c, m: c.nodes[0]}
		l.p = l.m.disks.Process("test")
		test(ctx, l)
		l.p.Fence()
		return &engine.Report{}, c.Stop()
	})
}

func (l *fixture) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *fixture) wantErr(err, kind error) {
	l.Helper()
	if !errors.Is(err, kind) {
		l.Fatalf("got error %v, want %v", err, kind)
	}
}

// killDaemons kills the node's daemons, which could sync the file system at any time and so
// make the data from write durable.
func (l *fixture) killDaemons(ctx context.Context) {
	l.Helper()
	l.begin(ctx, "at 0s for 1h kill node1")
}

// write creates a file with a durable name and unsynced content.
func (l *fixture) write(name string) host.File {
	l.Helper()
	f, err := l.p.OpenFile("/srv/node/d1/"+name, host.ReadWrite|host.Create, 0o644)
	l.must(err)
	l.must(l.p.SyncDir("/srv/node/d1"))
	_, err = io.WriteString(f, "content")
	l.must(err)
	return f
}

// wantSize asserts the size of a file as a checker sees it.
func (l *fixture) wantSize(name string, size int64) {
	l.Helper()
	info, err := l.c.Inspect(0).Stat("/srv/node/d1/" + name)
	l.must(err)
	if info.Size() != size {
		l.Fatalf("%s has %d bytes, not %d", name, info.Size(), size)
	}
}

// begin applies an event and returns a function that ends it.
func (l *fixture) begin(ctx context.Context, line string) (end func()) {
	l.Helper()
	p, err := plan.Parse(line)
	l.must(err)
	undo, err := l.c.Apply(ctx, p[0])
	l.must(err)
	return func() { l.Helper(); l.must(undo(ctx)) }
}

// TestEveryKind checks that the simulator can apply and undo every fault kind in the catalog.
func TestEveryKind(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		for _, k := range catalog.Kinds() {
			e := plan.Event{Kind: k.Name, Target: "node1", Args: map[string]string{}}
			if k.Target&catalog.Machine == 0 {
				e.Target = "node1/d1"
			}
			if strings.HasPrefix(k.Name, "service-") {
				e.Target = "keystone"
			}
			if k.Peer == catalog.Must {
				e.Way, e.Peer = plan.Both, "proxy1"
			}
			if k.For != catalog.Never {
				e.For = time.Second
			}
			for _, a := range k.Args {
				if a.Required {
					e.Args[a.Name] = "1s"
				}
			}
			undo, err := l.c.Apply(ctx, e)
			if err != nil {
				l.Errorf("%s: %v", e, err)
			}
			time.Sleep(e.For)
			if undo != nil {
				l.must(undo(ctx))
			}
		}
		l.must(l.c.AwaitReady(ctx, time.Minute))
	})
}

func TestDropout(t *testing.T) {
	for _, tc := range []struct {
		mount string
		err   error
	}{{"gone", fs.ErrNotExist}, {"dead", host.ErrIO}} {
		t.Run(tc.mount, func(t *testing.T) {
			onNode(t, func(ctx context.Context, l *fixture) {
				l.killDaemons(ctx)
				kept, lost := l.write("kept"), l.write("lost")
				l.must(kept.Sync())
				end := l.begin(ctx, "at 0s for 5s disk-dropout node1/d1 mode=drop mount="+tc.mount)
				l.wantErr(lost.Sync(), host.ErrIO)
				_, err := l.p.Stat("/srv/node/d1/kept")
				l.wantErr(err, tc.err)
				end()
				l.wantErr(kept.Settled(), host.ErrIO)
				l.wantSize("kept", 7)
				l.wantSize("lost", 0)
				l.write("new")
			})
		})
	}
}

// TestDropoutWhileUnmounted checks that the first of two overlapping faults to end remounts
// the disk.
func TestDropoutWhileUnmounted(t *testing.T) {
	for _, mount := range []string{"gone", "dead"} {
		onNode(t, func(ctx context.Context, l *fixture) {
			first := l.begin(ctx, "at 0s for 5s disk-unmount node1/d1")
			second := l.begin(ctx, "at 0s for 5s disk-dropout node1/d1 mount="+mount)
			second()
			first()
			l.write("new")
		})
	}
}

// TestPauseEndsWhileUnmounted checks that a process resumes even if its disk was unmounted
// when the pause ended.
func TestPauseEndsWhileUnmounted(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		pause := l.begin(ctx, "at 0s for 5s pause node1/object")
		unmount := l.begin(ctx, "at 0s for 5s disk-unmount node1/d1")
		pause()
		unmount()
		l.begin(ctx, "at 0s for 5s kill node1/object")()
		l.must(l.c.AwaitReady(ctx, time.Minute))
	})
}

// TestRestartWhilePaused checks that a process stopped during a pause exits when it resumes,
// however late that is.
func TestRestartWhilePaused(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		pause := l.begin(ctx, "at 0s for 5s pause node1")
		time.Sleep(time.Minute) // until its daemons wait for the disk
		l.begin(ctx, "at 0s for 5s restart node1")()
		time.Sleep(3 * drainLimit)
		pause()
		time.Sleep(time.Minute)
		l.must(l.c.AwaitReady(ctx, time.Minute))
		for _, p := range l.m.processes {
			if p.mu.inc == nil || p.mu.gen != 2 {
				l.Errorf("%s has not been started again", p.kind)
			}
		}
	})
}

// TestKillAfterPausedRestart checks that a delayed restart does not undo a later kill.
func TestKillAfterPausedRestart(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		pause := l.begin(ctx, "at 0s for 5s pause node1")
		time.Sleep(time.Minute)
		l.begin(ctx, "at 0s for 5s restart node1")()
		pause()
		defer l.begin(ctx, "at 0s for 5s kill node1")()
		time.Sleep(time.Minute)
		for _, p := range l.m.processes {
			if p.mu.inc != nil {
				l.Errorf("%s is still running", p.kind)
			}
		}
	})
}

// TestPauseEndsAfterWipe checks that the end of a pause also releases calls blocked on a disk
// that was since replaced.
func TestPauseEndsAfterWipe(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		end := l.begin(ctx, "at 0s for 5s pause node1/object")
		did := make(chan error, 1)
		go func() {
			_, err := l.m.disks.Process("node1/object-server#99").ReadDir("/srv/node/d1")
			did <- err
		}()
		time.Sleep(time.Second)
		l.begin(ctx, "at 0s disk-wipe node1/d1")
		end()
		select {
		case <-did:
		case <-time.After(time.Minute):
			l.Fatal("the call is still blocked on the disk")
		}
	})
}

func TestRefusedWriteback(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		l.killDaemons(ctx)
		early := l.write("early")
		end := l.begin(ctx, "at 0s for 5s disk-writeback node1/d1 age=1s")
		time.Sleep(2 * time.Second)
		late := l.write("late")
		l.wantErr(early.Settled(), host.ErrIO)
		l.must(late.Sync())
		end()
		l.must(late.Settled())
		b := make([]byte, 7)
		_, err := early.ReadAt(b, 0)
		l.must(err)
		if string(b) == "content" {
			l.Fatal("refused content is still there")
		}
	})
}

func TestBootClock(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		l.killDaemons(ctx)
		l.write("lost")
		end := l.begin(ctx, "at 0s for 5s boot-clock node1 by=-100000h mode=drop")
		l.wantErr(l.p.Mkdir("/srv/node/d1/x", 0o755), disk.ErrDead)
		l.wantSize("lost", 0)
		if off := l.m.clock.Error(); off != -100000*time.Hour {
			l.Fatalf("the clock is off by %v", off)
		}
		l.must(l.c.AwaitReady(ctx, time.Minute))
		end()
		if off := l.m.clock.Error(); off != 0 {
			l.Fatalf("the clock is off by %v", off)
		}
	})
}

func TestBootDisk(t *testing.T) {
	for state, want := range map[string]error{"full": host.ErrNoSpace, "readonly": host.ErrReadOnly} {
		t.Run(state, func(t *testing.T) {
			onNode(t, func(ctx context.Context, l *fixture) {
				end := l.begin(ctx, "at 0s for 5s boot-disk node1/d1 state="+state)
				l.p = l.m.disks.Process("test")
				l.wantErr(l.p.Mkdir("/srv/node/d1/x", 0o755), want)
				end()
				l.must(l.p.Mkdir("/srv/node/d1/x", 0o755))
				l.must(l.c.AwaitReady(ctx, time.Minute))
			})
		})
	}
}
