package health

import (
	"errors"
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/sim/disk"
)

// file makes an empty file and the directories above it.
func (n *node) file(name string) {
	n.t.Helper()
	require.NoError(n.t, n.host.FS.MkdirAll(path.Dir(name), 0o755))
	f, err := n.host.FS.OpenFile(name, host.ReadWrite|host.Create, 0o644)
	require.NoError(n.t, err)
	require.NoError(n.t, f.Close())
}

// quarantine moves a directory into quarantine, as a server does with a corrupt item.
func (n *node) quarantine(datadir, below string, as string) {
	n.t.Helper()
	to := path.Join(devicePath, "quarantined", datadir, as)
	require.NoError(n.t, n.host.FS.MkdirAll(path.Dir(to), 0o755))
	require.NoError(n.t, n.host.FS.Rename(path.Join(devicePath, datadir, below), to))
}

func TestQuarantinedFragmentIsLostOnlyIfDurable(t *testing.T) {
	for files, want := range map[[2]string][]string{
		{"1790000100.00000#1.data", "1790000200.00000#1.data"}:   nil,
		{"1790000100.00000#1#d.data", "1790000200.00000#1.data"}: {hash1},
		{"1790000100.00000#1.data", "1790000100.00000.durable"}:  {hash1},
	} {
		bubble(t, func(t *testing.T, n *node) {
			for _, name := range files {
				n.file(path.Join(devicePath, "quarantined/objects", hash1, name))
			}
			n.recorder(Compare).Save()
			require.Equal(t, want, n.status().Quarantine.Lost, files)
		})
	}
}

// A quarantined object is lost until it is restored or superseded. After that it may be
// deleted.
func TestQuarantinedObject(t *testing.T) {
	const dir = devicePath + "/objects/1/def/" + hash1
	for name, tc := range map[string]struct {
		back   string
		posted bool // the quarantined object had newer metadata
		want   []string
	}{
		"nothing":                        {want: []string{hash1}},
		"the same":                       {back: "1790000100.00000.data"},
		"deleted":                        {back: "1790000100.00001.ts"},
		"older":                          {back: "1790000099.99999.data", want: []string{hash1}},
		"half of it":                     {back: "1790000200.00000.meta", want: []string{hash1}},
		"the same, without its metadata": {back: "1790000100.00000.data", posted: true, want: []string{hash1}},
		"deleted before its metadata":    {back: "1790000100.00001.ts", posted: true},
		"no object":                      {back: "README", want: []string{hash1}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, n *node) {
				l := n.recorder(Compare)
				n.file(dir + "/1790000000.00000.data")
				n.file(dir + "/1790000100.00000.data")
				if tc.posted {
					n.file(dir + "/1790000150.00000.meta")
				}
				l.Save()
				require.Empty(t, n.status().Quarantine)
				n.quarantine("objects", "1/def/"+hash1, hash1)
				require.Equal(t, []string{hash1}, n.status().Quarantine.Lost, "at once")
				if tc.back != "" {
					n.file(path.Join(dir, tc.back))
				}
				l.Save()
				require.Equal(t, tc.want, n.status().Quarantine.Lost)
				require.NoError(t, n.host.FS.RemoveAll(devicePath+"/objects/1"))
				n.recorder(Compare).Save()
				require.Equal(t, tc.want, n.status().Quarantine.Lost, "a restored object may be deleted and reclaimed")

				n.file(dir + "/1790000300.00000.data")
				n.quarantine("objects", "1/def/"+hash1, hash1+"-0123")
				l.Save()
				require.Equal(t, []string{hash1}, n.status().Quarantine.Lost, "a second quarantine is tracked separately")
			})
		})
	}
}

// Unconfirmed fragments count as neither lost nor restored.
func TestQuarantinedFragment(t *testing.T) {
	const dir = devicePath + "/objects/1/def/" + hash1
	bubble(t, func(t *testing.T, n *node) {
		l := n.recorder(Compare)
		n.file(dir + "/1790000100.00000#2#d.data")
		n.file(dir + "/1790000200.00000#2.data")
		n.quarantine("objects", "1/def/"+hash1, hash1)
		n.file(dir + "/1790000100.00000#2.data")
		l.Save()
		require.Equal(t, []string{hash1}, n.status().Quarantine.Lost)
		n.file(dir + "/1790000100.00000#2#d.data")
		l.Save()
		require.Empty(t, n.status().Quarantine.Lost)
	})
}

