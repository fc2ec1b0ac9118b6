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
