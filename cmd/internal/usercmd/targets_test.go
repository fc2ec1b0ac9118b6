package usercmd

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/journal"
)

// subscribe gives the bucket "one" a rule for an ARN, and returns the status of the rule's request.
func (s shell) subscribe(arn string) int {
	require.Contains(s.t, []int{200, 409}, s.s3("PUT", "/one", ""))
	return s.s3("PUT", "/one?notification", "<NotificationConfiguration><QueueConfiguration><Queue>"+arn+
		"</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>")
}

func (s shell) reports() (all []journal.Report) {
	require.NoError(s.t, json.Unmarshal([]byte(s.run("target list --json")), &all))
	return all
}

func TestAddTarget(t *testing.T) {
	s, requests := start(t), make(chan string, 10)
	hook := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests <- r.URL.Path + " " + r.Header.Get("Authorization")
	}))
	defer hook.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw})
	for name, text := range map[string]string{"ca.pem": string(ca), "token": "s3cret\r\n", "url": hook.URL + "/s3cret\n"} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	out := s.run("target add Hook --url-file url --token-file token --ca ca.pem")
	assert.Contains(t, out, "Added the target hook")
	assert.NotContains(t, out+s.run("target list")+s.run("target list --json"), "s3cret")
	for _, arn := range []string{"arn:aws:sqs:us-east-1:test:hook", "arn:minio:sqs::hook:webhook"} {
		assert.Contains(t, out, arn)
		require.Equal(t, 200, s.subscribe(arn))
	}
	require.Equal(t, 200, s.s3("PUT", "/one/a", ""))
	select {
	case got := <-requests:
		assert.Equal(t, "/s3cret Bearer s3cret", got)
	case <-time.After(20 * time.Second):
		t.Fatal("the webhook has received no event")
	}

	out = s.with("APUS_TARGET_URL", hook.URL).run("target add hook --account a --account b --limit 7")
	assert.Contains(t, out, "Replaced the settings of the target hook")
	assert.Regexp(t, `hook +webhook +https://127.0.0.1:\d+ +a,b +[01]/7 `, s.run("target list"))
	assert.Equal(t, 400, s.subscribe("arn:minio:sqs::hook:webhook"))
	assert.Contains(t, s.run("target add hook "+hook.URL+" --account * --json"), `"Replaced": true`)
	assert.Equal(t, 200, s.subscribe("arn:minio:sqs::hook:webhook"))

	s.fails("target add hook", "there is no URL", true)
	s.fails("target add hook "+hook.URL+" --url-file url", "not both", true)
	s.fails("target add hook "+hook.URL+" --token-file missing", "--token-file", true)
	s.fails("target add hook "+hook.URL+" --limit 0", "limit", true)
	s.fails("target add hook "+hook.URL+" --account=", "--account is empty", true)
	s.fails("target add a/b "+hook.URL, "invalid", true)
	s.fails("target add hook ftp://127.0.0.1", "must begin with", true)
	s.login("user add ann --policy read-write").fails("target list", "not an administrator", false)
	s.as("test2:tester2", "testing2").fails("target add mine "+hook.URL, "not an administrator", false)
}

func TestDiscardAndRemoveTarget(t *testing.T) {
	s := start(t)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer hook.Close()
	s.run("target add hook " + hook.URL)
	assert.Contains(t, s.run("target discard hook"), "no events")
	require.Equal(t, 200, s.subscribe("arn:minio:sqs::hook:webhook"))
	require.Equal(t, 200, s.s3("PUT", "/one/a", ""))
	require.Equal(t, 200, s.s3("PUT", "/one/b", ""))
	require.Eventually(t, func() bool { return strings.Contains(s.run("target list"), "503") }, 20*time.Second, 100*time.Millisecond)
	s.fails("target remove hook", "apus target discard", false)
	s.fails("target discard hook --json", "--yes", true)
	s.fails("target discard other", `no target "other"`, false)

	out, err := s.try("target discard hook")
	assert.ErrorContains(t, err, "not confirmed")
	assert.Contains(t, out, "2 events")
	assert.EqualValues(t, 2, s.reports()[0].Backlog)
	s.input = "y\n"
	assert.Contains(t, s.run("target discard HOOK"), "Discarded 2 events")
	s.input = ""
	require.Equal(t, 200, s.s3("PUT", "/one/c", ""))
	assert.JSONEq(t, `{"Name": "hook", "Discarded": 1}`, s.run("target discard hook --yes --json"))
	s.run("target remove hook")
	assert.Empty(t, s.reports())
}

func TestTargetTable(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	got := targetTable(now, []journal.Report{
		{Name: "a", Backlog: 5, Limit: 5, Full: true, Oldest: now.Add(-90 * time.Second), Failing: true, LastError: "x\x1b[2J\f\n\xffy", LastErrorAt: now},
		{Name: "b", Limit: 5, LastError: "refused", LastErrorAt: now.Add(-time.Hour)},
	})
	assert.Equal(t, []string{"a\t-\t-\t-\t5/5 (full)\t1m30s\t0s ago: x?[2J??\ufffdy", "b\t-\t-\t-\t0/5\t-\t1h0m0s ago, since recovered: refused", ""}, strings.Split(got, "\n")[1:])
}
