package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// hangs is the status of a store that never responds to a PUT.
const hangs = 0

// refusingStore lists the buckets of test:tester, and responds to all else with a status. It has a web page at /info.
func refusingStore(t *testing.T, status int) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/info":
			_, _ = io.WriteString(w, "<html>")
		case !strings.Contains(r.Header.Get("Authorization"), "test:tester/"):
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>SignatureDoesNotMatch</Code></Error>")
		case status == hangs && r.Method == http.MethodPut:
			_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that its client has left
			<-r.Context().Done()
		case status != hangs && r.URL.Path != "/":
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func execute(t *testing.T, line string) (code int, err error) {
	cmd := command(&code)
	cmd.SetArgs(strings.Fields(line))
	err = cmd.ExecuteContext(t.Context())
	return code, err
}

func TestRunsThatProveNothingDoNotPass(t *testing.T) {
	store, dir := refusingStore(t, http.StatusForbidden), t.TempDir()
	gone := httptest.NewServer(nil)
	gone.Close()
	known := filepath.Join(dir, "known.txt")
	require.NoError(t, os.WriteFile(known, []byte("\xff\xfen\x00o\x00p\x00e\x00\n\x00"), 0o666)) // UTF-16
	for flags, want := range map[string]string{
		"--match copy":                                "has tested nothing",
		"--match copy,nope":                           `"nope", which matches no case`,
		"--match race-*":                              "only with --races",
		"--match copy --exclude c*":                   "leaves no case",
		"--jobs 0":                                    "--jobs is 0",
		"--timeout 0s":                                "--timeout is 0s",
		"--user other":                                `403 "SignatureDoesNotMatch"; check --endpoint, --user, --key`,
		"--user2 other --key2 wrong":                  "check --user2 and --key2",
		"--races 1 --endpoint2 " + gone.URL:           "--endpoint2 is",
		"--junit " + filepath.Join(dir, "no", "file"): "a directory that exists",
		"--known-failures " + known:                   `"nope"`,
		fmt.Sprintf("--known-failures %s --junit %[1]s", known): "give each its own file",
	} {
		_, err := execute(t, "s3 --endpoint "+store+" "+flags)
		assert.ErrorContains(t, err, want, flags)
	}
}

func TestRunEndsIfTheServerHangs(t *testing.T) {
	_, err := execute(t, "s3 --jobs 8 --timeout 2s --match copy* --endpoint "+refusingStore(t, hangs))
	assert.ErrorIs(t, err, errHangs)
}
