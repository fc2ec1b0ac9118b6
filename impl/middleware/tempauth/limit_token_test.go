package tempauth_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
)

func TestTokensNeverOutliveALimit(t *testing.T) {
	const app = "user_test_app = key "
	var many strings.Builder
	for i := range 10_000 {
		fmt.Fprint(&many, " .bucket=bucket", i)
	}
	for name, tt := range map[string]struct {
		before, after string // the user when the token is issued, and when it is used
		allowed       string
	}{
		"limit added":   {app + ".admin", app + ".bucket=a", ""},
		"limit changed": {app + ".bucket=a", app + ".bucket=b", ""},
		"limit removed": {app + ".bucket=a", app + ".admin", ""},
		"user removed":  {app + ".bucket=a", "", ""},
		"many buckets":  {app + many.String() + " .bucket=b", app + many.String() + " .bucket=b", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, options := range []string{"", fernetOptions} {
				before := build(t, options+tt.before, true)
				token := before.token("test:app", "key")
				require.Less(t, len(token), 200)
				after, allowed := build(t, options+tt.after, false), ""
				for _, bucket := range []string{"a", "b"} {
					req := filtertest.Request("GET", "/v1/AUTH_test/"+bucket, "X-Auth-Token", token)
					req.Meta.Cache = before.cache
					if filtertest.Do(after.h, req).Status != 401 && req.Authorize(t.Context(), req) == nil {
						allowed += bucket
					}
				}
				require.Equal(t, tt.allowed, allowed)
			}
		})
	}
}
