package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"

	"apus/faults/plan"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// These cases abort transfers between the proxy and storage nodes. The client must not notice
// as long as other nodes can take over.

// pause pauses one primary object server of an object until undo is called.
func (f *features) pause(ctx context.Context, name string) (undo func(context.Context) error, err error) {
	p := swift.Path{Account: cluster.Account, Container: strings.Trim(path.Dir(name), "/"), Object: path.Base(name)}
	at := harness.Placement(f.cluster)("object", f.cluster.Hasher().Hash(p))[0]
	return f.cluster.Apply(ctx, plan.Event{Kind: "pause", Target: at.Node + "/object", For: harness.ResponseTimeout})
}

// reset makes every object server reset its connections after 300,000 bytes, until undo is called.
func (f *features) reset(ctx context.Context) (undo func(context.Context) error, err error) {
	var all []func(context.Context) error
	for _, n := range f.cluster.Nodes() {
		u, err := f.cluster.Apply(ctx, plan.Event{Kind: "net-reset", Target: n.Name + "/object", Args: map[string]string{"after": "300000"}})
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	return harness.UndoAll(all), nil
}

// callbackReader is an empty reader that calls the function when it is read.
type callbackReader func() error

func (m callbackReader) Read([]byte) (int, error) {
	if err := m(); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

// uploadWithStalledNode uploads an object while one node stops reading the body. The other
// nodes form a quorum.
func (f *features) uploadWithStalledNode(ctx context.Context) error {
	const name = "/large/uploaded"
	text, undo := f.RandomText(8*downloadSegmentSize), func(context.Context) error { return nil }
	body := io.MultiReader(strings.NewReader(text[:downloadSegmentSize]), callbackReader(func() error {
		resume, err := f.pause(ctx, name)
		if err == nil {
			undo = resume
		}
		return err
	}), strings.NewReader(text[downloadSegmentSize:]))
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, f.BaseURL+f.Account+name, body)
	if err != nil {
		return err
	}
	req.ContentLength = int64(len(text))
	f.SetHeaders(req, nil)
	resp, err := f.HTTP.Do(req)
	if err = errors.Join(err, undo(ctx)); err != nil {
		return err
	}
	if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusCreated {
		return errors.Join(err, fmt.Errorf("PUT %s returned %d although two of three nodes were available", name, resp.StatusCode))
	}
	return f.expectBody(ctx, harness.Resource{Path: name, Client: f.Client}, harness.Header{"X-Newest": "true"}, http.StatusOK, text)
}

// rangesWithResets reads several ranges of an object while every storage node resets its
// connections in each range.
func (f *features) rangesWithResets(ctx context.Context, t harness.Resource) error {
	undo, err := f.reset(ctx)
	if err != nil {
		return err
	}
	err = f.expectRanges(ctx, t, web.Range{Start: 1000, End: 400000}, web.Range{Start: 500000, End: 700000}, web.Range{Start: 900000, End: 900010})
	return errors.Join(err, undo(ctx))
}

// overwriteAfterResume overwrites an object after its download has resumed from a second node.
// The download must still deliver the original version.
func (f *features) overwriteAfterResume(ctx context.Context) error {
	const name = "/large/changing"
	old := strings.Repeat("an older", downloadSegmentSize/2)
	if _, err := f.Expect(ctx, 201, "PUT", name, old, nil); err != nil {
		return err
	}
	undo, err := f.reset(ctx)
	if err != nil {
		return err
	}
	resumed := rare.DownloadResumed.Hits()
	resp, err := f.Send(ctx, "GET", f.Account+name, "", nil)
	if err != nil {
		return errors.Join(err, undo(ctx))
	}
	defer resp.Body.Close()
	begin := make([]byte, 400000) // more than one connection delivers before it is reset
	_, err = io.ReadFull(resp.Body, begin)
	if err = errors.Join(err, undo(ctx)); err != nil {
		return err
	}
	if _, err := f.Expect(ctx, 201, "PUT", name, strings.Repeat("the newer", downloadSegmentSize/2), nil); err != nil {
		return err
	}
	rest, err := io.ReadAll(resp.Body)
	if err != nil || string(begin)+string(rest) != old {
		return fmt.Errorf("download of a %d-byte object did not deliver the version that it started with (got %d bytes): %w", len(old), len(begin)+len(rest), err)
	}
	if rare.DownloadResumed.Hits() > resumed {
		f.world.Mark("overwritten-while-resumed")
	}
	return nil
}

// overwriteBeforeReset resets the backend connection of a download after the object was
// overwritten on all nodes, so that no node can supply the remainder.
func (f *features) overwriteBeforeReset(ctx context.Context) error {
	old := strings.Repeat("the old ", downloadSegmentSize/2)
	if _, err := f.Expect(ctx, 201, "PUT", "/large/changing", old, nil); err != nil {
		return err
	}
	resp, err := f.Send(ctx, "GET", f.Account+"/large/changing", "", nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	begin := make([]byte, 1000)
	if _, err := io.ReadFull(resp.Body, begin); err != nil {
		return err
	}
	if _, err := f.Expect(ctx, 201, "PUT", "/large/changing", strings.Repeat("the new ", downloadSegmentSize/2), nil); err != nil {
		return err
	}
	undo, err := f.reset(ctx)
	if err != nil {
		return err
	}
	rest, err := io.ReadAll(resp.Body)
	return errors.Join(undo(ctx), checkInterruptedDownload(old, resp.StatusCode, append(begin, rest...), err))
}

// checkInterruptedDownload checks a download that may have been interrupted: the body must be
// correct, or a prefix of the content followed by an error.
func checkInterruptedDownload(content string, status int, text []byte, err error) error {
	switch {
	case status != 200:
		return nil
	case err == nil && string(text) != content:
		return fmt.Errorf("the download completed without error, but its %d bytes are wrong", len(text))
	case err != nil && !strings.HasPrefix(content, string(text)):
		return errors.New("the truncated body is not a prefix of the object")
	}
	return nil
}
