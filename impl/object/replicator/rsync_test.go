package replicator_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"apus/impl/host"
	"apus/sim/disk"
)

// rsyncTo returns a fake rsync that behaves like the real one with these arguments: it writes
// to temporary names, renames the files unless they exist, and does not fsync.
func (c *cluster) rsyncTo(n *node, seen *[]string) host.Rsync {
	return func(_ context.Context, args ...string) (int, []byte, error) {
		*seen = args
		target := args[len(args)-1]
		ip, below, _ := strings.Cut(target, "::object/")
		var to *node
		for _, n := range c.nodes {
			if n.ip == ip {
				to = n
			}
		}
		from, into := n.machine.Process("rsync"), to.machine.Process("rsyncd")
		for _, source := range args {
			if !strings.HasPrefix(source, "/") {
				continue
			}
			if err := copyTree(from, into, source, path.Join("/srv/node", below, path.Base(source))); err != nil {
				return 23, []byte(err.Error()), nil
			}
		}
		return 0, []byte("<f+++++++++ a\n"), nil
	}
}

func copyTree(from, into host.FS, source, target string) error {
	entries, err := from.ReadDir(source)
	if err != nil {
		return err
	}
	if err := into.MkdirAll(target, 0o755); err != nil {
		return err
	}
	for _, e := range entries {
		a, b := path.Join(source, e.Name()), path.Join(target, e.Name())
		if e.IsDir() {
			err = copyTree(from, into, a, b)
		} else if _, there := into.Stat(b); there != nil {
			err = copyFile(from, into, a, b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, into host.FS, source, target string) error {
	f, err := from.OpenFile(source, host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	tmp := path.Join(path.Dir(target), "."+path.Base(target)+".AbCdEf")
	g, err := into.OpenFile(tmp, host.ReadWrite|host.Create, 0o600)
	if err != nil {
		return err
	}
	defer g.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	content := make([]byte, info.Size())
	if _, err := f.ReadAt(content, 0); err != nil && len(content) > 0 {
		return err
	}
	if _, err := g.WriteAt(content, 0); err != nil {
		return err
	}
	names, err := f.ListXattr()
	if err != nil {
		return err
	}
	for _, name := range names {
		value, err := f.GetXattr(name)
		if err != nil {
			return err
		}
		if err := g.SetXattr(name, value); err != nil {
			return err
		}
	}
	return into.Rename(tmp, target)
}

// What rsync has delivered survives a power cut, even if it has then failed. That counts as a failure of the target device.
func TestRsync(t *testing.T) {
	for code, failures := range map[int]int64{0: 0, 24: 2} {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, 3, ringOf(3, 0, 1, 2))
			defer c.close()
			var args []string
			from := c.nodes[0]
			from.rsync = func(ctx context.Context, given ...string) (int, []byte, error) {
				_, output, err := c.rsyncTo(from, &args)(ctx, given...)
				return code, output, err
			}
			from.put("o", 1, "body")
			if r := from.pass("sync_method = rsync", "rsync_bwlimit = 10M", "rsync_io_timeout = 7"); r.Failure != failures {
				t.Errorf("exit code %d: %+v", code, r.Stats)
			}
			for _, n := range c.nodes[1:] {
				n.stop()
				n.machine, n.replicator = n.machine.PowerCut(disk.DropUnsynced), nil
				n.serve()
			}
			c.checkSameFiles(0, 1, 2)
			want := "--recursive --whole-file --human-readable --xattrs --itemize-changes --ignore-existing --timeout=7 --contimeout=7 " +
				"--bwlimit=10M --exclude=.*.[0-9a-zA-Z][0-9a-zA-Z][0-9a-zA-Z][0-9a-zA-Z][0-9a-zA-Z][0-9a-zA-Z] /srv/node/d1/objects/"
			if got := strings.Join(args, " "); !strings.HasPrefix(got, want) {
				t.Errorf("rsync got %q", got)
			}
		})
	}
}

func TestSsyncDeliversWhatRsyncHasNot(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		from := c.nodes[0]
		from.rsync = func(context.Context, ...string) (int, []byte, error) { return 11, []byte("no space\n"), nil }
		for _, n := range c.nodes {
			n.put("o", 1, "body")
		}
		from.do("DELETE", "o", 2, "")
		if r := from.pass("sync_method = rsync"); r.Failure != 2 {
			t.Errorf("%+v", r.Stats)
		}
		c.checkSameFiles(0, 1, 2)
	})
}

