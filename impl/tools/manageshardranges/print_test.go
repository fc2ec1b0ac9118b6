package manageshardranges

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/tools"
)

// The expected text is that of Python's json.dumps with indent=2 and sort_keys=True.
func TestPrintJSON(t *testing.T) {
	const name = "\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff"
	const want = `"\"\\/<&>,:\b\f\n\r\t\u0000\u001f\u007f\u00e9\u2028\ud83d\ude00\ufffd"`
	var out strings.Builder
	printer := tool{std: tools.Std{Out: &out}}
	require.NoError(t, printer.printJSON("x = ", []map[string]any{{"name": name, "epoch": nil, "list": []int{}}}))
	require.Equal(t, "x = [\n  {\n    \"epoch\": null,\n    \"list\": [],\n    \"name\": "+want+"\n  }\n]\n", out.String())
}
