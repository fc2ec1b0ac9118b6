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
	blinks bool
}

func (b *blinkingFS) Stat(name string) (fs.FileInfo, error) {
	if b.blinks && strings.HasSuffix(name, ".pending") {
		b.blinks = false
		return nil, fs.ErrNotExist
	}
	return b.FS.Stat(name)
}

func TestListingHasPendingRowsOfADeviceThatWasUnmounted(t *testing.T) {
	blinking := &blinkingFS{}
	p := newPool(t, func(real host.FS) host.FS { blinking.FS = real; return blinking })
	c := newContainer(t, p, "c")
	d := p.get(c.kind, c.file)
	defer p.release(d)
	require.NoError(t, d.put(bg, new(object("pending", 1))))
	blinking.blinks = true
	require.Equal(t, []string{"pending"}, names(t, c, broker.ListOptions{}))
}
