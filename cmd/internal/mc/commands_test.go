package mc_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func (c container) refuses(cases map[string]string) {
	c.t.Helper()
	for line, message := range cases {
		_, err := c.try(line)
		assert.ErrorContains(c.t, err, message, line)
	}
}

func TestMirrorRemoveAndStat(t *testing.T) {
	c := start(t)
	c.write("seed/a.html", "seed/sub/b +%?#é", "seed/subway")
	c.run("mirror seed m/one/in")
	assert.Equal(t, "in/a.html,in/sub/b +%?#é,in/subway", c.ls("-r m/one"))
	assert.Empty(t, c.run("mirror --overwrite seed m/one/in/"))
	require.NoError(t, os.WriteFile("seed/a.html", []byte("longer than before"), 0o644))
	require.NoError(t, os.Chtimes("seed/subway", time.Time{}, time.Now().Add(time.Hour)))
	assert.Equal(t, 2, strings.Count(c.run("mirror seed m/one/in"), "Skipped"))
	assert.Equal(t, 2, strings.Count(c.run("mirror --overwrite seed m/one/in"), "->"))
	assert.Regexp(t, `(?s)Size +: 18B.*Content-Type: text/html`, c.run("stat m/one/in/a.html"))
	assert.Equal(t, 2, strings.Count(c.run("stat m/one m/one/in/sub"), "folder"))

	c.run("mb --with-versioning m/two")
	c.run("mirror m/one/in m/two")
	c.run("rm -r --force m/one/in/sub")
	assert.Equal(t, "in/a.html,in/subway", c.ls("-r m/one"))
	c.run("mirror --remove m/one/in m/two")
	c.run("mirror --remove m/two seed")
	assert.NoFileExists(t, "seed/sub/b +%?#é")
	c.run("rm m/two/subway")
	c.run("rm --force m/two/subway")
	c.refuses(map[string]string{
		"rm m/two/subway": "does not exist", "rm m/two": "is a bucket", "rm -r m/two": "--force", "rb m/two": "--force removes",
		"stat m/two/a": "does not exist", "stat m/absent": "does not exist", "mirror --remove absent m/two": `"absent" is not a directory`, "mirror --watch seed m/two": "unknown flag",
		"mirror --remove m/one/typo m/two": "is not a folder", "mirror --remove m/one/in/a.html m/two": "is not a folder",
	})
	assert.Equal(t, "a.html", c.ls("-r m/two"))
	c.run("rb --force m/two m/absent")
	assert.Equal(t, "one/", c.ls("m"))
}

func TestMirrorRemovesOnlyWhatItHasCompared(t *testing.T) {
	c := start(t)
	c.write("seed/link/a", "other/b")
	c.run("mirror seed m/one")
	require.NoError(t, os.RemoveAll("seed/link"))
	require.NoError(t, os.Symlink("../other", "seed/link"))
	assert.Contains(t, c.run("--json mirror --remove seed m/one"), `"status":"skipped"`)
	c.run("cp other/b m/one/x//y")
	c.refuses(map[string]string{"mirror --remove m/one/link m/one": "overlap", "mirror --remove m/one other": `"x//y" cannot be the name of a file`})
	assert.Equal(t, "link/a,x//y", c.ls("-r m/one"))
	assert.FileExists(t, "other/b")

	require.NoError(t, os.WriteFile("keep", []byte(`{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::one/*"}}`), 0o600))
	c.run("anonymous set-json keep m/one")
	c.refuses(map[string]string{"rb --force m/one": "AccessDenied"})
}

func TestLifecycleRules(t *testing.T) {
	c := start(t)
	c.run("mb m/one")
	c.refuses(map[string]string{"ilm rule ls m/one": "no lifecycle rules", "ilm rule add m/one": "does nothing", "ilm rm m/one --id x": "no lifecycle rule", "ilm rm --all m/one": "--force"})
	for range 2 {
		c.run("ilm rule add m/one/tmp/ --expire-days 1")
		c.run("ilm add --id old --noncurrentversion-expiration-days 3 --tags a=b m/one")
		c.run("ilm rule add --id both --expiry-days 2 --prefix p --tags a=b m/one")
	}
	exported := c.run("ilm export m/one")
	assert.Regexp(t, `(?s)"Prefix": "tmp/".*"Days": 1.*"ID": "old".*"Tag": .*"NoncurrentDays": 3.*"And".*"Tags"`, exported)
	assert.Equal(t, 3, strings.Count(c.run("ilm ls m/one"), "\n"))
	c.run("ilm rule rm --id old m/one")
	assert.NotContains(t, c.run("ilm export m/one"), `"old"`)
	c.run("ilm rule rm --all --force m/one")
	c.input = exported
	c.run("ilm import m/one")
	assert.Equal(t, exported, c.run("ilm export m/one"))
	c.input = `{"Rules": [{"ID": "a", "Status": "Enabled", "Expiration": {"Days": 1},
		"Filter": {"And": {"Prefix": "tmp/", "Tag": {"Key": "temporary", "Value": "yes"}}}}]}`
	c.run("ilm import m/one")
	assert.Contains(t, c.run("ilm export m/one"), "temporary", "without its tag, the rule would expire more objects")
	c.input = `{"Rules": [{"ID": "a", "Status": "Enabled", "Filter": {"Prefx": "tmp/"}, "Expiration": {"Days": 1}}]}`
	c.refuses(map[string]string{"ilm import m/one": `unknown field "Prefx"`})
	c.input = `{"Rules": [{"ID": "a", "Status": "Enabled", "Expiration": {"Days": 1, "NewerNoncurrentVersions": 3}}]}`
	c.refuses(map[string]string{"ilm import m/one": "a field of another action"})
}

