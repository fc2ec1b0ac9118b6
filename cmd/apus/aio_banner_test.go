package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
)

func TestBannerQuotesForTheShell(t *testing.T) {
	var out strings.Builder
	banner{Cluster: &aio.Cluster{SwiftUser: "test:o'brien", SwiftKey: "$k'", AuthURL: "http://[::1]:1/auth"}}.print(&out)
	require.Contains(t, out.String(), `curl -i -H 'X-Auth-User: test:o'\''brien' -H 'X-Auth-Key: $k'\''' 'http://[::1]:1/auth'`)
}

func TestContainerLogsNoChosenSecret(t *testing.T) {
	for secret, isShown := range map[string]bool{"from-a-file": false, defaultRoot: true} {
		c, err := aio.Start(t.Context(), aio.Config{Users: []aio.User{{AccessKey: "root", SecretKey: secret}}})
		require.NoError(t, err)
		var out strings.Builder
		banner{Cluster: c, logged: true}.print(&out)
		require.Equal(t, isShown, strings.Contains(out.String(), secret), out.String())
		require.NoError(t, c.Close())
	}
}
