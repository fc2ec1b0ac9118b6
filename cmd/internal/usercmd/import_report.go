package usercmd

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/lib/bytesize"
	"apus/impl/tools/importer"
)

// describe returns the lines about the passes over a bucket.
func (b *bucketImport) describe() string {
	var text strings.Builder
	line := func(applies bool, format string, args ...any) {
		if applies {
			fmt.Fprintf(&text, "%s: %s\n", b.Bucket, fmt.Sprintf(format, args...))
		}
	}
	problems := func(r *importer.Result) {
		for _, p := range r.Problems {
			line(true, "%q: %s", p.Key, p.Reason)
		}
		more := r.Failures + r.Differences - int64(len(r.Problems))
		line(more > 0, "and %d more keys", more)
	}
	p := b.Pass
	line(true, "listed %d keys; copied %d versions and delete markers (%s), removed %d, changed %d tags and locks.",
		p.Source.Keys, p.Copied, bytesize.FormatFromKiB(p.CopiedBytes), p.Removed, p.Updated)
	line(p.Unlisted > 0, "%d of the copies are missing from the source's listing, and were found by other calls.", p.Unlisted)
	line(p.Unverified > 0, "%d of the copies could not be checked against their ETags.", p.Unverified)
	line(p.Changing > 0, "%d keys have changed since they were listed, and are left for the next run.", p.Changing)
	problems(p)
	if c := b.Comparison; c != nil {
		line(true, "compared %d keys with %d versions (%s) and %d delete markers, in order, size, ETag, Last-Modified, metadata, tags and locks: %d differ.",
			c.Source.Keys, c.Source.Versions, bytesize.FormatFromKiB(c.Source.Bytes), c.Source.DeleteMarkers, c.Differences)
		line(c.Redated > 0, "%d versions have a later Last-Modified than at the source, so that they follow the earlier writes of their keys.", c.Redated)
		line(c.Unretained > 0, "%d versions have no retention of their own, and the default retention protects only later ones.", c.Unretained)
		line(c.NewIDs > 0, "%d versions have a new ID.", c.NewIDs)
		problems(c)
	}
	for _, caveat := range b.NotVerified {
		line(true, "could not verify %s.", caveat)
	}
	line(b.Open, "open to writes.")
	return text.String()
}

// showProgress draws a bar until stop is called, if there is a terminal. It lists the source once more for the total.
func (i *importCommand) showProgress(ctx context.Context, b *bucketImport) (stop func()) {
	if i.Terminal == nil || i.json {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	var total atomic.Int64
	running.Go(func() {
		if size, _, err := b.job.Survey(ctx); err == nil && i.finish {
			total.Store(2 * size.Keys) // the last pass and the comparison
		} else if err == nil {
			total.Store(size.Keys)
		}
	})
	keys, bytes, sw := i.progress.Keys.Load(), i.progress.Bytes.Load(), host.StartStopwatch()
	running.Go(func() {
		for host.Sleep(ctx, 200*time.Millisecond) == nil {
			fmt.Fprintf(i.Terminal, "\r\x1b[K%.16s %s", b.Bucket, progressLine(i.progress.Keys.Load()-keys, total.Load(), i.progress.Bytes.Load()-bytes, sw.Elapsed()))
		}
		fmt.Fprint(i.Terminal, "\r\x1b[K")
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// progressLine returns a bar. total is 0 while it is unknown.
func progressLine(done, total, bytes int64, elapsed time.Duration) string {
	const width = 12
	bar, share := strings.Repeat(" ", width), "counting"
	if total > 0 {
		filled := int(min(done, total) * width / total)
		bar, share = strings.Repeat("=", filled)+bar[filled:], fmt.Sprintf("%d%%", min(done, total)*100/total)
	}
	speed := int64(float64(bytes) / elapsed.Seconds())
	return fmt.Sprintf("[%s] %s, %d keys, %s, %s/s",
		bar, share, done, bytesize.FormatFromKiB(bytes), bytesize.FormatFromKiB(speed))
}
