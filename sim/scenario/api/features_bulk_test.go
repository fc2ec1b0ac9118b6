package api

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"apus/sim/scenario/harness"
)

// archive returns a tar archive with the named files, all with the same content.
func archive(names []string, content string) (string, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range names {
		err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content)), Format: tar.FormatUSTAR})
		if err == nil {
			_, err = w.Write([]byte(content))
		}
		if err != nil {
			return "", err
		}
	}
	err := w.Close()
	return b.String(), err
}

// bulk returns the cases for archive extraction and bulk deletion.
func (f *features) bulk(ctx context.Context) ([]featureCase, error) {
	if err := f.putContainer(ctx, "/tar", nil, nil); err != nil {
		return nil, err
	}
	text, err := archive([]string{"a", "b", "c/d", "e"}, f.RandomText(minSegmentSize/2))
	return append(f.extractCases(text), f.bulkDeleteCases()...), err
}

// bulkDeleteCases returns the cases for bulk deletion.
func (f *features) bulkDeleteCases() []featureCase {
	var all []string
	for i := range 12 {
		all = append(all, fmt.Sprintf("/doomed/%d", i))
	}
	refill := func(ctx context.Context) error {
		_, err := f.Expect(ctx, 201, "PUT", "/doomed", "", nil)
		if err != nil {
			_, err = f.Expect(ctx, 202, "PUT", "/doomed", "", nil)
		}
		for _, name := range all {
			_, putErr := f.Expect(ctx, 201, "PUT", name, name, nil)
			err = errors.Join(err, putErr)
		}
		return err
	}
	return []featureCase{
		{name: "a list of names that is cut", run: func(ctx context.Context) error {
			return errors.Join(refill(ctx), f.AbortUpload(ctx, "POST", "?bulk-delete", strings.Join(all, "\n"), 20, nil), f.head(ctx, all[5], 200))
		}},
		{name: "the client leaves a list of names", run: func(ctx context.Context) error {
			return errors.Join(refill(ctx), f.AbortAfter(ctx, "POST", "?bulk-delete", strings.Join(all, "\n"), f.abortDelay(), nil))
		}},
	}
}

// extractCases returns the cases for extracting an archive with the files a, b, c/d and e.
func (f *features) extractCases(text string) []featureCase {
	return []featureCase{
		{name: "an archive that is cut", run: func(ctx context.Context) error {
			path := f.uniquePath("tar")
			err := f.AbortUpload(ctx, "PUT", path+"?extract-archive=tar", text, f.Rand.IntN(len(text)-minSegmentSize/2), nil)
			return errors.Join(err, f.head(ctx, path+"/e", 404))
		}},
		{name: "the client leaves an archive", run: func(ctx context.Context) error {
			return f.AbortAfter(ctx, "PUT", f.uniquePath("tar")+"?extract-archive=tar", text, f.abortDelay(), nil)
		}},
		{name: "an archive that is none", run: func(ctx context.Context) error {
			return f.expectBulkStatus(ctx, "PUT", "/tar?extract-archive=tar", f.RandomText(minSegmentSize), "400")
		}},
		{name: "an archive of a wrong sort", run: func(ctx context.Context) error {
			return f.expectBulkStatus(ctx, "PUT", "/tar?extract-archive=tar.gz", text, "400")
		}},
		{name: "an archive that ends early", run: func(ctx context.Context) error {
			return f.expectBulkStatus(ctx, "PUT", f.uniquePath("tar")+"?extract-archive=tar", text[:len(text)/2], "400")
		}},
		f.statusCase("an archive of a sort that nobody knows", 400, "PUT", "/tar?extract-archive=zip", text, nil),
	}
}

// head checks the status of a HEAD.
func (f *features) head(ctx context.Context, path string, status int) error {
	_, err := f.Expect(ctx, status, "HEAD", path, "", nil)
	return err
}

// expectBulkStatus sends a bulk request and checks the status in the response body.
func (f *features) expectBulkStatus(ctx context.Context, method, path, body, status string) error {
	text, err := f.Expect(ctx, 200, method, path, body, harness.Header{"Accept": "application/json", "Content-Type": "text/plain"})
	if err == nil && !strings.Contains(string(text), `"Response Status":"`+status) {
		err = fmt.Errorf("%s %s reports %.300s, want %s", method, path, text, status)
	}
	return err
}

