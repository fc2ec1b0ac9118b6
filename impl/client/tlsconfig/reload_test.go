package tlsconfig_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/tlsconfig"
	"apus/impl/host"
)

func TestReloader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		h := &host.Host{Log: slog.New(slog.NewTextHandler(&log, nil))}
		damaged := errors.New("damaged")
		file, failure := "first", damaged
		load := func() (*string, error) { return new(file), failure }
		_, err := tlsconfig.NewReloader(h, load)
		require.ErrorIs(t, err, damaged)

		failure = nil
		r, err := tlsconfig.NewReloader(h, load)
		require.NoError(t, err)
		file = "second"
		time.Sleep(tlsconfig.ReloadInterval - time.Millisecond)
		require.Equal(t, "first", *r.Get())
		for _, step := range []struct {
			file    string
			failure error
			want    string
			logged  int
		}{
			{"second", nil, "second", 0},
			{"third", damaged, "second", 1},
			{"third", damaged, "second", 1},
			{"third", nil, "third", 1},
			{"fourth", damaged, "third", 2},
		} {
			file, failure = step.file, step.failure
			time.Sleep(tlsconfig.ReloadInterval)
			require.Equal(t, step.want, *r.Get(), step)
			require.Equal(t, step.logged, strings.Count(log.String(), "error=damaged"), step)
		}
	})
}

func TestOnlyOneCallerWaitsForTheFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, got := make(chan string, 1), make(chan string)
		files <- "old"
		r, err := tlsconfig.NewReloader(&host.Host{}, func() (*string, error) { return new(<-files), nil })
		require.NoError(t, err)
		time.Sleep(tlsconfig.ReloadInterval)
		go func() { got <- *r.Get() }()
		synctest.Wait()
		require.Equal(t, "old", *r.Get())
		files <- "new"
		require.Equal(t, "new", <-got)
	})
}
