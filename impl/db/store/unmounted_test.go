package store

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
)

// blinkingFS misses the pending file once, as when the device is unmounted during that call.
type blinkingFS struct {
	host.FS
	missesIn string // the method
}

func (b *blinkingFS) misses(method, name string) bool {
	if b.missesIn != method || !strings.HasSuffix(name, ".pending") {
		return false
	}
	b.missesIn = ""
	return true
}

func (b *blinkingFS) Stat(name string) (fs.FileInfo, error) {
	if b.misses("Stat", name) {
		return nil, fs.ErrNotExist
	}
	return b.FS.Stat(name)
}

func (b *blinkingFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if flag == host.ReadOnly && b.misses("OpenFile", name) {
		return nil, fs.ErrNotExist
	}
	return b.FS.OpenFile(name, flag, perm)
}

func TestListingHasPendingRowsOfADeviceThatWasUnmounted(t *testing.T) {
	for _, method := range []string{"Stat", "OpenFile"} {
		t.Run(method, func(t *testing.T) {
			blinking := &blinkingFS{}
			p := newPool(t, func(real host.FS) host.FS { blinking.FS = real; return blinking })
			c := newContainer(t, p, "c")
			d := p.get(c.kind, c.file)
			defer p.release(d)
			require.NoError(t, d.put(bg, new(object("pending", 1))))
			blinking.missesIn = method
			require.Equal(t, []string{"pending"}, names(t, c, broker.ListOptions{}))
			require.Empty(t, blinking.missesIn)
		})
	}
}
