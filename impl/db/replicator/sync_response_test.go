package replicator

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/real"
)

// recordedSyncResponse returns a recorded response of Python Swift to "sync" for a container.
func recordedSyncResponse(t testing.TB) []byte {
	text, err := os.ReadFile("../replicatorrpc/testdata/container-sync-answer.json")
	require.NoError(t, err)
	return text
}

func TestParseSyncResponse(t *testing.T) {
	a, err := parseSyncResponse(recordedSyncResponse(t))
	require.NoError(t, err)
	require.EqualValues(t, 2, a.Point)
	require.EqualValues(t, 3, a.MaxRow)
	require.Equal(t, 1, *a.Policy)
	require.EqualValues(t, 2, *a.ShardMaxRow)
	require.Equal(t, "v", a.metadata["X-Container-Meta-K"].Value)
	a, err = parseSyncResponse([]byte(`{"id": "x", "hash": "y", "created_at": 1700000001.5, "put_timestamp": 0, "delete_timestamp": "0", "metadata": ""}`))
	require.NoError(t, err)
	require.Equal(t, "1700000001.50000", a.CreatedAt.timestamp().Normal())
	require.Nil(t, a.ShardMaxRow)
	require.EqualValues(t, -1, a.Point)
	for _, bad := range []string{
		"", "null", "[]", "{}", `{"id": "x", "hash": "y"}`, `{"id": "x", "hash": "y", "created_at": "soon", "put_timestamp": 0, "delete_timestamp": "0"}`,
		`{"id": "x", "hash": "y", "created_at": "1", "put_timestamp": "0", "delete_timestamp": "0", "metadata": "{"}`,
	} {
		_, err := parseSyncResponse([]byte(bad))
		require.Error(t, err, bad)
	}
}

func FuzzParseSyncResponse(f *testing.F) {
	f.Add(recordedSyncResponse(f))
	f.Fuzz(func(t *testing.T, text []byte) {
		a, err := parseSyncResponse(text)
		if err == nil && (a.ID == "" || a.Hash == "") {
			t.Errorf("%q lacks a replica id or hash", text)
		}
	})
}

func TestOptions(t *testing.T) {
	read := func(text string) options {
		conf, err := config.Parse("[x]\nbind_ip = 10.0.0.1\n"+text, "x.conf")
		require.NoError(t, err)
		o := readOptions(conf.Section("x"), containers, &host.Host{FS: real.New("x", nil).FS, Log: slog.New(slog.DiscardHandler)}, connTimeout)
		require.NoError(t, conf.Err())
		return o
	}
	o := read("")
	require.Equal(t, 1000, o.perDiff)
	require.Equal(t, 100, o.maxDiffs)
	require.Equal(t, 8, o.concurrency)
	require.Equal(t, 30*time.Second, o.interval)
	require.Equal(t, 7*24*time.Hour, o.reclaimAge)
	require.Equal(t, "{replication_ip}::container", o.rsyncModule)
	require.Zero(t, o.handoffDelete)
	require.Equal(t, 5*time.Second, read("run_pause = 5").interval)
	require.Equal(t, 7*time.Second, read("run_pause = 5\ninterval = 7").interval)
	require.Equal(t, "m", read("rsync_module = m/").rsyncModule)
	require.Equal(t, 2, read("handoff_delete = 2").handoffDelete)
	require.Zero(t, read("handoff_delete = AUTO").handoffDelete)
}
