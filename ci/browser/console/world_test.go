package console

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
)

const screenshots = "../../../out/console"

// cluster is a process of apus aio.
type cluster struct {
	*harness.AIO
	t    *testing.T
	stop func()
}

func start(t *testing.T, args ...string) *cluster {
	require.FileExists(t, os.Getenv("APUS"), "make console-test sets APUS")
	cmd := exec.Command(os.Getenv("APUS"), append([]string{"aio", "--port", "0", "--json"}, args...)...)
	aio, err := harness.StartAIO(cmd, harness.StartTimeout)
	require.NoError(t, err)
	c := &cluster{AIO: aio, t: t, stop: sync.OnceFunc(func() {
		assert.NoError(t, aio.Process.Signal(syscall.SIGINT))
		assert.NoError(t, aio.Process.Wait())
	})}
	t.Cleanup(c.stop)
	return c
}

// peakMemory returns the most resident bytes that the process has had.
func (c *cluster) peakMemory() (n int64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.PID))
	require.NoError(c.t, err)
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	_, err = fmt.Sscan(rest, &n)
	require.NoError(c.t, err)
	return n << 10
}

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

func (c *cluster) iam() *iamclient.Client {
	return &iamclient.Client{Endpoint: c.Endpoint, HTTP: http.DefaultClient, Clock: clock{}, Credentials: iamapi.Credentials{AccessKeyID: "minioadmin", SecretAccessKey: "minioadmin"}}
}

// s3 sends a request as the first user, and returns the status and the body.
func (c *cluster) s3(method, path, query, body string, headers ...string) (int, string) {
	return c.s3As(aws.Credentials{AccessKeyID: "minioadmin", SecretAccessKey: "minioadmin"}, method, path, query, body, headers...)
}

