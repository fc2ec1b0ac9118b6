package diskfile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/sim/disk"
)

// xfs is a file system that reports an inode size.
type xfs struct {
	host.FS
	inodeSize uint32
}

func (x xfs) XFSInodeSize(string) uint32 { return x.inodeSize }

func TestChunksFitIntoXFSInodes(t *testing.T) {
	for inodeSize, chunked := range map[uint32]bool{0: false, 512: false, 1024: true} {
		w := simWorld(t, disk.Config{}, 1)
		w.start(t, xfs{w.proc, inodeSize}, true)
		o := w.named(t, object)
		must(t, put(o, stamp(1), "body"))
		require.Equal(t, "written at "+stamp(1).Internal(), lastWrite(t, o))
		f, err := w.host.FS.OpenFile(o.Dir+"/"+objectFiles(t, w, o), host.ReadOnly, 0)
		must(t, err)
		first, err := f.GetXattr("user.swift.metadata")
		must(t, err)
		require.Equal(t, chunked, len(first) == 254 && !strings.HasSuffix(string(first), "."), "inodes of %d bytes, %d in the first chunk", inodeSize, len(first))
		must(t, f.Close())
	}
}
