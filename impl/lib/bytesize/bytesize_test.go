package bytesize

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFormat(t *testing.T) {
	for _, c := range []struct {
		size          uint64
		want, fromKiB string
	}{
		{0, "0 B", "0.0 KiB"},
		{1023, "1023 B", "1.0 KiB"},
		{1024, "1.0 KiB", "1.0 KiB"},
		{1<<20 - 1, "1024.0 KiB", "1024.0 KiB"},
		{3 << 29, "1.5 GiB", "1.5 GiB"},
		{math.MaxUint64, "16.0 EiB", "16.0 EiB"},
	} {
		require.Equal(t, c.want, Format(c.size))
		require.Equal(t, c.fromKiB, FormatFromKiB(c.size))
	}
	require.Equal(t, "2048.0 EiB", Format(float64(1<<71)))
}
