package scale

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckSpace(t *testing.T) {
	o := options{dir: "out", large: 1_000_000, readers: 1000}
	fs := func(inodes, freeInodes, freeGiB uint64) syscall.Statfs_t {
		return syscall.Statfs_t{Files: inodes, Ffree: freeInodes, Bsize: 4096, Bavail: freeGiB << 18}
	}
	require.NoError(t, o.checkSpace(fs(9e6, 5e6, 28)))
	require.NoError(t, o.checkSpace(fs(0, 0, 28)), "unlimited inodes")
	require.ErrorContains(t, o.checkSpace(fs(9e6, 4e6, 28)), "need 4524288 inodes, but out has 4000000 free")
	require.ErrorContains(t, o.checkSpace(fs(9e6, 5e6, 27)), "but out has 27648 MiB free")
}
