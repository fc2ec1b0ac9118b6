package s3api

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
)

func TestPartsAreImmutableUnlessPythonMayServe(t *testing.T) {
	const strong = "[storage-policy:0]\nname = gold\nconsistency = strong"
	for name, tt := range map[string]struct {
		swiftConf, option string
		isAdopted, want   bool
	}{
		"Swift's files":      {},
		"chosen":             {option: "immutable_parts = true", want: true},
		"a strong policy":    {swiftConf: strong, want: true},
		"TLS between nodes":  {swiftConf: "[node-tls]\nmode = require", want: true},
		"adopted":            {isAdopted: true, want: true},
		"adopted, and opted": {option: "immutable_parts = false", isAdopted: true},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := config.Parse("[swift-hash]\nswift_hash_path_suffix = s\n"+tt.swiftConf, "swift.conf")
			require.NoError(t, err)
			env := &middleware.Env{Host: &host.Host{FS: memory.New(1<<20, filtertest.NewClock(1))}}
			env.Swift, err = config.ReadSwift(file)
			require.NoError(t, err)
			file, err = config.Parse("[DEFAULT]\nswift_dir = /\n[filter:s3api]\n"+tt.option, "proxy-server.conf")
			require.NoError(t, err)
			isImmutable := readImmutableParts(env, file.Section("filter:s3api"))
			if tt.isAdopted { // while the proxy runs
				require.NoError(t, host.ReplaceFile(env.Host.FS, "/"+config.ClusterVersionFile, nil))
			}
			require.Equal(t, tt.want, isImmutable())
		})
	}
}