// A suffix or a partition is quarantined with all its contents.
func TestQuarantinedDirectories(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for i := range 3 {
			n.file(fmt.Sprintf("%s/objects/0/def/%d%s/1790000000.00000.data", devicePath, i, hash0[1:]))
		}
		n.file(devicePath + "/objects/1/stray")
		n.quarantine("objects", "0/def", "def")
		n.quarantine("objects", "1/stray", "stray-0123")
		require.Equal(t, []string{"0" + hash0[1:], "1" + hash0[1:], "2" + hash0[1:]}, n.status().Quarantine.Lost)
		n.quarantine("objects", "0", "0-0123")
		require.Len(t, n.status().Quarantine.Lost, 3)
		n.machine.Disk(devicePath).SetRule("bad", disk.Rule{Ops: disk.OpReadDir, Path: "/quarantined/objects/def", Err: host.ErrIO})
		require.True(t, n.status().Quarantine.Incomplete)
	})
}

// An older replica on another device does not replace a quarantined one.
func TestLocate(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.file(devicePath + "/objects/1/def/" + hash1 + "/1790000100.00000.data")
		n.quarantine("objects", "1/def/"+hash1, hash1)
		lost := n.status().Quarantine
		for name, replaces := range map[string]bool{"1790000099.00000.data": false, "1790000100.00000.data": true, "1790000101.00000.ts": true} {
			n.file(devicePath + "/objects/1/def/" + hash1 + "/" + name)
			found, err := Locate(n.host, devices.DefaultConfig(), Objects, 0, []string{hash0, hash1})
			require.NoError(t, err)
			require.Len(t, found["sda"], 1)
			require.Equal(t, replaces, lost.Replaces(hash1, found["sda"][hash1]), name)
			require.NoError(t, n.host.FS.RemoveAll(devicePath+"/objects/1/def"))
		}
	})
}

// A name in quarantine may be reused, and a name with a timestamp is not an object.
func TestQuarantinedNames(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		l := n.recorder(Compare)
		object := devicePath + "/objects/1/def/" + hash1 + "/1790000000.00000.data"
		n.file(object)
		n.quarantine("objects", "1/def/"+hash1, hash1)
		n.file(object)
		n.file(devicePath + "/quarantined/objects/" + hash0 + "-1790000000.00000")
		l.Save()
		require.Empty(t, n.status().Quarantine)
		time.Sleep(time.Second)
		n.file(path.Dir(object) + "/1790000001.00000.data")
		require.NoError(t, n.host.FS.RemoveAll(devicePath+"/quarantined/objects/"+hash1))
		n.quarantine("objects", "1/def/"+hash1, hash1)
		require.Equal(t, []string{hash1}, n.status().Quarantine.Lost, "at once")
		l.Save()
		require.Equal(t, []string{hash1}, n.status().Quarantine.Lost)
		a, err := ReadStatus(n.host, devices.DefaultConfig(), Objects, 0)
		require.NoError(t, err)
		require.EqualValues(t, 1, a.Overview()["sda"].(map[string]any)["compared"].(Summary).Missing)
	})
}

// A recreated database lacks the rows of the quarantined one.
func TestQuarantinedDatabase(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		l := NewRecorder(n.host, devices.DefaultConfig(), Containers, Compare, nil, nil)
		broken := errors.New("cannot be read")
		var made time.Time
		var failed error
		l.CreatedAt = func(string) (time.Time, error) { return made, failed }
		lost := func() []string {
			l.Save()
			a, err := ReadStatus(n.host, devices.DefaultConfig(), Containers, 0)
			require.NoError(t, err)
			return a.Devices["sda"].Quarantine.Lost
		}
		db := devicePath + "/containers/1/def/" + hash1 + "/" + hash1 + ".db"
		n.file(db)
		time.Sleep(time.Minute)
		n.quarantine("containers", "1/def/"+hash1, hash1)
		require.Equal(t, []string{hash1}, lost())
		time.Sleep(time.Minute)
		n.file(devicePath + "/quarantined/containers/" + hash1 + "/dump.sql")
		n.file(db)
		made = time.Now()
		require.Equal(t, []string{hash1}, lost(), "the database was recreated")
		changed := made.Add(-2 * time.Minute)
		made = changed.Add(time.Second + time.Millisecond)
		require.Equal(t, []string{hash1}, lost(), "it was recreated before the damage was noticed")
		made, failed = changed.Add(time.Millisecond), broken // another node created its replica just after this one
		require.Equal(t, []string{hash1}, lost(), "the creation time is unknown")
		failed = nil
		require.Empty(t, lost(), "it has been merged with an old replica")
	})
}
