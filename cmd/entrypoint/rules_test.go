package entrypoint

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEverySettingOfMinIOIsDecided(t *testing.T) {
	list, err := os.ReadFile("testdata/minio-variables.txt")
	require.NoError(t, err)
	checked := []string{"MINIO_CONFIG_ENV_FILE", "MINIO_STORAGE_CLASS_STANDARD", "MINIO_STORAGE_CLASS_RRS"}
	_, names, _ := strings.Cut(string(list), "\n")
	for name := range strings.FieldsSeq(names) {
		_, hasRule := findRule(name)
		assert.True(t, hasRule || slices.Contains(variables, strings.TrimSuffix(name, "_FILE")) || slices.Contains(checked, name), name)
	}
	for _, name := range slices.Concat(otherFlags, otherSwitches) {
		_, hasRule := findRule("--" + name)
		assert.True(t, hasRule, name)
	}
}

func TestManualHasTheRules(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/minio.md")
	require.NoError(t, err)
	outcomes := map[verdict]string{met: "accepted", idle: "warning", refused: "**refused**"}
	for _, r := range rules {
		row := "| `" + strings.Join(strings.Fields(r.names), "`, `") + "` | " + outcomes[r.verdict] + " | " + r.reason + " |\n"
		assert.True(t, strings.Contains(string(manual), row), "the table lacks:\n%s", row)
	}
}
