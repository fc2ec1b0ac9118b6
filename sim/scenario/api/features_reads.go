package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"strings"
	"time"

	"apus/impl/web"
	"apus/sim/scenario/harness"
)

// etag returns the ETag with which conditional requests are compared.
func (f *features) etag(ctx context.Context, t harness.Resource) (string, error) {
	h, err := t.Client.ExpectHeader(ctx, 200, "HEAD", t.Path, "", t.Header)
	return h.Get("Etag"), err
}

// readCases returns the cases for complete and aborted reads of t.
func (f *features) readCases(t harness.Resource) []featureCase {
	if t.Client == nil {
		t.Client = f.Client
	}
	var cases []featureCase
	add := func(name string, run func(ctx context.Context) error) {
		cases = append(cases, featureCase{name: t.Description + ", " + name, run: run})
	}
	size := len(t.Content)
	add("whole", func(ctx context.Context) error { return f.expectBody(ctx, t, nil, 200, t.Content) })
	add("HEAD", func(ctx context.Context) error { return f.expectLength(ctx, t) })
	add("the client leaves half-way", func(ctx context.Context) error { return t.Client.AbortDownload(ctx, t.Path, int64(size/2), t.Header) })
	add("the client leaves after the first bytes", func(ctx context.Context) error { return t.Client.AbortDownload(ctx, t.Path, 1, t.Header) })
	add("the client stops reading, then leaves", func(ctx context.Context) error {
		return t.Client.StallDownload(ctx, t.Path, 1, time.Second, t.Header)
	})
	low := f.Rand.IntN(size / 2)
	high := low + f.Rand.IntN(size/2)
	one := t.HeaderWith("Range", fmt.Sprintf("bytes=%d-%d", low, high))
	many := t.HeaderWith("Range", fmt.Sprintf("bytes=0-%d,%d-%d", low/2, low/2+1, high))
	add("a range", func(ctx context.Context) error { return f.expectBody(ctx, t, one, 206, t.Content[low:high+1]) })
	add("several ranges", func(ctx context.Context) error {
		if t.SingleRange {
			return f.expectBody(ctx, t, many, 200, t.Content)
		}
		return f.expectRanges(ctx, t, web.Range{End: int64(low/2 + 1)}, web.Range{Start: int64(low/2 + 1), End: int64(high + 1)})
	})
	add("the client leaves in a range", func(ctx context.Context) error { return t.Client.AbortDownload(ctx, t.Path, 1, one) })
	add("the client leaves in several ranges", func(ctx context.Context) error { return t.Client.AbortDownload(ctx, t.Path, 1, many) })
	if f.cluster != nil {
		add("storage connections are reset", func(ctx context.Context) error { return f.downloadWithResets(ctx, t) })
	}
	return append(cases, f.preconditionCases(t)...)
}

// preconditionCases returns the cases in which a read of t ends with 304, 412 or 416.
func (f *features) preconditionCases(t harness.Resource) []featureCase {
	var cases []featureCase
	for _, c := range []struct {
		name          string
		status        int
		header, value string
	}{
		{"If-None-Match", 304, "If-None-Match", "*"},
		{"If-Modified-Since", 304, "If-Modified-Since", "Thu, 01 Jan 2037 00:00:00 GMT"},
		{"If-Match", 412, "If-Match", "other"},
		{"If-Unmodified-Since", 412, "If-Unmodified-Since", "Mon, 01 Jan 2001 00:00:00 GMT"},
		{"a range beyond the end", 416, "Range", "bytes=99999999-"},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			if method == "HEAD" && c.status == 416 {
				continue // HEAD ignores Range
			}
			cases = append(cases, featureCase{name: fmt.Sprintf("%s, %d to %s with %s", t.Description, c.status, method, c.name), run: func(ctx context.Context) error {
				_, err := t.Client.Expect(ctx, c.status, method, t.Path, "", t.HeaderWith(c.header, c.value))
				return err
			}})
		}
	}
	return append(cases, featureCase{name: t.Description + ", 304 to GET with its ETag", run: func(ctx context.Context) error {
		etag, err := f.etag(ctx, t)
		if err == nil {
			_, err = t.Client.Expect(ctx, 304, "GET", t.Path, "", t.HeaderWith("If-None-Match", etag))
		}
		return err
	}})
}

