package entrypoint_test

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"apus/cmd/entrypoint"
	"apus/impl/lib/textfile/textfiletest"
)

// files maps names to contents. A name that ends in a slash is a directory.
type files map[string]string

// translate takes space-separated arguments and variables. The root user is me:secret by default.
func translate(args, env string, content files) (entrypoint.Command, error) {
	root := fstest.MapFS{}
	for name, text := range content {
		if dir, ok := strings.CutSuffix(name, "/"); ok {
			root[dir] = &fstest.MapFile{Mode: fs.ModeDir}
		} else {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	c := entrypoint.Container{Args: strings.Fields(args), Env: map[string]string{}, WorkDir: "/srv", Root: root}
	for setting := range strings.FieldsSeq("HOME=/root MINIO_ROOT_USER=me MINIO_ROOT_PASSWORD=secret " + env) {
		name, value, _ := strings.Cut(setting, "=")
		c.Env[name] = value
	}
	return entrypoint.Translate(c)
}

func volume(dir string) files {
	return files{"proc/self/mounts": "overlay / overlay rw 0 0\n/dev/sda " + dir + " ext4 rw 0 0\n"}
}

func certificate(dir string) files { return files{dir + "/public.crt": "", dir + "/private.key": ""} }

func TestTranslate(t *testing.T) {
	const listen = " --bind 0.0.0.0 --port 9000"
	const memory, disk = "--memory" + listen, "/data/.apus" + listen
	for name, c := range map[string]struct {
		args, env string
		files     files
		want      string
		warnings  string // one word of each
	}{
		"no arguments":     {want: memory},
		"flags of aio":     {args: "--json --bucket server", want: memory + " --json --bucket server"},
		"volume":           {files: volume("/data"), want: disk},
		"unused volume":    {args: "--memory", files: volume("/data"), want: memory + " --memory"},
		"no command":       {env: "MINIO_VOLUMES=/data MINIO_ADDRESS=:81", want: "/data/.apus --bind 0.0.0.0 --port 81"},
		"server":           {args: "server /data", want: disk},
		"program name":     {args: "/usr/bin/minio server /data/", want: disk},
		"ignored flags":    {args: "--quiet server --listeners 2 --listeners=3 /data -console-address :9001", want: disk + " --console-address 0.0.0.0:9001", warnings: "--quiet --listeners"},
		"no console":       {args: "server /data --console-address :9001", env: "MINIO_BROWSER=false", want: disk},
		"address":          {args: "server --address=[::]:80 /data", env: "MINIO_ADDRESS=:81", want: "/data/.apus --bind 0.0.0.0 --port 80"},
		"loopback":         {args: "server /data", env: "MINIO_ADDRESS=localhost:81", want: "/data/.apus --bind 127.0.0.1 --port 81"},
		"host name":        {args: "server /data --address s3:9000 --console-address s3:1", want: "/data/.apus --bind s3 --port 9000 --console-address s3:1"},
		"drives":           {args: "server /d{08...10}/{1...2} /e", want: "/d08/1/.apus" + listen},
		"drives by name":   {args: "server /other", env: "MINIO_VOLUMES=/data", want: disk},
		"no certificate":   {args: "server /data --certs-dir /c", want: disk, warnings: "TLS"},
		"certificate":      {args: "-S /c server /d", files: certificate("c"), want: "/d/.apus --tls-cert /c/public.crt --tls-key /c/private.key" + listen},
		"lists":            {env: "MINIO_DOMAIN=a,b MINIO_API_CORS_ALLOW_ORIGIN=*", want: memory + " --domain a --domain b --cors-origin *"},
		"list in a file":   {env: "MINIO_DOMAIN_FILE=/f", files: files{"f": "a\nb\n"}, want: memory + " --domain a --domain b"},
		"unused variables": {env: "MINIO_BUCKET=secret MINIO_BROWSER=on", want: memory, warnings: "MINIO_BUCKET"},
		"silent variables": {env: "MINIO_BROWSER=off MINIO_REGION=r MINIO_X= MINIO_SERVICE_HOST=h MINIO_PORT=tcp://h:1", want: memory},
		"Bitnami volume":   {files: volume("/bitnami"), want: "/bitnami/minio/data/.apus" + listen},
		"Bitnami memory":   {args: "--memory-limit 2G", files: volume("/bitnami"), want: memory + " --memory-limit 2G"},
		"Bitnami settings": {
			env: "MINIO_DATA_DIR=/d MINIO_API_PORT_NUMBER=443 MINIO_SCHEME=https", files: certificate("certs"),
			want: "/d/.apus --tls-cert /certs/public.crt --tls-key /certs/private.key --bind 0.0.0.0 --port 443",
		},
		"certificate at home": {
			args: "server /d", files: certificate("root/.minio/certs"),
			want: "/d/.apus --tls-cert /root/.minio/certs/public.crt --tls-key /root/.minio/certs/private.key" + listen,
		},
		"directories": {
			args: "server d", files: files{"srv/d/one/": "", "srv/d/two/file": "", "srv/d/lost+found/": "", "srv/d/.apus/": "", "srv/d/file": ""},
			want: "d/.apus --bucket one --bucket two" + listen, warnings: "d/two",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := translate(c.args, c.env, c.files)
			require.NoError(t, err)
			require.Equal(t, c.want, strings.TrimSpace(got.Dir+" "+strings.Join(got.Args, " ")))
			require.Equal(t, !strings.HasPrefix(c.want, memory), got.UsesFiles)
			require.Len(t, got.Warnings, len(strings.Fields(c.warnings)))
			for i, word := range strings.Fields(c.warnings) {
				require.Contains(t, got.Warnings[i], word)
				require.NotContains(t, got.Warnings[i], "secret")
			}
		})
	}
}

func TestCredentials(t *testing.T) {
	for _, c := range []struct {
		env      string
		files    files
		want     string
		warnings int
	}{
		{"MINIO_ROOT_USER= MINIO_ROOT_PASSWORD=", nil, "minioadmin:minioadmin", 0},
		{"MINIO_ROOT_USER= MINIO_ROOT_PASSWORD= MINIO_ACCESS_KEY=a MINIO_SECRET_KEY=b", nil, ":", 0},
		{"MINIO_ROOT_USER_FILE=/u MINIO_ROOT_PASSWORD_FILE=p", files{"u": "a\n", "run/secrets/p": "b"}, "a:b", 0},
		{"MINIO_ROOT_USER_FILE=/missing", nil, "me:secret", 1},
		{"", files{"run/secrets/access_key": "a", "run/secrets/secret_key": "b"}, "a:b", 0},
		{"MINIO_CONFIG_ENV_FILE=/e", files{"e": "# comment\n\nexport MINIO_ROOT_USER='a'\r\nMINIO_ROOT_PASSWORD=\"b=\"\n"}, "a:b=", 0},
	} {
		got, err := translate("server /data", c.env, c.files)
		require.NoError(t, err, c.env)
		require.Equal(t, c.want, got.Env["MINIO_ROOT_USER"]+":"+got.Env["MINIO_ROOT_PASSWORD"], c.env)
		require.Len(t, got.Warnings, c.warnings, c.env)
	}
}

func TestSavedFiles(t *testing.T) {
	const unset = "MINIO_ROOT_USER= MINIO_ROOT_PASSWORD= "
	secrets := textfiletest.Variants("s3cret\n")
	for name, text := range textfiletest.Variants("MINIO_REGION=r\nexport\tMINIO_ROOT_USER = 'a'\nMINIO_ROOT_PASSWORD_FILE=/p\n") {
		got, err := translate("server /data", unset+"MINIO_CONFIG_ENV_FILE=/e", files{"e": text, "p": secrets[name]})
		require.NoError(t, err, name)
		require.Equal(t, []string{"r", "a", "s3cret"}, []string{got.Env["MINIO_REGION"], got.Env["MINIO_ROOT_USER"], got.Env["MINIO_ROOT_PASSWORD"]}, name)
		require.Empty(t, got.Warnings, name)
	}
	for text, want := range map[string]string{"set MINIO_ROOT_USER=a": "line 1", "minio_root_user=a": "write it as MINIO_ROOT_USER"} {
		_, err := translate("server /data", unset+"MINIO_CONFIG_ENV_FILE=/e", files{"e": text})
		require.ErrorContains(t, err, want)
	}
	got, err := translate("server /data", unset+"MINIO_CONFIG_ENV_FILE=/e", files{"e": ""})
	require.NoError(t, err)
	require.Contains(t, got.Warnings[0], "does not set")
	_, err = translate("", "MINIO_ROOT_PASSWORD_FILE=/p", files{"p": "\x00\x00\x00\x00"})
	require.ErrorContains(t, err, "MINIO_ROOT_PASSWORD_FILE=/p: the file is damaged")
}

func TestReadEnvironment(t *testing.T) {
	got, err := entrypoint.ReadEnvironment(entrypoint.Container{
		Root: fstest.MapFS{"l": {Data: []byte("app=logs\n")}, "run/secrets/access_key": {Data: []byte("of another program")}},
		Env:  map[string]string{"APUS_LIMIT_USERS_FILE": "/l", "APUS_SEED": "1", "APUS_USER": "a:b", "MINIO_ADDRESS": ":1", "APUS_PORT": "tcp://h:1"},
	})
	require.NoError(t, err)
	require.Equal(t, "app=logs", got.Env["APUS_LIMIT_USERS"])
	require.NotContains(t, got.Env, "MINIO_ROOT_USER")
	require.Equal(t, []string{
		"APUS_USER is ignored: apus aio has no such setting", "MINIO_ADDRESS is ignored: apus aio has no such setting",
	}, got.Warnings)
	unread := got.Unread(map[string]bool{"APUS_LIMIT_USERS": true})
	require.Len(t, unread, 1)
	require.Contains(t, unread[0], "APUS_SEED is ignored")
}

func TestErrors(t *testing.T) {
	for _, c := range []struct{ args, env, want string }{
		{"server /d2", "", "/d2 was written by MinIO"},
		{"server /d{1...4}", "", "/d2 was written by MinIO"},
		{"", "MINIO_DATA_DIR=/d2", "/d2 was written by MinIO"},
		{"minio", "", "no command"},
		{"server", "", "no directory"},
		{"gateway s3", "", `"gateway" is not supported`},
		{"server /d --adress :1", "", "unknown flag --adress"},
		{"server /d --address", "", "--address needs a value"},
		{"server /d --address 9000", "", `"9000"`},
		{"", "MINIO_API_PORT_NUMBER=65536", "65536"},
		{"server http://node{1...4}/d", "", "run one container"},
		{"", "MINIO_DISTRIBUTED_MODE_ENABLED=yes", "run one container"},
		{"server /d{4...1}", "", "ascending"},
		{"server /d{1...}", "", "a range such as"},
		{"server /d{1...999999999}", "", "more than 1024"},
		{"server /file", "", "cannot read the directory /file"},
		{"", "MINIO_SCHEME=https", "/certs has no public.crt"},
		{"server /d", "MINIO_SCHEME=https", "has no public.crt"},
		{"", "MINIO_SCHEME=tls", "http or https"},
		{"server /d -S /half", "", "TLS needs both"},
		{"server /d -S /names", "", "for another name"},
		{"server /d", "MINIO_CONSOLE_ADDRESS=:9000", "a port of its own"},
		{"server /d", "MINIO_BROWSER=never", "on or off"},
		{"", "MINIO_SECRET_KEY_FILE=/missing", "/missing is missing or empty"},
		{"", "MINIO_ROOT_USER_FILE=/d2", "MINIO_ROOT_USER_FILE=/d2"},
		{"", "MINIO_CONFIG_ENV_FILE=/file", "line 1 is not NAME=VALUE"},
	} {
		_, err := translate(c.args, c.env, files{"d2/.minio.sys/": "", "file": "text", "half/public.crt": "", "names/s3.test/private.key": ""})
		require.ErrorContains(t, err, c.want)
	}
}

func TestEveryDriveIsExamined(t *testing.T) {
	content := files{"d2/.apus/aio.json": "{}", "other/.apus/aio.json": "{}", "aio/aio.json": "{}", "plain/photos/cat": "x"}
	for _, c := range []struct{ args, env, refusal, warning string }{
		{args: "/new /d2", refusal: "/d2 holds a store"},
		{args: "/d{1...4}", refusal: "/d2 holds a store"},
		{args: "/d2", env: "MINIO_VOLUMES=/new", refusal: "/d2 holds a store"},
		{args: "/aio", refusal: "/aio is a directory of apus aio"},
		{args: "/new /aio", refusal: "/aio is a directory of apus aio"},
		{args: "/a\xff", refusal: `contains "\xff"`},
		{args: "/other /d2", warning: "/d2 holds a store"},
		{args: "/new /plain", warning: "the files in /plain/photos are not served"},
	} {
		command, err := translate("server "+c.args, c.env, content)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal)
			continue
		}
		require.NoError(t, err)
		require.Contains(t, strings.Join(command.Warnings, "\n"), c.warning)
	}
}

