package journal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
	"apus/impl/storage/health"
	"apus/impl/tools/healthreport"
	"apus/sim/scenario/harness"
)

func TestHealthShowsTheBacklog(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Hook.Respond(func(journaltest.Received) int { return 503 })
		w.S3(200, "PUT", "/data/k", "")
		time.Sleep(time.Minute)
		_, out := w.Cluster.RunTool(w.Ctx, "proxy1", healthreport.Run, "/etc/swift")
		require.Regexp(t, `hook +1 +1,000,000 +1m\ds +the webhook has responded with 503`, out)
		require.Contains(t, out, "warning: the target hook does not accept its events, of which 1 are waiting")
	})
}

func TestNewTargetIsRefusedWhileAnEarlierReleaseServes(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		old := harness.Header{health.ProxyHeader: "port=8080"}
		_ = harness.BackendRequest(w.Ctx, w.Cluster, "HEAD", "http://"+w.Cluster.Nodes()[0].IP+":6201/d1/0/a/c", old) // it gets 404
		add := func(name string) error {
			return w.Call(journaltest.Admin, nil, "PutTarget", "Target", name, "Url", w.Hook.URL, "Accounts", "*")
		}
		require.ErrorContains(t, add("new"), "earlier release")
		require.NoError(t, add("hook"), "an existing target can be corrected")
		time.Sleep(6 * time.Minute)
		require.NoError(t, add("new"))
	})
}
