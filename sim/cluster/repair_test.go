package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"testing"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/sim/engine"
)

// Every daemon kind starts on a node with repair enabled, new rings reach all machines, and a
// snapshot is a copy.
func TestRepair(t *testing.T) {
	engine.RunTest(t, 1, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		options := map[daemon.Kind][]string{daemon.ContainerSharder: {}}
		c, err := New(w, Config{Clients: 1, PartPower: 2, Repair: Repair{Interval: time.Minute, Options: options}})
		if err != nil {
			return nil, err
		}
		if err := c.Start(ctx); err != nil {
			return nil, errors.Join(err, c.Stop())
		}
		l := &fixture{T: t, c: c, m: c.nodes[0]}
		for _, k := range daemon.Kinds() {
			if k != daemon.ProxyServer && l.m.find(string(k)) == nil {
				t.Errorf("the first node does not run %s", k)
			}
		}
		p, err := plan.Parse("at 0s for 2s ring-change node2/d1 weight=0")
		l.must(err)
		end, err := c.Apply(ctx, p[0])
		l.must(err)
		l.must(end(ctx))
		for _, m := range c.daemons() {
			r, err := ring.Load(m.disks.Inspector("test"), "/etc/swift/object.ring.gz")
			l.must(err)
			for _, d := range r.Devices() {
				if d.IP == "10.0.0.2" && d.Weight != 0 {
					t.Errorf("%s has the old ring", m.name)
				}
			}
		}
		for part := range uint32(4) {
			for _, d := range c.Ring("object").Primaries(part) {
				if d.IP == "10.0.0.2" {
					t.Errorf("partition %d is still on a device without weight", part)
				}
			}
		}
		_, err = c.Snapshot()[0].OpenFile("/srv/node/d1/judge", host.Create|host.ReadWrite, 0o600)
		l.must(err)
		if _, err := c.Inspect(0).Stat("/srv/node/d1/judge"); err == nil {
			t.Error("a write to the snapshot reached the node's disk")
		}
		return &engine.Report{}, errors.Join(c.StopRepair(), c.Stop())
	})
}

func TestDamage(t *testing.T) {
	onNode(t, func(ctx context.Context, l *fixture) {
		for _, kind := range []string{"disk-rot", "disk-lost-write", "disk-misdirect"} {
			l.must(l.p.MkdirAll("/srv/node/d1/objects/1/abc/"+kind, 0o755))
			f := l.write("objects/1/abc/" + kind + "/1.data")
			l.must(f.Close())
			before := len(l.c.Damaged())
			p, err := plan.Parse("at 0s " + kind + " node1/d1")
			l.must(err)
			_, err = l.c.Apply(ctx, p[0])
			l.must(err)
			if len(l.c.Damaged()) == before {
				t.Errorf("%s damaged nothing", kind)
			}
		}
	})
}

// Each database-rot mode causes the damage that it names, to the requested number of
// databases.
func TestDatabaseRot(t *testing.T) {
	const size = 3 * 4096
	onNode(t, func(ctx context.Context, l *fixture) {
		state := func(name string) string {
			f, err := l.c.Inspect(0).OpenFile("/srv/node/d1/"+name, host.ReadOnly, 0)
			if errors.Is(err, fs.ErrNotExist) {
				return "gone"
			}
			l.must(err)
			b, err := io.ReadAll(f)
			l.must(errors.Join(err, f.Close()))
			switch {
			case len(b) < size:
				return "cut"
			case bytes.Count(b, make([]byte, 4096)) == 1:
				return "page"
			}
			return "whole"
		}
		for _, how := range []string{"page", "cut", "gone"} {
			dir, found := "accounts/1/abc/"+how, map[string]int{}
			l.must(l.p.MkdirAll("/srv/node/d1/"+dir, 0o755))
			for _, name := range []string{"/1.db", "/2.db"} {
				f, err := l.p.OpenFile("/srv/node/d1/"+dir+name, host.ReadWrite|host.Create, 0o644)
				l.must(err)
				_, err = f.Write(bytes.Repeat([]byte{13}, size)) // each page starts like a leaf page
				l.must(errors.Join(err, f.Close()))
			}
			p, err := plan.Parse("at 0s database-rot node1/d1 of=accounts how=" + how)
			l.must(err)
			_, err = l.c.Apply(ctx, p[0])
			l.must(err)
			found[state(dir+"/1.db")]++
			found[state(dir+"/2.db")]++
			if found[how] != 1 || found["whole"] != 1 {
				t.Errorf("how=%s: the databases are %v", how, found)
			}
			l.must(l.p.RemoveAll("/srv/node/d1/accounts"))
		}
	})
}
