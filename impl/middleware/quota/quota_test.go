package quota_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/quota"
	"apus/impl/web"
)

// bucket stores uploads under a quota of 10 bytes.
type bucket struct {
	ledger       quota.Ledger
	bytes        int64
	measurements int
	err          error  // of a measurement
	during       func() // runs once, within the next measurement
}

func (b *bucket) measure(context.Context, []string) (quota.Usage, error) {
	b.measurements++
	if during := b.during; during != nil {
		b.during = nil
		during()
	}
	return quota.Usage{Bytes: b.bytes}, b.err
}

func (b *bucket) Serve(_ context.Context, req *web.Request) *web.Response {
	n, err := io.Copy(io.Discard, req.Body)
	if err != nil {
		return web.NewResponse(499)
	}
	b.bytes += n
	return web.NewResponse(201)
}

func (b *bucket) upload(length int64, body io.Reader) int {
	req := filtertest.Request("PUT", "/v1/a/c/o")
	req.ContentLength, req.Body = length, body
	limit := quota.Limit{Key: "a/c", Max: quota.Usage{Bytes: 10, Objects: quota.Unlimited}, Measure: b.measure, MaxAge: time.Second}
	resp := b.ledger.Upload(context.Background(), b, req, limit)
	resp.Discard()
	return resp.Status
}

func text(size int) io.Reader {
	return iotest.OneByteReader(strings.NewReader(strings.Repeat("x", size)))
}

func (b *bucket) put(size int) int { return b.upload(int64(size), text(size)) }

// begin starts an upload. finish sends its body, or fails it if err is not nil, and returns the status.
func (b *bucket) begin(size int) (finish func(err error) int) {
	r, w := io.Pipe()
	status := make(chan int)
	go func() { status <- b.upload(int64(size), r) }()
	synctest.Wait()
	return func(err error) int {
		if err == nil {
			_, err = io.Copy(w, text(size))
		}
		w.CloseWithError(err)
		return <-status
	}
}

func TestLedger(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *bucket){
		"finished uploads count without a measurement": func(t *testing.T, b *bucket) {
			require.Equal(t, []int{201, 201, 201}, []int{b.put(4), b.put(4), b.put(2)})
			require.Equal(t, 1, b.measurements)
			require.Equal(t, 413, b.put(1))
		},
		"uploads in progress count until they fail": func(t *testing.T, b *bucket) {
			finish := b.begin(8)
			require.Equal(t, 413, b.put(8))
			require.Equal(t, 499, finish(errors.New("disconnected")))
			require.Equal(t, 201, b.put(10))
		},
		"a body of unknown length counts as it arrives": func(t *testing.T, b *bucket) {
			require.Equal(t, 413, b.upload(-1, text(11)))
			require.Equal(t, 201, b.upload(-1, text(10)))
			require.Equal(t, 413, b.upload(-1, text(1)))
		},
		"a deletion makes room at once": func(t *testing.T, b *bucket) {
			require.Equal(t, 201, b.put(10))
			b.bytes = 0
			require.Equal(t, 201, b.put(10))
		},
		"the uploads of other proxies count after MaxAge": func(t *testing.T, b *bucket) {
			require.Equal(t, 201, b.put(1))
			b.bytes = 10
			time.Sleep(time.Second + 1)
			require.Equal(t, 413, b.put(1))
		},
		"an upload that finishes during a measurement counts once": func(t *testing.T, b *bucket) {
			finish := b.begin(5)
			time.Sleep(time.Second + 1)
			b.during = func() { require.Equal(t, 201, finish(nil)) }
			require.Equal(t, 201, b.put(5))
		},
		"unknown usage allows nothing": func(t *testing.T, b *bucket) {
			b.err = errors.New("no server responds")
			require.Equal(t, 503, b.put(1))
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, &bucket{}) }) })
	}
}
