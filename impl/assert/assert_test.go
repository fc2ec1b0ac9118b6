package assert_test

import (
	"bytes"
	"log/slog"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/assert"
)

func TestFailuresAreLoggedCountedAndReturned(t *testing.T) {
	var log bytes.Buffer
	defer assert.Handle(assert.Log(slog.New(slog.NewTextHandler(&log, nil))))()
	before := assert.Failures()

	require.NoError(t, assert.Check(true, "holds"))
	assert.That(true, "holds")
	require.Empty(t, log.String())

	require.EqualError(t, assert.Check(false, "a point never decreases", 2, "a\nb"), `assertion failed: a point never decreases ["2" "a\nb"]`)
	assert.That(false, "a file is closed once")
	require.Equal(t, before+2, assert.Failures())
	require.Contains(t, log.String(), "assertion failed: a file is closed once")
	require.Contains(t, log.String(), "TestFailuresAreLoggedCountedAndReturned")
}

func TestFailureEndsATestDespiteRecover(t *testing.T) {
	if os.Getenv("FAIL_ASSERTION") != "" {
		defer func() { _ = recover() }()
		assert.That(false, "never")
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", t.Name())
	cmd.Env = append(os.Environ(), "FAIL_ASSERTION=1")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "assertion failed: never")
}
