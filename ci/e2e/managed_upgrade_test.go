package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestManagedUpgrade upgrades a managed cluster of release 0.5 machine by machine under load, as the package does. No
// request fails, every agent takes changes throughout, and the cluster gets the missing defaults after the last machine.
func TestManagedUpgrade(t *testing.T) {
	if *upgradeFrom == "" || exec.Command(*upgradeFrom, "cluster", "--help").Run() != nil {
		t.Skip("run by make upgrade FROM=087059be")
	}
	m := newManaged(t)
	m.program = func(n int) string { return m.path(fmt.Sprint("s", n), "apus") }
	for n := 1; n <= 3; n++ {
		m.install(n, *upgradeFrom)
	}
	m.found()
	stopLoad := m.startLoad()
	for n := 1; n <= 3; n++ {
		require.NotContains(t, m.run(1, "history"), "default options")
		m.install(n, bin(t, "apus"))
		require.NoError(t, m.servers[n].Signal(syscall.SIGUSR1))
		m.stop(m.agents[n])
		m.startAgent(n)
		m.await(n, `^Healthy: `)
		if n < 3 {
			m.changeEverywhere(n)
		}
	}
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(filepath.Join(m.etc(1), "cluster/document.json"))
		return strings.Contains(string(text), "add the default options")
	}, time.Minute, 300*time.Millisecond)
	m.await(1, `^Healthy: `)
	conf := m.run(2, "config", "proxy-server")
	require.Contains(t, conf, "allow_versioned_writes = true")
	require.NotContains(t, conf, "anonymous_account", "no upgrade opens a bucket")
	m.changeEverywhere(3)
	m.run(2, "add-policy", "more", "--yes")
	m.await(1, `^Healthy: (.*\n)*more`)
	require.NotContains(t, m.run(3, "history"), "warning")
	stopLoad()
	require.NotRegexp(t, "assertion failed|panic|gone backwards", m.log.String())
}

// install replaces the program of machine n.
func (m *managed) install(n int, from string) {
	m.t.Helper()
	require.NoError(m.t, os.MkdirAll(filepath.Dir(m.program(n)), 0o755))
	require.NoError(m.t, exec.Command("install", "-m", "755", from, m.program(n)+".new").Run())
	require.NoError(m.t, os.Rename(m.program(n)+".new", m.program(n)))
}

// changeEverywhere commits a change through each agent, and again after a restart of the old ones, which moves the leader.
func (m *managed) changeEverywhere(upgraded int) {
	for n := 1; n <= 3; n++ {
		m.run(n, "token")
	}
	for n := upgraded + 1; n <= 3; n++ {
		m.stop(m.agents[n])
		m.await(1, fmt.Sprintf(`s[^%d] .*leader`, n))
		m.startAgent(n)
	}
	m.await(1, `^Healthy: `)
	for n := 1; n <= 3; n++ {
		m.run(n, "token")
	}
}

// startLoad writes objects through each proxy, and reads them through the next, until stop is called.
func (m *managed) startLoad() (stop func()) {
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	request := func(n int, method, path, body string) string {
		resp, err := client.Do(m.client(n).signed(m.t, method, path, "", body))
		if m.t.Context().Err() != nil || !assert.NoError(m.t, err) {
			return ""
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		assert.NoError(m.t, err)
		assert.Equal(m.t, http.StatusOK, resp.StatusCode, "%s %s on s%d: %s", method, path, n, text)
		return string(text)
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	written := 0
	running.Go(func() {
		for ; ctx.Err() == nil; written++ {
			path := fmt.Sprint("/bucket/load-", written)
			request(written%3+1, "PUT", path, path)
			assert.Equal(m.t, path, request((written+1)%3+1, "GET", path, ""))
			time.Sleep(50 * time.Millisecond)
		}
	})
	m.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
		for i := range written {
			path := fmt.Sprint("/bucket/load-", i)
			assert.Equal(m.t, path, request(i%3+1, "GET", path, ""))
		}
		m.t.Logf("wrote and read %d objects", written)
	}
}
