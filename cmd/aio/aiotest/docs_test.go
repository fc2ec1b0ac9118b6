package aiotest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A module outside the checkout runs the first test and the first commands of the manual. A workspace
// needs the go.mod files of modules that no other build downloads.
func TestOutsideModule(t *testing.T) {
	if testing.Short() {
		t.Skip("links a test binary; run by make test-long")
	}
	checkout, err := filepath.Abs("../../..")
	require.NoError(t, err)
	manual, err := os.ReadFile(filepath.Join(checkout, "docs", "start", "go-package.md"))
	require.NoError(t, err)
	block := func(language string) string {
		_, rest, found := strings.Cut(string(manual), "```"+language+"\n")
		require.True(t, found, "the manual has no %s block", language)
		text, _, _ := strings.Cut(rest, "```")
		return text
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "store_test.go"), []byte(block("go")), 0o600))
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", "go mod init example.com/app\n"+block("sh"))
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "APUS="+checkout, "GOWORK=")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Regexp(t, `(?m)^ok\s+example.com/app\s+\S+$`, string(out))
}
