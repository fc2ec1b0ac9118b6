package kubernetes

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// images holds the names of the images under test.
type images struct{ apus, shell, memcached string }

// TestContainers needs root, a Docker engine and the static binary bin/apus.
func TestContainers(t *testing.T) {
	built := loadImages(t)
	t.Run("Images", func(t *testing.T) { testImages(t, built) })
	t.Run("Lifecycle", func(t *testing.T) { testLifecycle(t, newCluster(t, built)) })
	t.Run("OwnCertificate", func(t *testing.T) { testOwnCertificate(t, newCluster(t, built)) })
	t.Run("KeystoneAndEncryption", func(t *testing.T) { testKeystoneAndEncryption(t, newCluster(t, built)) })
}

// uniqueName is the tag of this process's images and the prefix of its networks.
func uniqueName() string { return fmt.Sprintf("apus-chart-test-%d", os.Getpid()) }

// run runs a command that must succeed, and returns its standard output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s %q\n%s%s", name, args, out, &stderr)
	return strings.TrimSpace(string(out))
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "docker", args...)
}

// loadImages builds the images of "make package", and one with Debian's memcached in place of
// the image from a registry.
func loadImages(t *testing.T) images {
	require.Zero(t, os.Geteuid(), "the test must run as root, to give volumes to the pods' users")
	dir, tag := t.TempDir(), uniqueName()
	tool := filepath.Join(dir, "package")
	run(t, "go", "build", "-C", "../..", "-o", tool, "./ci/package")
	run(t, "../package/images", tool, "../../bin", dir, tag)
	run(t, tool, "image", "--bin", "../../bin", "--out", dir+"/memcached.tar", "--version", tag+"-memcached", "--program", "/usr/bin/memcached")
	return images{
		apus:      loadImage(t, dir+"/apus-image.tar", "apus:"+tag),
		shell:     loadImage(t, dir+"/apus-shell-image.tar", "apus:"+tag+"-shell"),
		memcached: loadImage(t, dir+"/memcached.tar", "apus:"+tag+"-memcached"),
	}
}

// loadImage gives Docker the image in an archive until the test ends, and returns its name.
func loadImage(t *testing.T, archive, name string) string {
	docker(t, "load", "--input", archive)
	t.Cleanup(func() { docker(t, "rmi", name) })
	return name
}

// container is a Docker container that is removed by its ID when the test ends.
type container struct {
	t        *testing.T
	name, id string
}

func startContainer(t *testing.T, name string, args ...string) *container {
	t.Helper()
	c := &container{t: t, name: name, id: docker(t, append([]string{"create", "--pull=never"}, args...)...)}
	artifacts := t.ArtifactDir() // kept with -artifacts
	t.Cleanup(func() {
		if c.id != "" && t.Failed() {
			logs := c.logs()
			lines := strings.Split(logs, "\n")
			t.Logf("%s: %s\n%s", name, c.inspect(".State.Status"), strings.Join(lines[max(0, len(lines)-25):], "\n"))
			require.NoError(t, os.WriteFile(filepath.Join(artifacts, c.id[:12]+".log"), []byte(name+"\n"+logs), 0o644))
		}
		c.remove()
	})
	docker(t, "start", c.id)
	return c
}

func (c *container) remove() {
	if c.id != "" {
		docker(c.t, "rm", "--force", c.id)
	}
	c.id = ""
}

func (c *container) inspect(field string) string {
	return docker(c.t, "inspect", "--format", "{{"+field+"}}", c.id)
}

func (c *container) logs() string {
	out, err := exec.Command("docker", "logs", c.id).CombinedOutput()
	require.NoError(c.t, err, "%s", out)
	return string(out)
}

// wait returns the exit code and the output once the container has exited.
func (c *container) wait() (code, output string) {
	code = docker(c.t, "wait", c.id)
	return code, c.logs()
}

// await polls until done returns true.
func await(t *testing.T, what string, limit time.Duration, done func() bool) {
	t.Helper()
	for start := time.Now(); !done(); time.Sleep(time.Second) {
		require.Less(t, time.Since(start), limit, "waiting for %s", what)
	}
}