// form is a FormPost upload as a browser sends it.
type form struct {
	path, redirect, key string
	size, count         int
	expires             time.Time
	files               []string // contents
}

const boundary = "----apusboundary"

// formBody returns the multipart body of a form, with a signature over its fields.
func formBody(k *harness.Client, m form) string {
	var b strings.Builder
	field := func(name, value string) {
		fmt.Fprintf(&b, "--%s\r\nContent-Disposition: form-data; name=\"%s\"\r\n\r\n%s\r\n", boundary, name, value)
	}
	signed := fmt.Sprintf("%s\n%s\n%d\n%d\n%d", k.Account+m.path, m.redirect, m.size, m.count, m.expires.Unix())
	field("redirect", m.redirect)
	field("max_file_size", fmt.Sprint(m.size))
	field("max_file_count", fmt.Sprint(m.count))
	field("expires", fmt.Sprint(m.expires.Unix()))
	field("signature", signature(m.key, signed))
	for i, content := range m.files {
		fmt.Fprintf(&b, "--%s\r\nContent-Disposition: form-data; name=\"file%d\"; filename=\"file%d\"\r\nContent-Type: text/plain\r\n\r\n%s\r\n", boundary, i, i, content)
	}
	fmt.Fprintf(&b, "--%s--\r\n", boundary)
	return b.String()
}

// formpost returns the cases for uploads from signed forms.
func (f *features) formpost(ctx context.Context) ([]featureCase, error) {
	err := f.putContainer(ctx, "/forms", harness.Header{"X-Container-Meta-Temp-Url-Key": urlKey}, nil)
	content := []string{f.RandomText(minSegmentSize), f.RandomText(minSegmentSize)}
	h := harness.Header{"Content-Type": "multipart/form-data; boundary=" + boundary}
	draft := func(change func(m *form)) form {
		m := form{path: f.uniquePath("forms") + "/", key: urlKey, size: minSegmentSize, count: 2, expires: f.Now().Add(24 * 365 * time.Hour), files: content}
		change(&m)
		return m
	}
	send := func(name string, status int, stored bool, change func(m *form)) featureCase {
		return featureCase{name: name, run: func(ctx context.Context) error {
			m := draft(change)
			_, err := f.anonymous.Expect(ctx, status, "POST", m.path, formBody(f.Client, m), h)
			return errors.Join(err, f.head(ctx, m.path+"file0", map[bool]int{true: 200, false: 404}[stored]))
		}}
	}
	return []featureCase{
		send("a form", 201, true, func(*form) {}),
		send("a form with a redirect", 303, true, func(m *form) { m.redirect = "http://example.com/thanks" }),
		send("a file is too large", 400, false, func(m *form) { m.size = minSegmentSize - 1 }),
		send("too many files", 400, true, func(m *form) { m.count = 1 }),
		send("a form without files", 400, false, func(m *form) { m.files = nil }),
		send("too late", 401, false, func(m *form) { m.expires = f.Now().Add(-time.Hour) }),
		send("a wrong signature", 401, false, func(m *form) { m.key = "other" }),
		{name: "a form that is cut", run: func(ctx context.Context) error {
			m := draft(func(*form) {})
			text := formBody(f.Client, m)
			err := f.anonymous.AbortUpload(ctx, "POST", m.path, text, f.Rand.IntN(len(text)-100), h)
			return errors.Join(err, f.head(ctx, m.path+"file1", 404))
		}},
		{name: "the client leaves a form", run: func(ctx context.Context) error {
			m := draft(func(*form) {})
			return f.anonymous.AbortAfter(ctx, "POST", m.path, formBody(f.Client, m), f.abortDelay(), h)
		}},
		{name: "a form that ends early", run: func(ctx context.Context) error {
			m := draft(func(*form) {})
			text := formBody(f.Client, m)
			_, _, err := f.anonymous.Do(ctx, "POST", m.path, text[:len(text)-minSegmentSize/2], h)
			return err
		}},
	}, err
}