func (c *cluster) s3As(keys aws.Credentials, method, path, query, body string, headers ...string) (int, string) {
	req, err := http.NewRequest(method, c.Endpoint+swift.QuotePath(path)+"?"+query, strings.NewReader(body))
	require.NoError(c.t, err)
	for pair := range slices.Chunk(append(headers, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"), 2) {
		req.Header.Set(pair[0], pair[1])
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	require.NoError(c.t, signer.SignHTTP(req.Context(), keys, req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()))
	return send(req)
}

// send returns the status 0 if the connection fails.
func send(req *http.Request) (int, string) {
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

func get(t *testing.T, address string) (int, string) {
	req, err := http.NewRequest("GET", address, nil)
	require.NoError(t, err)
	return send(req)
}

func (c *cluster) put(path, body string, headers ...string) {
	status, text := c.s3("PUT", path, "", body, headers...)
	require.Equal(c.t, 200, status, text)
}

// tab is a page in a browser of its own.
type tab struct {
	t       *testing.T
	ctx     context.Context
	console string

	mu       sync.Mutex
	problems []string
}

// open opens the console. The test fails if a script fails, opens an alert or violates the content security policy,
// or if anything is requested from beyond loopback.
func (c *cluster) open() *tab {
	p := &tab{t: c.t, console: c.Console}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	c.t.Cleanup(cancel)
	p.ctx, cancel = chromedp.NewContext(ctx, chromedp.WithListener(p.listen), chromedp.WithAllocatorOptions( // its sandbox does not start as root
		chromedp.ExecPath("chromium"), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.Flag("disable-component-update", true), chromedp.Flag("hide-scrollbars", true),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")))
	c.t.Cleanup(func() {
		assert.NoError(c.t, chromedp.Cancel(p.ctx))
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()
		assert.Empty(c.t, p.problems)
	})
	p.do(chromedp.EmulateViewport(1280, 800))
	p.visit("/")
	return p
}

func (p *tab) listen(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		p.problems = append(p.problems, fmt.Sprint("exception: ", e.ExceptionDetails.Text, " ", e.ExceptionDetails.Exception))
	case *page.EventJavascriptDialogOpening:
		p.problems = append(p.problems, "alert: "+e.Message)
	case *log.EventEntryAdded:
		if !strings.HasPrefix(e.Entry.Text, "Failed to load resource") && e.Entry.Level == "error" { // some tests cause refusals
			p.problems = append(p.problems, "console: "+e.Entry.Text)
		}
	case *network.EventRequestWillBeSent:
		if u, _ := url.Parse(e.Request.URL); u.Scheme != "data" && u.Hostname() != "127.0.0.1" {
			p.problems = append(p.problems, "request for "+e.Request.URL)
		}
	}
}

func (p *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	require.NoError(p.t, chromedp.Do(p.ctx, actions...))
}

// visit opens a page. params alternates names and values.
func (p *tab) visit(path string, params ...string) {
	p.t.Helper()
	query := url.Values{}
	for pair := range slices.Chunk(params, 2) {
		query.Set(pair[0], pair[1])
	}
	p.do(chromedp.Navigate(p.console + path + "?" + query.Encode()))
}

func eval[T any](p *tab, format string, args ...any) T {
	p.t.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](fmt.Sprintf(format, args...)))
	require.NoError(p.t, err, format)
	return value
}

// await waits until an expression is true in a loaded page.
func (p *tab) await(format string, args ...any) {
	p.t.Helper()
	expression := "document.readyState === 'complete' && Boolean(" + fmt.Sprintf(format, args...) + ")"
	for begun := time.Now(); time.Since(begun) < 90*time.Second; time.Sleep(50 * time.Millisecond) {
		if ok, _ := chromedp.Run(p.ctx, chromedp.Evaluate[bool](expression)); ok { // it fails during a navigation
			return
		}
	}
	p.t.Fatalf("%s has not become true. The page shows:\n%s", expression, eval[string](p, "document.body.innerText"))
}

// see waits until an element has a text.
func (p *tab) see(selector, text string) {
	p.t.Helper()
	p.await("document.querySelector(%q)?.innerText.includes(%q)", selector, text)
}

func (p *tab) click(selector string) {
	p.t.Helper()
	p.await("document.querySelector(%q)", selector)
	p.do(chromedp.Click(chromedp.CSS(selector)))
}

// submit clicks the elements in turn, and waits for the next page.
func (p *tab) submit(selectors ...string) {
	p.t.Helper()
	eval[bool](p, "window.old = true")
	for _, selector := range selectors {
		p.click(selector)
	}
	p.await("!window.old")
}

const (
	confirm = "#confirm[open] [value=yes]"
	primary = "dialog[open] .primary"
)

func (p *tab) fill(selector, text string) {
	p.t.Helper()
	eval[string](p, "document.querySelector(%q).value = %q", selector, text)
}

// login uses only the keyboard.
func (p *tab) login(key, secret string) {
	p.t.Helper()
	p.await("document.activeElement.name === 'access_key'")
	p.do(chromedp.KeyEvent(key + "\t" + secret + "\r"))
	p.await("document.querySelector('.me')")
}

// names returns the names in the page's table.
func (p *tab) names() []string {
	return eval[[]string](p, "[...document.querySelectorAll('td .item')].map(e => e.textContent)")
}

// screenshot saves the page in both themes and two widths. In none may it be wider than the window.
func (p *tab) screenshot(name string) {
	p.t.Helper()
	require.NoError(p.t, os.MkdirAll(screenshots, 0o755))
	for _, width := range []int64{390, 1280} {
		for _, theme := range []string{"dark", "light"} {
			p.do(chromedp.EmulateViewport(width, 800), setTheme(theme))
			if height := eval[int64](p, "document.querySelector('dialog[open]') ? 0 : document.documentElement.scrollHeight"); height > 800 {
				p.do(chromedp.EmulateViewport(width, min(height, 1600)))
			}
			assert.LessOrEqual(p.t, eval[int64](p, "document.documentElement.scrollWidth"), width, name)
			assert.Empty(p.t, eval[[]string](p, "[...document.querySelectorAll('.flush')].filter(e => e.scrollWidth > e.clientWidth).map(e => e.innerText)"), name)
			picture, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
			require.NoError(p.t, err)
			require.NoError(p.t, os.WriteFile(filepath.Join(screenshots, fmt.Sprintf("%s-%s-%d.png", name, theme, width)), picture, 0o644))
		}
	}
	p.do(chromedp.EmulateViewport(1280, 800))
}

func setTheme(theme string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}})
		return err
	})
}

func saveDownloads(dir string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
		return err
	})
}
