package journal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
	"apus/impl/tools/healthreport"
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
