package label_test

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/storage/label"
	"apus/sim/disk"
)

// fill gives the node n objects in all, each with some data.
func (n *node) fill(objects int) {
	for len(n.objects) < objects {
		n.put()
	}
	for _, file := range n.objects {
		f, err := n.fs.OpenFile(file, host.ReadWrite, 0)
		require.NoError(n.t, err)
		_, err = f.Write([]byte("data"))
		require.NoError(n.t, err)
		require.NoError(n.t, f.Close())
	}
}

// failReads makes the reads of the first objects fail, wherever they are moved to.
func (n *node) failReads(objects int, err error) {
	for _, file := range n.objects[:objects] {
		n.machine.Disk(dir).SetRule(file, disk.Rule{Ops: disk.OpRead, Path: "**/" + path.Base(path.Dir(file)) + "/*", Err: err})
	}
}

func (n *node) recoverReads() {
	for _, file := range n.objects {
		n.machine.Disk(dir).ClearRule(file)
	}
}

func TestReadErrors(t *testing.T) {
	const quarantines, keepsFiles, outOfService = "quarantines", "keeps its files", "out of service"
	for _, c := range []struct {
		name                        string
		objects, failing, movedAway int
		err                         error
		want                        string
	}{
		{"a few bad sectors", 30, 3, 0, host.ErrIO, quarantines},
		{"many bad sectors", 30, 15, 0, host.ErrIO, quarantines},
		{"all of a few files", 9, 9, 0, host.ErrIO, quarantines},
		{"a few files, again and again", 12, 12, 9, host.ErrIO, outOfService},
		{"bad sectors of the past", 22, 20, 19, host.ErrIO, quarantines},
		{"all files", 30, 30, 0, host.ErrIO, outOfService},
		{"all files, as the file system is corrupt", 30, 30, 0, host.ErrCorrupt, outOfService},
		{"another error", 30, 30, 0, host.ErrNoSpace, quarantines},
	} {
		cluster(t, c.name, 1, func(t *testing.T, nodes []*node) {
			n := nodes[0]
			n.fill(c.objects)
			start(n)
			n.failReads(c.failing, c.err)
			require.NoError(t, n.fs.MkdirAll(dir+"/quarantined/objects-1", 0o755))
			for _, file := range n.objects[:c.movedAway] {
				require.NoError(t, n.fs.Rename(path.Dir(file), dir+"/quarantined/objects-1/"+path.Base(path.Dir(file))))
			}
			got := quarantines
			if err := new(label.ReadErrors).Check(n.device(), n.Now()); err != nil {
				got = keepsFiles
			}
			time.Sleep(3 * time.Second)
			if devices.RefusalOf(n.guard.Admit(dir)) != nil {
				got = outOfService
			}
			require.Equal(t, c.want, got)
		})
	}
}

// Whatever the share of unreadable files, a device that may not quarantine them is out of service.
func TestDeviceIsRepairedOrOutOfService(t *testing.T) {
	const objects = 30
	for failing := range objects + 1 {
		cluster(t, fmt.Sprint(failing), 1, func(t *testing.T, nodes []*node) {
			n := nodes[0]
			n.fill(objects)
			start(n)
			n.failReads(failing, host.ErrIO)
			isRefused := false
			for range 20 { // a sample can begin with readable files
				isRefused = isRefused || new(label.ReadErrors).Check(n.device(), n.Now()) != nil
			}
			time.Sleep(3 * time.Second)
			require.Equal(t, failing > objects/2, isRefused)
			require.Equal(t, isRefused, n.guard.Admit(dir) != nil)
		})
	}
}

func TestDeviceReturnsWithAFewBadFiles(t *testing.T) {
	for failing, want := range map[int]string{4: "", 5: label.CauseUnreadable, 15: label.CauseUnreadable} {
		cluster(t, fmt.Sprint(failing), 1, func(t *testing.T, nodes []*node) {
			n := nodes[0]
			n.fill(30)
			start(n)
			n.failReads(30, host.ErrIO)
			require.NoError(t, n.device().ProbeReads(n.Now()))
			n.recoverReads()
			n.failReads(failing, host.ErrIO)
			for range 20 {
				time.Sleep(label.RecheckInterval)
				n.want(want)
			}
		})
	}
}

func TestUnreadableDevice(t *testing.T) {
	for name, end := range map[string]func(*node){
		"recovers":    (*node).recoverReads,
		"is accepted": func(n *node) { require.NoError(n.t, n.device().Accept(n.Now())) },
	} {
		cluster(t, name, 1, func(t *testing.T, nodes []*node) {
			n := nodes[0]
			n.fill(20)
			start(n)
			require.NoError(t, n.device().ProbeReads(n.Now()))
			require.False(t, n.device().IsMarked())

			n.failReads(20, host.ErrIO)
			require.NoError(t, n.device().ProbeReads(n.Now()))
			time.Sleep(3 * time.Second)
			n.want(label.CauseUnreadable)
			state, err := n.device().Examine()
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(state.Refusal.Reason, "its disk fails reads"), state.Refusal.Reason)

			end(n)
			require.NoError(t, n.device().ProbeReads(n.Now()))
			time.Sleep(label.RecheckInterval)
			n.want("")
			require.False(t, n.device().IsMarked())
		})
	}
}

func TestRequestsDoNotWaitForAnUnreadableDevice(t *testing.T) {
	cluster(t, "", 1, func(t *testing.T, nodes []*node) {
		n := nodes[0]
		n.fill(20)
		n.failReads(20, host.ErrIO)
		require.NoError(t, n.device().ProbeReads(n.Now()))
		g := n.newGuard()
		require.Error(t, g.Admit(dir))

		n.machine.Disk(dir).SetRule("retries", disk.Rule{Ops: disk.OpRead, Delay: 7 * time.Second})
		time.Sleep(label.RecheckInterval)
		begun := time.Now()
		require.Error(t, g.Admit(dir))
		require.Less(t, time.Since(begun), time.Second)
		time.Sleep(5 * time.Minute) // for the check in the background
	})
}
