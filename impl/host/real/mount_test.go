//go:build linux && !portable

package real_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"apus/impl/host"
	"apus/impl/host/hosttest"
)

func TestWhileMountedNoticesLazyUnmount(t *testing.T) {
	if !hosttest.OwnMounts(t) {
		return
	}
	source, dir := t.TempDir(), t.TempDir()
	mount := func() error { return unix.Mount(source, dir, "", unix.MS_BIND, "") }
	unmount := func() error { return unix.Unmount(dir, unix.MNT_DETACH) }
	while := func(do func() error) error {
		return host.WhileMounted(newHost().FS, dir+"/f", host.ReadWrite|host.Create, do)
	}
	require.NoError(t, mount())
	require.NoError(t, while(func() error { return nil }))
	require.ErrorIs(t, while(func() error { return errors.Join(unmount(), mount()) }), host.ErrUnmounted)
	require.ErrorIs(t, while(unmount), host.ErrUnmounted)
}
