package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The configuration is in the style of swift-operator's.
const objectServerConf = `[DEFAULT]
bind_port = 6200
[pipeline:main]
pipeline = healthcheck recon object-server
[app:object-server]
use = egg:swift#object
[filter:healthcheck]
use = egg:swift#healthcheck
[filter:recon]
use = egg:swift#recon
`

// testImages starts the images in the ways in which deployments start Swift's.
func testImages(t *testing.T, built images) {
	const user, conf = "42445", "/etc/swift/object-server.conf.d"
	dir := t.TempDir()
	project(t, dir+"/etc", map[string][]byte{
		"swift.conf":                   []byte("[swift-hash]\nswift_hash_path_suffix = test\n"),
		"object-server.conf.d/00.conf": []byte(objectServerConf),
		"rsyncd.conf":                  []byte("use chroot = no\nport = 8873\n[object]\npath = /srv/node\nread only = false\n"),
	}, 0o644, 0)
	makeWritable(t, dir+"/pv", 42445)
	start := func(args ...string) *container {
		common := []string{"--network=none", "--cap-drop=ALL", "--user", user + ":" + user, "-v", dir + "/etc:/etc/swift:ro", "-v", dir + "/pv:/srv/node/pv"}
		return startContainer(t, strings.Join(args, " "), append(common, args...)...)
	}
	output := func(args ...string) string {
		code, out := start(args...).wait()
		require.Equal(t, "0", code, out)
		return out
	}

	for _, args := range [][]string{
		{built.apus},
		{built.apus, "object-server", conf},
		{built.apus, "swift-object-server", conf, "--verbose"},
		{built.apus, "/usr/bin/swift-object-server", conf},
		{"--entrypoint", "/usr/bin/swift-object-server", built.apus, conf, "-v"},
		{built.shell},
		{built.shell, "sh", "-c", "exec swift-object-server " + conf},
	} {
		c := start(args...)
		await(t, c.name, time.Minute, func() bool {
			require.Equal(t, "running", c.inspect(".State.Status"), c.name)
			return strings.Contains(c.logs(), "listening")
		})
		docker(t, "stop", c.id)
		code, out := c.wait()
		require.Equal(t, "0", code, out)
		require.Equal(t, 1, strings.Count(out, "listening"), "each line must be logged once:\n%s", out)
	}

	require.Contains(t, output(built.shell, "sh", "-ec", "/usr/bin/swift-recon-cron "+conf+" -v; sleep 0; cat /var/cache/swift/object.recon"), `"async_pending": 0`)
	require.Contains(t, output(built.shell, "sh", "-ec", `
		/usr/bin/rsync --daemon --config=/etc/swift/rsyncd.conf
		until netstat -ltn | grep -q 8873; do sleep 0.1; done
		rsync /etc/passwd rsync://localhost:8873/object/pv/file
		setfattr -n user.test -v copied /srv/node/pv/file
		getfattr -d /srv/node/pv/file`), `user.test="copied"`)
	require.Contains(t, output(built.shell, "head", "-1", "/etc/ssl/cert.pem"), "BEGIN CERTIFICATE")

	overlay := buildOverlay(t, built)
	require.Contains(t, output(overlay, "sh", "-c", "swift-object-server --version"), "object-server version")
	require.Contains(t, output(overlay, "swift-container-sharder", "--version"), "container-sharder version")
}

// buildOverlay follows docs/deploy/install.md to copy apus into an image whose commands are scripts in a
// virtual environment.
func buildOverlay(t *testing.T, built images) (id string) {
	page, err := os.ReadFile("../../docs/deploy/install.md")
	require.NoError(t, err)
	_, rest, ok := strings.Cut(string(page), "    COPY --from=apus:TAG ")
	require.True(t, ok)
	paths, _, _ := strings.Cut(rest, "\n")
	dir, bin := t.TempDir(), strings.Fields(paths)[1]
	for name, text := range map[string]string{
		"swift-object-server":     "#!/bin/sh\necho Python\n",
		"swift-container-sharder": "#!/bin/sh\necho Python\n",
		"Dockerfile":              "FROM " + built.shell + "\nCOPY swift-* " + bin + "\nENV PATH=" + bin + ":/bin\nCOPY --from=" + built.apus + " " + paths + "\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	id = docker(t, "build", "--quiet", "--force-rm", "--network=none", dir)
	t.Cleanup(func() { docker(t, "rmi", id) })
	return id
}
