package browser

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// pages is the directory to which make timeline-test writes the pages.
const pages = "../../out/timeline"

// helpers are functions for the expressions that tests evaluate.
const helpers = `
// inWindow reports whether the top left corner of an element is visible without scrolling.
function inWindow(element) {
  const box = element.getBoundingClientRect();
  return document.elementFromPoint(box.left + 2, box.top + 2) !== null && element.checkVisibility() && box.height > 0;
}
// pointOf returns the position of the left end of a bar in the window.
function pointOf(b) {
  const box = canvas.getBoundingClientRect();
  return [box.left + Math.max(gutter, x(b.a)) + 1, box.top + middle(b)];
}
// pixels returns the colors in a rectangle of the chart, as #rrggbbaa.
function pixels(left, top, width, height) {
  const copy = new OffscreenCanvas(width, height).getContext("2d");
  copy.drawImage(canvas, -Math.round(left), -Math.round(top));
  const bytes = new DataView(copy.getImageData(0, 0, width, height).data.buffer);
  return Array.from({length: width * height}, (_, i) => "#" + bytes.getUint32(4 * i).toString(16).padStart(8, "0"));
}
// highlighted reports whether a bar is in the window, and painted in its full color.
function highlighted(b) {
  return document.elementFromPoint(...pointOf(b)) === canvas &&
    pixels(Math.max(gutter, x(b.a)), topOf(b), 6, row - 1).includes(classes[b.c][0] + "ff");
}`

// tab is a page in a browser of its own.
type tab struct {
	t    *testing.T
	ctx  context.Context
	file string

	mu       sync.Mutex
	problems []string
}

// open opens a page from its file in the window of a laptop. The test fails if the page writes to
// the console, throws an exception or requests anything.
func open(t *testing.T, name string) *tab {
	file, err := filepath.Abs(filepath.Join(pages, name))
	require.NoError(t, err)
	require.FileExists(t, file, "make timeline-test writes the page")
	p := &tab{t: t, file: file}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	// Chromium's sandbox does not start as root. The browser loads only the file, and resolves no host.
	p.ctx, cancel = chromedp.NewContext(ctx, chromedp.WithListener(p.listen), chromedp.WithAllocatorOptions(
		chromedp.ExecPath("chromium"), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.Flag("disable-component-update", true),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND")))
	t.Cleanup(func() {
		assert.NoError(t, chromedp.Cancel(p.ctx))
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()
		assert.Empty(t, p.problems)
	})
	p.do(chromedp.EmulateViewport(1366, 768), chromedp.Navigate(p.url()), chromedp.Evaluate[chromedp.Void](helpers))
	return p
}

func (p *tab) url() string { return (&url.URL{Scheme: "file", Path: p.file}).String() }

func (p *tab) listen(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		p.problems = append(p.problems, fmt.Sprint("a call of console.", e.Type))
	case *runtime.EventExceptionThrown:
		p.problems = append(p.problems, fmt.Sprint("exception: ", e.ExceptionDetails.Text, " ", e.ExceptionDetails.Exception))
	case *log.EventEntryAdded: // includes what the content security policy has blocked
		p.problems = append(p.problems, "console: "+e.Entry.Text)
	case *network.EventRequestWillBeSent:
		if e.Request.URL != p.url() && !strings.HasPrefix(e.Request.URL, "data:") {
			p.problems = append(p.problems, "request for "+e.Request.URL)
		}
	}
}

// do performs the actions, and waits until the page has painted their effect.
func (p *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	painted := chromedp.Evaluate[chromedp.Void](`new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))`, chromedp.EvalAwaitPromise)
	require.NoError(p.t, chromedp.Do(p.ctx, append(actions, painted)...))
}

func (p *tab) click(selector string) {
	p.t.Helper()
	p.do(chromedp.Click(chromedp.CSS(selector)))
}

func (p *tab) press(keys string) {
	p.t.Helper()
	p.do(chromedp.KeyEvent(keys))
}

// eval returns the value of a JavaScript expression.
func eval[T any](p *tab, expression string) T {
	p.t.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	require.NoError(p.t, err, expression)
	return value
}

// holds checks that a JavaScript expression is true.
func (p *tab) holds(expression string) {
	p.t.Helper()
	assert.True(p.t, eval[bool](p, expression), expression)
}

// text returns the rendered text of an element.
func (p *tab) text(selector string) string {
	p.t.Helper()
	return eval[string](p, fmt.Sprintf("document.querySelector(%q).innerText", selector))
}

// screenshot saves a picture of the window next to the page.
func (p *tab) screenshot(name string) {
	p.t.Helper()
	picture, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	require.NoError(p.t, err)
	require.NoError(p.t, os.WriteFile(filepath.Join(filepath.Dir(p.file), name), picture, 0o644))
}
