package defaults

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
)

func TestMissingInPipeline(t *testing.T) {
	for name, tt := range map[string]struct {
		common, own string
		want        []string
	}{
		"nothing is set":      {want: []string{"immutable_parts = true", "lifecycle = true"}},
		"the operator's off":  {own: "immutable_parts = false", want: []string{"lifecycle = true"}},
		"set for all filters": {common: "lifecycle = false", want: []string{"immutable_parts = true"}},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := config.Parse("[DEFAULT]\n"+tt.common+"\n[pipeline:main]\npipeline = swift3 proxy\n[app:proxy]\nuse = egg:swift#proxy\n"+
				"[filter:swift3]\nuse = egg:swift#s3api\n"+tt.own+"\n", "proxy-server.conf")
			require.NoError(t, err)
			missing, err := MissingInPipeline(file)
			require.NoError(t, err)
			require.Equal(t, tt.want, missing.Lines())
			require.Equal(t, missing, missing.In("filter:swift3"))
		})
	}
}

func TestNoUpgradeOpensABucketOrChangesAPolicy(t *testing.T) {
	scopes := map[string]Scope{}
	for _, o := range For("admin") {
		scopes[o.Name] = o.Scope
	}
	for _, name := range []string{"anonymous_account", "policies_in_swift_api", "cors_preflight_allow_origin", "consistency"} {
		require.Contains(t, scopes, name)
		require.Equal(t, NewStores, scopes[name], name)
	}
}
