package console

import (
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"
	"unicode"

	"apus/impl/lib/bytesize"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

//go:embed assets pages
var files embed.FS

// serveAsset returns nil for a request that is not for an asset.
func serveAsset(req *web.Request) *web.Response {
	name := strings.Replace(req.Path, "/favicon.ico", "/assets/logo.svg", 1)
	if !strings.HasPrefix(name, "/assets/") {
		return nil
	}
	content, err := files.ReadFile(name[1:])
	if err != nil {
		return web.NewResponse(http.StatusNotFound)
	}
	sum := sha256.Sum256(content)
	etag, resp := `"`+hex.EncodeToString(sum[:8])+`"`, web.Empty(http.StatusNotModified)
	if req.Header.Get("If-None-Match") != etag {
		types := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
		resp = web.Text(http.StatusOK, string(content), types[path.Ext(name)])
	}
	resp.Header.Set("Etag", etag)
	resp.Header.Set("Cache-Control", "no-cache")
	return resp
}

// parseTemplates returns each page with the layout, by name.
func parseTemplates() map[string]*template.Template {
	layout := template.Must(template.New("layout.html").Funcs(template.FuncMap{
		"link": link, "escape": url.QueryEscape, "name": visible, "size": formatSize, "count": formatCount, "latency": formatLatency,
		"percent": percent, "sentence": sentence, "join": strings.Join, "crumbs": crumbs, "problem": describe,
		"inc": func(n int) int { return n + 1 }, "list": func(all ...any) []any { return all },
	}).ParseFS(files, "pages/layout.html", "pages/parts/*.html"))
	names, _ := fs.Glob(files, "pages/*.html") // the pattern is valid
	all := map[string]*template.Template{}
	for _, name := range names {
		all[strings.TrimSuffix(path.Base(name), ".html")] = template.Must(template.Must(layout.Clone()).ParseFS(files, name))
	}
	return all
}

// frame is the input of a page's template.
type frame struct {
	Title, Section string
	// User is empty before the login.
	User, Account string
	// Sections lists the actions that GetCallerIdentity reports, each of which adds to the navigation.
	Sections map[string]bool
	Notice   notice
	Self     string // the page's own address
	Data     any

	refused []string
}

// page renders a page. section is the entry of the navigation that it belongs to.
func (v *visit) page(name, section, title string, data any) (*web.Response, error) {
	f := frame{Title: title, Section: section, Self: v.req.RawPath + "?" + v.req.RawQuery, Data: data, Sections: map[string]bool{}, refused: v.refused}
	if v.who != nil {
		arn, _ := iamapi.ParseARN(v.who.Arn)
		f.User, f.Account = cmp.Or(v.session.name, arn.Base(), arn.Kind, v.who.UserID), v.who.Account
		for _, action := range v.who.Actions {
			f.Sections[action] = true
		}
		if !v.fromScript() {
			f.Notice = v.session.takeNotice()
		}
	}
	var text strings.Builder
	if err := v.templates()[name].Execute(&text, f); err != nil {
		v.req.Meta.Log.Error("cannot render a page of the console", "page", name, "err", err)
		return nil, err
	}
	return web.Text(http.StatusOK, text.String(), "text/html; charset=utf-8"), nil
}

// link returns the address of a page. params alternates names and values, and omits those that are empty.
func link(path string, params ...string) string {
	return strings.TrimSuffix(path+"?"+valuesOf(params).Encode(), "?")
}

// visible returns a name with symbols for the characters that would not be seen, or that would reorder the others.
func visible(name string) string {
	var b strings.Builder
	for _, r := range name {
		switch {
		case r < ' ':
			b.WriteRune('␀' + r)
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r), r == '\u200b', r == '\ufeff':
			fmt.Fprintf(&b, "⟨%U⟩", r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func toFloat(n any) float64 {
	f, _ := strconv.ParseFloat(fmt.Sprint(n), 64) // templates pass only numbers
	return f
}

func formatSize(n any) string { return bytesize.Format(toFloat(n)) }

func formatCount(n any) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func formatLatency(d time.Duration) string {
	switch ms := d.Seconds() * 1000; {
	case ms >= 1000:
		return fmt.Sprintf("%.1f s", ms/1000)
	case ms >= 10:
		return fmt.Sprintf("%.0f ms", ms)
	default:
		return fmt.Sprintf("%.1f ms", ms)
	}
}

func percent(part, whole any) int {
	if toFloat(whole) == 0 {
		return 0
	}
	return int(100*toFloat(part)/toFloat(whole) + 0.5)
}

// sentence returns a message of a command as a sentence.
func sentence(text string) string {
	if first, _, _ := strings.Cut(text, " "); text != "" && strings.Trim(first, "abcdefghijklmnopqrstuvwxyz") == "" { // not the name of a machine
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return strings.TrimSuffix(text, ".") + "."
}

// crumb is a folder on the way to a key.
type crumb struct{ Name, Prefix string }

// crumbs returns the folders of a key or prefix.
func crumbs(key string) (all []crumb) {
	for start := 0; strings.Contains(key[start:], "/"); {
		end := start + strings.IndexByte(key[start:], '/')
		all, start = append(all, crumb{cmp.Or(key[start:end], "/"), key[:end+1]}), end+1
	}
	return all
}
