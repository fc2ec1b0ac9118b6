package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"apus/conformance/s3"
	"apus/conformance/target"
)

const (
	maxLoad       = 30 * time.Minute
	writeInterval = 300 * time.Millisecond
)

// load is the clients of a cluster: apus-conform consistency, and a writer of objects that never change.
type load struct {
	*managed
	through []*store
	http    *http.Client

	checker *exec.Cmd
	report  bytes.Buffer

	stopWriter   func()
	acknowledged []string // belongs to the writer until it has stopped
	sent, failed atomic.Int64
}

// newLoad returns clients that send their requests through some machines.
func (c *managed) newLoad(through ...*store) *load {
	l := &load{managed: c, through: through, http: &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: c.dial}}}
	c.t.Cleanup(l.http.CloseIdleConnections)
	return l
}

// startLoad is like newLoad, but the clients work until verify is called.
func (c *managed) startLoad(through ...*store) *load {
	l := c.newLoad(through...)
	// The clients of apus-conform do not pause, and would leave the machines no processor time.
	command(c.t, "nsenter", "--target", c.net, "--net", "tc", "qdisc", "add", "dev", "hub", "root", "tbf", "rate", "1mbit", "burst", "16kb", "limit", "1mb")
	args := []string{
		os.Getenv("CONFORM"), "consistency", "--api", "s3", "--conditional", "--user", c.user, "--key", c.key,
		"--clients", "3", "--duration", maxLoad.String(), "--out", filepath.Join(c.dir, "logs/consistency"),
	}
	for _, m := range through {
		args = append(args, "--endpoint", m.endpoint())
	}
	l.checker = c.client(args...)
	l.checker.Stdout, l.checker.Stderr = &l.report, &l.report
	require.NoError(c.t, l.checker.Start())

	ctx, cancel := context.WithTimeout(c.t.Context(), maxLoad)
	var writer sync.WaitGroup
	writer.Go(func() { l.write(ctx) })
	l.stopWriter = func() { cancel(); writer.Wait() }
	c.t.Cleanup(func() { l.stopWriter(); _ = l.checker.Wait() }) // the end of the test's context has killed it
	return l
}

func content(name string) string { return strings.Repeat(name+"\n", 100) }

func (l *load) write(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("kept-%s-%05d", l.through[0].name, i)
		if _, err := l.request(l.through[i%len(l.through)], "PUT", "/"+name, content(name)); err == nil {
			l.acknowledged = append(l.acknowledged, name)
		} else {
			l.failed.Add(1)
			l.t.Logf("PUT %s: %.200v", name, err)
		}
		l.sent.Add(1)
		time.Sleep(writeInterval)
	}
}

// request sends an S3 request for a path in the bucket, and returns the body of a 200 response.
func (l *load) request(m *store, method, path, body string) (string, error) {
	req, err := http.NewRequest(method, m.endpoint()+"/"+bucket+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	s3.Sign(req, &target.User{Name: l.user, Key: l.key}, time.Now())
	resp, err := l.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s responds %s: %s", m.name, resp.Status, text)
	}
	return string(text), err
}

// awaitWrites waits until the cluster has acknowledged further objects.
func (l *load) awaitWrites(n int64) {
	l.t.Helper()
	before := l.sent.Load() - l.failed.Load()
	eventually(l.t, "the cluster accepts writes", func() error {
		if done := l.sent.Load() - l.failed.Load() - before; done < n {
			return fmt.Errorf("it has acknowledged %d of %d", done, n)
		}
		return nil
	})
}

// requireService reads objects and writes new ones, for some time and at least a hundred times. No read may fail, and no write
// after one retry. The load must have ended.
func (l *load) requireService(lasts time.Duration) {
	l.t.Helper()
	for i, begun := 0, time.Now(); i < 100 || time.Since(begun) < lasts; i++ {
		m, name := l.through[i%len(l.through)], l.acknowledged[rand.IntN(len(l.acknowledged))]
		got, err := l.request(m, "GET", "/"+name, "")
		require.NoError(l.t, err, "GET %s", name)
		require.Equal(l.t, content(name), got)
		l.writeObject()
	}
}

// writeObject stores a new object. It may need one retry.
func (l *load) writeObject() {
	l.t.Helper()
	m, name := l.through[len(l.acknowledged)%len(l.through)], fmt.Sprintf("later-%05d", len(l.acknowledged))
	_, err := l.request(m, "PUT", "/"+name, content(name))
	if err != nil {
		_, err = l.request(m, "PUT", "/"+name, content(name))
	}
	require.NoError(l.t, err, "PUT %s, repeated", name)
	l.acknowledged = append(l.acknowledged, name)
}

// verify ends the load. There must be no anomaly, and no object may be missing.
func (l *load) verify() {
	l.stopWriter()
	command(l.t, "nsenter", "--target", l.net, "--net", "tc", "qdisc", "delete", "dev", "hub", "root")
	require.NoError(l.t, l.checker.Process.Signal(os.Interrupt))
	err := l.checker.Wait()
	l.t.Logf("apus-conform consistency:\n%s", &l.report)
	require.NoError(l.t, err)
	l.readBack()
}

// readBack checks that every acknowledged object is readable and listed.
func (l *load) readBack() {
	require.NotEmpty(l.t, l.acknowledged)
	var readers errgroup.Group
	readers.SetLimit(16) // a read can wait for a silent machine
	for i, name := range l.acknowledged {
		readers.Go(func() error {
			if got, err := l.request(l.through[i%len(l.through)], "GET", "/"+name, ""); err != nil || got != content(name) {
				return fmt.Errorf("%s has the content %.40q, and the error %v", name, got, err)
			}
			return nil
		})
	}
	require.NoError(l.t, readers.Wait())
	listing := ""
	for i, name := range l.acknowledged {
		if key := "<Key>" + name + "</Key>"; !strings.Contains(listing, key) { // the next page begins with it
			var err error
			listing, err = l.request(l.through[i%len(l.through)], "GET", "?marker="+name[:len(name)-1], "")
			require.NoError(l.t, err)
			require.True(l.t, strings.Contains(listing, key), "%s is not listed", name)
		}
	}
	l.t.Logf("read back all %d acknowledged objects; %d of %d PUTs failed", len(l.acknowledged), l.failed.Load(), l.sent.Load())
}