// rsync would give the primaries the corrupt copy, and the other handoff would take that for its own.
func TestCorruptCopyDoesNotDisplaceGoodHandoff(t *testing.T) {
	for name, corrupt := range map[string]int{"primary": 0, "handoff": 3} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCluster(t, 5, ringOf(5, 0, 1, 2))
				defer c.close()
				holders := []*node{c.nodes[corrupt], c.nodes[4]}
				for _, n := range holders {
					n.rsync = c.rsyncTo(n, new([]string))
					n.put("o", 1, "body")
				}
				time.Sleep(time.Minute) // until the logs have been checkpointed
				fs := holders[0].machine.Inspector("rot")
				files, err := fs.ReadDir(c.hashDir("o"))
				must(t, err)
				f, err := fs.OpenFile(path.Join(c.hashDir("o"), files[0].Name()), host.ReadWrite, 0)
				must(t, err)
				_, err = f.WriteAt([]byte("?"), 0)
				must(t, errors.Join(err, f.Close()))
				for _, n := range holders {
					n.pass("sync_method = rsync")
				}
				for i, n := range c.nodes[:3] {
					if status := n.do("GET", "o", 0, ""); status != http.StatusOK || i != corrupt && n.quarantined() > 0 {
						t.Errorf("node %d responds with %d", i, status)
					}
				}
			})
		})
	}
}

// An rsync that hangs or cannot be started counts as a failure, and the log gives the reason.
func TestRsyncDoesNotFinish(t *testing.T) {
	for wantLog, rsync := range map[string]host.Rsync{
		"Killing long-running rsync after 7s": func(ctx context.Context, _ ...string) (int, []byte, error) {
			<-ctx.Done()
			return -1, nil, ctx.Err()
		},
		"cannot fork": func(context.Context, ...string) (int, []byte, error) { return 0, nil, errors.New("cannot fork") },
	} {
		t.Run(wantLog, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCluster(t, 3, ringOf(3, 0, 1, 2))
				defer c.close()
				n := c.nodes[0]
				n.rsync = rsync
				n.put("o", 1, "body")
				if r := n.pass("sync_method = rsync", "rsync_timeout = 7"); r.Failure != 2 || r.Success != 0 {
					t.Errorf("%+v", r.Stats)
				}
				if log := strings.Join(n.takeWarnings(), "\n"); !strings.Contains(log, wantLog) {
					t.Errorf("the log has %q", log)
				}
			})
		})
	}
}

// The output of rsync is logged, except for created directories and, without
// log_rsync_transfers, transferred files.
func TestRsyncOutput(t *testing.T) {
	for _, transfers := range []bool{true, false} {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, 3, ringOf(3, 0, 1, 2))
			defer c.close()
			n := c.nodes[0]
			n.rsync = func(context.Context, ...string) (int, []byte, error) {
				return 23, []byte("cd+++++++++ abc/\n<f+++++++++ abc/file\n\nrsync: no room\n"), nil
			}
			n.put("o", 1, "body")
			n.pass("sync_method = rsync", fmt.Sprint("log_rsync_transfers = ", transfers))
			log := strings.Join(n.takeWarnings(), "\n")
			for line, want := range map[string]bool{"cd+++": false, `msg=""`: false, "<f+++": transfers, "rsync: no room": true} {
				if strings.Contains(log, line) != want {
					t.Errorf("log_rsync_transfers = %v: %q should be logged: %v\n%s", transfers, line, want, log)
				}
			}
		})
	}
}

// A handoff that has only empty directories is removed in one pass, with no pushes or
// failures.
func TestHandoffOfEmptySuffixes(t *testing.T) {
	for _, method := range []string{"ssync", "rsync"} {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, 4, ringOf(4, 0, 1, 2))
			defer c.close()
			var args []string
			n := c.nodes[3]
			n.rsync = c.rsyncTo(n, &args)
			must(t, n.machine.Inspector("crash").MkdirAll("/srv/node/d1/objects/1/abc", 0o755))
			if r := n.pass("sync_method = " + method); r.Rsync != 0 || r.Failure != 0 || n.partitions() != 0 || args != nil {
				t.Errorf("%s: %+v, %d partitions, rsync got %q", method, r.Stats, n.partitions(), args)
			}
		})
	}
}

func TestStrongPolicyDoesNotUseRsync(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		c.sw.Policies.Default().Strong = true
		var args []string
		c.nodes[0].rsync = c.rsyncTo(c.nodes[0], &args)
		c.nodes[0].put("o", 1, "body")
		c.nodes[0].pass("sync_method = rsync")
		if status := c.nodes[1].do("GET", "o", 0, ""); status != http.StatusOK || args != nil {
			t.Errorf("status %d after rsync %q", status, args)
		}
	})
}