// expectBody sends a GET and checks the status and the body.
func (f *features) expectBody(ctx context.Context, t harness.Resource, h harness.Header, status int, content string) error {
	if h == nil {
		h = t.Header
	}
	text, err := t.Client.Expect(ctx, status, "GET", t.Path, "", h)
	if err == nil && string(text) != content {
		err = fmt.Errorf("GET %s: %d bytes that differ from the %d that were expected", t.Path, len(text), len(content))
	}
	return err
}

func (f *features) expectLength(ctx context.Context, t harness.Resource) error {
	h, err := t.Client.ExpectHeader(ctx, 200, "HEAD", t.Path, "", t.Header)
	if n := h.Get("Content-Length"); err == nil && n != fmt.Sprint(len(t.Content)) {
		err = fmt.Errorf("HEAD %s: Content-Length is %s, want %d", t.Path, n, len(t.Content))
	}
	return err
}

// expectRanges requests several ranges, and checks the parts of the multipart/byteranges response.
func (f *features) expectRanges(ctx context.Context, t harness.Resource, ranges ...web.Range) error {
	var specs []string
	for _, r := range ranges {
		specs = append(specs, fmt.Sprintf("%d-%d", r.Start, r.End-1))
	}
	resp, err := t.Client.Send(ctx, "GET", t.Client.Account+t.Path, "", t.HeaderWith("Range", "bytes="+strings.Join(specs, ",")))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, params, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err != nil || resp.StatusCode != 206 {
		return fmt.Errorf("multi-range GET returned %d with Content-Type %q, want 206 and a multipart body", resp.StatusCode, resp.Header.Get("Content-Type"))
	}
	mr := multipart.NewReader(resp.Body, params["boundary"])
	for i, r := range ranges {
		p, err := mr.NextRawPart()
		if err != nil {
			return fmt.Errorf("range %d: %w", i, err)
		}
		if got := p.Header.Get("Content-Range"); got != fmt.Sprintf("bytes %s/%d", specs[i], len(t.Content)) {
			return fmt.Errorf("the range %s has the Content-Range %q", specs[i], got)
		}
		text, err := io.ReadAll(p)
		if content := t.Content[r.Start:r.End]; err != nil || string(text) != content {
			return fmt.Errorf("range %d: %d bytes that differ from the %d that were expected (%w)", i, len(text), len(content), err)
		}
	}
	if _, err := mr.NextRawPart(); err != io.EOF {
		return fmt.Errorf("after the last range: %w, want EOF", err)
	}
	return nil
}

// downloadWithResets downloads while every storage node resets its connections once.
func (f *features) downloadWithResets(ctx context.Context, t harness.Resource) error {
	undo, err := f.reset(ctx)
	if err != nil {
		return err
	}
	status, text, err := t.Client.Do(ctx, "GET", t.Path, "", t.Header)
	return errors.Join(undo(ctx), checkInterruptedDownload(t.Content, status, text, err))
}

// expectTruncated checks that a GET returns 200 and that its body then fails after at most
// limit bytes.
func (f *features) expectTruncated(ctx context.Context, path string, limit int) error {
	status, text, err := f.Do(ctx, "GET", path, "", nil)
	switch {
	case status == 0:
		return err
	case status != 200:
		return fmt.Errorf("GET %s returned %d, want 200 and a truncated body", path, status)
	case err == nil:
		return fmt.Errorf("GET %s returned %d bytes without an error, want a truncated body", path, len(text))
	case len(text) > limit:
		return fmt.Errorf("GET %s returned %d bytes, want at most %d", path, len(text), limit)
	}
	return nil
}