func TestServiceAccounts(t *testing.T) {
	c := start(t)
	c.write("a")
	c.run("mb m/one")
	c.run("admin user add m app appsecret")
	c.run("admin policy attach m readonly --user app")
	require.NoError(t, os.WriteFile("list", []byte("\ufeff"+`{"Statement":{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::one"}}`), 0o600))
	c.env["MC_HOST_svc"] = strings.Replace(c.Endpoint, "//", "//svc:svcsecret@", 1)
	for _, step := range []struct {
		line   string
		writes bool
	}{{"minioadmin", true}, {"minioadmin --policy list --name any", false}, {"minioadmin", false}} {
		c.run("admin user svcacct add --access-key svc --secret-key svcsecret m " + step.line)
		c.run("ls svc/one")
		_, err := c.try("cp a svc/one/")
		assert.Equal(t, step.writes, err == nil, step.line)
	}
	var key struct{ AccessKey, SecretKey string }
	require.NoError(t, json.Unmarshal([]byte(c.run("admin user svcacct add m app --json")), &key))
	c.env["MC_HOST_second"] = strings.Replace(c.Endpoint, "//", "//"+key.AccessKey+":"+key.SecretKey+"@", 1)
	c.run("ls second/one")
	assert.Contains(t, c.run("admin user svcacct info m "+key.AccessKey), "ParentUser: app")
	assert.Equal(t, []string{"enabled", "app", "readonly"}, strings.Fields(c.run("admin user list m")))
	c.refuses(map[string]string{
		"cp a second/one/": "AccessDenied", "admin user svcacct add m app --policy list": "has all rights of that user", "admin user svcacct add m bob": "does not exist",
		"admin user svcacct add m minioadmin --access-key app": "is the name of a user", "admin user svcacct info m absent": "no service account",
		"admin user svcacct add m minioadmin --policy=": `--policy ""`, "admin user svcacct add m minioadmin --access-key bad --policy a": "MalformedPolicy",
	})
	c.refuses(map[string]string{"admin user info m bad": "does not exist"})
	c.run("admin user remove m app")
	c.refuses(map[string]string{"ls second/one": "InvalidAccessKeyId", "admin user info m app": "does not exist"})
}

func TestJSON(t *testing.T) {
	c := start(t)
	c.write("a")
	require.NoError(t, os.WriteFile("public", []byte(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"}}`), 0o600))
	for _, step := range [][2]string{
		{"mb m/one", `"bucket":"m/one"`}, {"cp a m/one", `"source":"a"`}, {"ls m/one", `"key":"a"`}, {"stat m/one/a", `"size":1`},
		{"anonymous set-json public m/one", ""}, {"anonymous get-json m/one", `"Principal":"*"`}, {"version enable m/one", ""}, {"ready m", ""},
		{"admin user add m app appsecret", ""}, {"admin policy attach m readwrite -u app", ""}, {"admin user info m app", `"policyName":"readwrite"`},
		{"admin policy info m readonly", `"Statement"`}, {"admin policy info m writeonly", `"s3:PutObject"`}, {"admin info m", `"mode":"online"`}, {"-q rm m/one/a", `"key":"m/one/a"`},
	} {
		var line struct{ Status string }
		out := c.run("--json " + step[0])
		require.NoError(t, json.Unmarshal([]byte(out), &line), out)
		assert.Equal(t, "success", line.Status)
		assert.Contains(t, out, step[1])
	}
	c.run("cp a m/one")
	assert.Equal(t, 200, c.anonymous("GET", "/one/a").StatusCode)
	assert.Equal(t, "consoleAdmin\nreadonly\nreadwrite\nwriteonly\n", c.run("-q admin policy ls m"))
	out, err := c.try("admin policy info m absent --json")
	assert.Error(t, err)
	assert.Contains(t, out, `"status":"error"`)
}