func TestDrivesThatAreUsed(t *testing.T) {
	const alone, spread = `{"nodes":4}`, `{"drives":{"count":3}}`
	mounts := volume("/d1")["proc/self/mounts"]
	for name, c := range map[string]struct {
		args  string
		files files
		want  string // the further drives, a warning or an error
	}{
		"new":                   {"/d{1...3}", nil, "[/d2/.apus /d3/.apus] [] <nil>"},
		"named twice":           {"/d1 /d2 ../d1", nil, "[/d2/.apus] [] <nil>"},
		"first is replaced":     {"/d{1...3}", files{"d2/.apus/aio.json": spread, "d3/.apus/aio.json": spread}, "[/d2/.apus /d3/.apus] [] <nil>"},
		"all on one volume":     {"/d1/{1...2}", files{"proc/self/mounts": mounts}, "[/d1/2/.apus] [] <nil>"},
		"one volume, new":       {"/d{1...3}", files{"proc/self/mounts": mounts}, "[] [] the drive /d2 is not on a volume"},
		"one volume, spread":    {"/d{1...3}", files{"proc/self/mounts": mounts, "d1/.apus/aio.json": spread}, "[] [] the drive /d2 is not on a volume"},
		"one volume has it all": {"/d{1...3}", files{"proc/self/mounts": mounts, "d1/.apus/aio.json": alone}, "[] [all data is kept in /d1"},
	} {
		got, err := translate("server "+c.args, "", c.files)
		require.Contains(t, fmt.Sprintln(got.Drives, got.Warnings, err), c.want, name)
	}
}
