// Package signtest builds signed S3 requests for tests, and passes requests signed by other
// clients through the real server.
package signtest

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

// Client signs requests with signature version 4.
type Client struct {
	Key, Secret, Region string
	Now                 time.Time
}

// Example returns the credentials and date of Amazon's documentation examples.
func Example() Client {
	return Client{
		Key: "AKIAIOSFODNN7EXAMPLE", Secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", Region: "us-east-1",
		Now: time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC),
	}
}

const dateLayout = "20060102T150405Z"

// Sign signs the query and all headers of a request, and returns the signature. Without
// X-Amz-Content-Sha256 the body is not signed.
func (c Client) Sign(req *web.Request) string {
	h := req.Header
	h.Set("X-Amz-Date", c.Now.UTC().Format(dateLayout))
	if h.Get("X-Amz-Content-Sha256") == "" {
		h.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	}
	lines := map[string]string{"host": req.Host}
	for name, values := range h {
		if name != "Authorization" {
			lines[strings.ToLower(name)] = strings.Join(values, ",")
		}
	}
	names := make([]string, 0, len(lines))
	for name := range lines {
		names = append(names, name)
	}
	slices.Sort(names)
	text := req.Method + "\n" + swift.QuotePath(req.Path) + "\n" + strings.ReplaceAll(req.Query().Encode(), "+", "%20") + "\n"
	for _, name := range names {
		text += name + ":" + lines[name] + "\n"
	}
	text += "\n" + strings.Join(names, ";") + "\n" + h.Get("X-Amz-Content-Sha256")
	signature := c.sign("AWS4-HMAC-SHA256", Sum(text))
	h.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+c.Key+"/"+c.scope()+
		", SignedHeaders="+strings.Join(names, ";")+", Signature="+signature)
	return signature
}

func (c Client) scope() string {
	return c.Now.UTC().Format("20060102") + "/" + c.Region + "/s3/aws4_request"
}

// sign returns the signature for a string to sign that consists of kind, the time, the scope and lines. The loop
// derives the signing key from the parts of the scope, and its last round signs the text.
func (c Client) sign(kind string, lines ...string) string {
	key := []byte("AWS4" + c.Secret)
	text := strings.Join(append([]string{kind, c.Now.UTC().Format(dateLayout), c.scope()}, lines...), "\n")
	for _, part := range append(strings.Split(c.scope(), "/"), text) {
		m := hmac.New(sha256.New, key)
		m.Write([]byte(part))
		key = m.Sum(nil)
	}
	return hex.EncodeToString(key)
}

// Sum returns the SHA-256 of text in hex.
func Sum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// Chunks returns an aws-chunked body with signed chunks, appending the final empty chunk. seed
// is the signature of the request. Any trailers follow with their signature.
func (c Client) Chunks(seed string, chunks []string, trailers ...string) string {
	var b strings.Builder
	for _, chunk := range append(slices.Clone(chunks), "") {
		seed = c.sign("AWS4-HMAC-SHA256-PAYLOAD", seed, Sum(""), Sum(chunk))
		b.WriteString(strconv.FormatInt(int64(len(chunk)), 16) + ";chunk-signature=" + seed + "\r\n" + chunk)
		if chunk != "" {
			b.WriteString("\r\n")
		}
	}
	if len(trailers) > 0 {
		b.WriteString(strings.Join(trailers, "\r\n") + "\r\n")
		seed = c.sign("AWS4-HMAC-SHA256-TRAILER", seed, Sum(strings.Join(trailers, "\n")+"\n"))
		b.WriteString("x-amz-trailer-signature:" + seed + "\r\n")
	}
	return b.String() + "\r\n"
}

// Unsigned returns an aws-chunked body without signatures.
func Unsigned(chunks []string, trailers ...string) string {
	var b strings.Builder
	for _, chunk := range chunks {
		b.WriteString(strconv.FormatInt(int64(len(chunk)), 16) + "\r\n" + chunk + "\r\n")
	}
	b.WriteString("0\r\n")
	for _, t := range trailers {
		b.WriteString(t + "\r\n")
	}
	return b.String() + "\r\n"
}

// Receive sends a raw request to a server and passes the parsed request to handle.
func Receive(t testing.TB, text string, handle func(*web.Request)) {
	t.Helper()
	ln := filtertest.NewPipe()
	ctx, stop := context.WithCancel(context.Background())
	served := false
	srv := web.NewServer(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		served = true
		handle(req)
		return web.NewResponse(http.StatusOK)
	}), web.ServerConfig{ClientTimeout: 10 * time.Second, Clock: filtertest.NewClock(1_800_000_000)})
	done := make(chan error, 1)
	go func() { done <- srv.Serve(ctx, ln) }()
	c, err := ln.Dial(ctx)
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		_, _ = io.WriteString(c, text) // the handler detects a failure
	}()
	firstByte := make([]byte, 1)
	_, _ = io.ReadFull(c, firstByte)
	_ = c.Close()
	<-sent
	stop()
	if err := <-done; err != nil || !served {
		t.Fatalf("served %v, %v", served, err)
	}
}
