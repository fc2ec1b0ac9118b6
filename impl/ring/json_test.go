package ring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Rings are compared by checksum. The expected text is that of Python's json.dumps.
func TestDeviceJSON(t *testing.T) {
	const meta = "\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff"
	const want = `"\"\\/<&>,:\b\f\n\r\t\u0000\u001f\u007f\u00e9\u2028\ud83d\ude00\ufffd"`
	for weight, text := range map[float64]string{0: "0.0", 100: "100.0", 0.25: "0.25", 1e-5: "1e-05", 1e16: "1e+16"} {
		require.Equal(t,
			`{"device": "", "id": 0, "ip": "", "meta": `+want+`, "port": 0, "region": 0, "replication_ip": "", `+
				`"replication_port": 0, "weight": `+text+`, "zone": 0}`,
			string(appendDevice(nil, &Device{Meta: meta, Weight: weight})))
	}
}
