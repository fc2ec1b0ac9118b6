package staticweb

import (
	"context"
	"encoding/json"
	"html"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
)

// maxListing is the largest listing that is shown.
const maxListing = 2 * 10000 * 1024

// item is a listing entry: an object or, if Subdir is set, a directory.
type item struct {
	Name         *string `json:"name"`
	Subdir       *string `json:"subdir"`
	Bytes        int64   `json:"bytes"`
	ContentType  string  `json:"content_type"`
	LastModified string  `json:"last_modified"`
}

// listing renders the entries directly under prefix, which is empty or ends with a slash.
func (v *siteRequest) listing(ctx context.Context, prefix string) *web.Response {
	p := page{site: v.site, title: v.title(), prefix: prefix}
	if !v.site.listingsEnabled() {
		return v.errorResponse(ctx, web.HTML(http.StatusNotFound, p.listingsDisabled()))
	}
	resp := v.next.Serve(ctx, v.listRequest(prefix, ""))
	if !resp.OK() {
		return v.errorResponse(ctx, resp)
	}
	items, err := decode(resp)
	if err != nil {
		v.req.Meta.Log.Error("cannot read a listing", "path", v.req.Path, "err", err)
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if prefix != "" && len(items) == 0 {
		return v.errorResponse(ctx, web.NewResponse(http.StatusNotFound))
	}
	p.signature, p.parent = v.signature()
	out := web.HTML(http.StatusOK, p.table(items))
	out.Header.Set(swift.BackendContentGenerator, "staticweb")
	return out
}

// listRequest returns the request for a directory listing.
func (v *siteRequest) listRequest(prefix, limit string) *web.Request {
	req := v.subrequest(http.MethodGet, swift.Path{Account: v.path.Account, Container: v.path.Container})
	q := url.Values{"delimiter": {"/"}, "format": {"json"}}
	if prefix != "" {
		q.Set("prefix", prefix)
	}
	if limit != "" {
		q.Set("limit", limit)
	}
	req.SetQuery(q)
	return req
}

// hasChildren reports whether there are objects under the object's name as a directory.
func (v *siteRequest) hasChildren(ctx context.Context) bool {
	resp := v.next.Serve(ctx, v.listRequest(v.path.Object+"/", "1"))
	if !resp.OK() {
		resp.Discard()
		return false
	}
	items, err := decode(resp)
	return err == nil && len(items) > 0
}

// decode reads and closes a listing response.
func decode(resp *web.Response) (items []item, err error) {
	text, err := resp.ReadAll(maxListing)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	err = json.Unmarshal(text, &items)
	return items, err
}

// title returns the display name of the directory.
func (v *siteRequest) title() string {
	if v.site.label == "" {
		return v.req.Path
	}
	_, below, _ := strings.Cut(v.req.Path[1:], "/")
	_, below, _ = strings.Cut(below, "/")
	_, below, _ = strings.Cut(below, "/")
	return v.site.label + "/" + below
}

// signature returns the query to append to the links of a listing that a prefix-based TempURL
// authorized, and that prefix, above which no link may lead.
func (v *siteRequest) signature() (query, prefix string) {
	q := v.req.Query()
	if v.req.Meta.User != tempURLUser || !q.Has("temp_url_prefix") {
		return "", ""
	}
	prefix = q.Get("temp_url_prefix")
	query = "?temp_url_prefix=" + swift.QuotePath(prefix) +
		"&temp_url_expires=" + swift.QuotePath(q.Get("temp_url_expires")) + "&temp_url_sig=" + swift.QuotePath(q.Get("temp_url_sig"))
	if ip := q.Get("temp_url_ip_range"); ip != "" {
		query += "&temp_url_ip_range=" + swift.QuotePath(ip)
	}
	if q.Has("inline") {
		query += "&inline"
	}
	return query, prefix
}

// page renders the HTML for a directory.
type page struct {
	site
	title     string
	prefix    string
	signature string // query appended to every link
	parent    string // no link leads above this directory
}

const (
	tableStyle = "h1 {font-size: 1em; font-weight: bold;} th {text-align: left;} " +
		"th, td {padding: 0 1em;} a {text-decoration: none;}"
	noteStyle = "h1 {font-size: 1em; font-weight: bold;}"
)

func (p page) head(style string) string {
	style = "  <style type=\"text/css\">" + style + "</style>\n"
	if p.css != "" {
		style = "  <link rel=\"stylesheet\" type=\"text/css\" href=\"" + html.EscapeString(p.cssURL()) + "\" />\n"
	}
	return "<!DOCTYPE html>\n<html>\n <head>\n  <title>Listing of " + html.EscapeString(p.title) + "</title>\n" +
		style + " </head>\n <body>\n"
}

const foot = " </body>\n</html>\n"

// cssURL returns the style sheet's URL, relative to the directory unless it is absolute.
func (p page) cssURL() string {
	for _, absolute := range [...]string{"/", "http://", "https://"} {
		if strings.HasPrefix(p.css, absolute) {
			return swift.Quote(p.css, ":/")
		}
	}
	return strings.Repeat("../", strings.Count(p.prefix, "/")) + swift.QuotePath(p.css)
}

// listingsDisabled returns the page that explains that listings are disabled.
func (p page) listingsDisabled() string {
	body := p.head(noteStyle) + "  <h1>Web Listing Disabled</h1>\n" +
		"  <p>Listings are disabled for this site. Its owner can enable them with X-Container-Meta-Web-Listings.</p>\n"
	if p.index != "" {
		body += "  <h1>Index File Not Found</h1>\n  <p>The index file <b>" + html.EscapeString(p.index) +
			"</b>, set by X-Container-Meta-Web-Index, was not found.</p>\n"
	}
	return body + foot
}

// table renders the listing, with directories before objects.
func (p page) table(items []item) string {
	var b strings.Builder
	b.WriteString(p.head(tableStyle))
	b.WriteString("  <h1 id=\"title\">Listing of " + html.EscapeString(p.title) + "</h1>\n  <table id=\"listing\">\n" +
		"   <tr id=\"heading\">\n    <th class=\"colname\">Name</th>\n" +
		"    <th class=\"colsize\">Size</th>\n    <th class=\"coldate\">Date</th>\n   </tr>\n")
	query := html.EscapeString(p.signature)
	if len(p.prefix) > len(p.parent) {
		row(&b, `id="parent" class="item"`, "../"+query, "../", "&nbsp;", "&nbsp;")
	}
	for _, it := range items {
		if it.Subdir != nil {
			name := strings.TrimPrefix(*it.Subdir, p.prefix)
			row(&b, `class="item subdir"`, "./"+linkTo(name)+query, name, "&nbsp;", "&nbsp;")
		}
	}
	for _, it := range items {
		if it.Name != nil {
			name := strings.TrimPrefix(*it.Name, p.prefix)
			row(&b, `class="`+html.EscapeString(classes(it.ContentType))+`"`, "./"+linkTo(name)+query, name,
				formatSize(it.Bytes), html.EscapeString(formatDate(it.LastModified)))
		}
	}
	b.WriteString("  </table>\n" + foot)
	return b.String()
}

// row writes a table row. It escapes only text; the other arguments are HTML.
func row(b *strings.Builder, attributes, href, text, size, date string) {
	b.WriteString("   <tr " + attributes + ">\n    <td class=\"colname\"><a href=\"" + href + "\">" + html.EscapeString(text) +
		"</a></td>\n    <td class=\"colsize\">" + size + "</td>\n    <td class=\"coldate\">" + date + "</td>\n   </tr>\n")
}

// linkTo returns a relative link to name. Dots are encoded so that no path segment refers to a
// parent directory.
func linkTo(name string) string { return strings.ReplaceAll(swift.QuotePath(name), ".", "%2E") }

// classes returns the CSS classes of an object's row.
func classes(contentType string) string {
	out := "item"
	for half := range strings.SplitSeq(strings.ToLower(contentType), "/") {
		out += " type-" + half
	}
	return out
}

// formatSize formats a size as the listings of Python Swift do: with a binary prefix, rounding after each division.
func formatSize(n int64) string {
	value, suffix := float64(n), ""
	for _, s := range "KMGTPEZY" {
		if value < 1024 {
			break
		}
		value, suffix = math.RoundToEven(value/1024), string(s)+"i"
	}
	return strconv.FormatFloat(value, 'f', 0, 64) + suffix
}

// formatDate formats a listing timestamp without fractional seconds.
func formatDate(t string) string {
	t, _, _ = strings.Cut(t, ".")
	return strings.ReplaceAll(t, "T", " ")
}
