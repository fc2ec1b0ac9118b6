package consistency

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHistoryPageShowsMarkupAsText(t *testing.T) {
	r := Report{History: []Op{{Method: "PUT", Key: "p/k", Value: "<b>", Status: "200", Outcome: OK, Return: 1}}}
	dir := t.TempDir()
	require.NoError(t, r.Save(dir))
	page, err := os.ReadFile(filepath.Join(dir, "history.html"))
	require.NoError(t, err)
	for _, field := range []string{"StateDescription", "Metadata"} {
		value := regexp.MustCompile(`"` + field + `":"[^"]*`).Find(page)
		require.Contains(t, string(value), `\u0026lt;b\u0026gt;`, field)
	}
}
