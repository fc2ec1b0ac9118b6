package aio

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEditProxyConf(t *testing.T) {
	_, err := (&Config{Domains: []string{"s3.test"}}).editProxyConf("[filter:keystone]\n", nil)
	require.ErrorContains(t, err, "proxy-server.conf has no section [filter:s3api]")

	got, err := new(Config).editProxyConf("[filter:keystone]\n", nil)
	require.NoError(t, err)
	require.Equal(t, "[filter:keystone]\n", got)
}

func TestReplaceUsers(t *testing.T) {
	const (
		admin, minio    = "user_admin_admin = admin .admin .reseller_admin", "user_test_minioadmin = minioadmin .admin"
		me, old, byHand = "user_test_me = new .admin", "user_test_old = secret .admin", "user_ops_eve = secret .admin"
		tokenKey        = "fernet_key_a = stored"
	)
	for name, tt := range map[string]struct {
		stored, want             []string
		reconfigure, keepsTokens bool
	}{
		"built-in users":          {stored: []string{admin, minio, byHand}, want: []string{me, byHand}},
		"an earlier run":          {stored: []string{givenUsersComment + " user_test_old", old, byHand}, want: []string{me, byHand}},
		"users of unknown origin": {stored: []string{old, minio}, want: []string{me}},
		"another secret":          {stored: []string{admin, "user_test_me = old .admin"}, want: []string{me}},
		"a secret chosen by hand": {stored: []string{admin, "user_test_tester = mine"}, want: []string{me, "user_test_tester = mine"}},
		"no change":               {stored: []string{me}, want: []string{me}, keepsTokens: true},
		"a container":             {stored: []string{minio}, want: []string{}, reconfigure: true},
	} {
		c := Config{Users: []User{{AccessKey: "me", SecretKey: "new"}}, Reconfigure: tt.reconfigure}
		conf, ok := c.replaceUsers("[a]\n" + minio + "\n" + tempauthSection + "\n" + tokenKey + "\n" + strings.Join(tt.stored, "\n") + "\n[b]\n")
		require.True(t, ok, name)
		lines := sectionLines(conf, tempauthSection)
		require.Equal(t, tt.keepsTokens, slices.Contains(lines, tokenKey), name)
		require.Equal(t, tt.want, slices.DeleteFunc(lines, func(line string) bool { return !isUserOption(line) }), name)
		require.Equal(t, []string{minio}, sectionLines(conf, "[a]"), name)
		require.Equal(t, tt.reconfigure, c.checkHasUsers(conf) != nil, name)
	}
	_, ok := new(Config).replaceUsers("[filter:keystone]\n")
	require.False(t, ok)
}
