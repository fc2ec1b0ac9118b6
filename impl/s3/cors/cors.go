// Package cors implements the CORS configuration of S3 buckets, which determines the origins
// whose scripts a browser lets access a bucket.
package cors

import (
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
)

// Rules is the CORS configuration of a bucket. The first matching rule applies.
type Rules struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CORSConfiguration" json:"-"`
	List    []Rule   `xml:"CORSRule"`
}

// Rule allows certain requests from certain origins. An origin or header may contain one "*",
// which matches any text.
type Rule struct {
	ID      string   `xml:"ID,omitempty" json:",omitempty"`
	Headers []string `xml:"AllowedHeader" json:",omitempty"`
	Methods []string `xml:"AllowedMethod"`
	Origins []string `xml:"AllowedOrigin"`
	Expose  []string `xml:"ExposeHeader" json:",omitempty"`
	MaxAge  *int     `xml:"MaxAgeSeconds" json:",omitempty"`
}

const (
	maxRules = 100
	maxID    = 255
	// maxRequestHeaders bounds the headers of a preflight request, each of which is compared with every rule.
	maxRequestHeaders = 128
)

// methods are those that a rule can allow.
var methods = []string{"GET", "PUT", "POST", "DELETE", "HEAD"}

// Parse parses the document of PutBucketCors.
func Parse(text []byte) (*Rules, error) {
	doc, err := document.Parse(text, "CORSConfiguration")
	if err != nil {
		return nil, err
	}
	if n := len(doc.Children); n == 0 || n > maxRules {
		return nil, s3err.MalformedXML.New()
	}
	rules := &Rules{}
	for _, e := range doc.Children {
		r, err := parseRule(e)
		if err != nil {
			return nil, err
		}
		rules.List = append(rules.List, r)
	}
	return rules, nil
}

func parseRule(e *document.Element) (r Rule, err error) {
	words := func(name string) (out []string) {
		for _, c := range e.All(name) {
			out = append(out, strings.TrimSpace(c.Text))
		}
		return out
	}
	r = Rule{
		ID: e.TrimmedValue("ID"), Headers: words("AllowedHeader"), Methods: words("AllowedMethod"),
		Origins: words("AllowedOrigin"), Expose: words("ExposeHeader"),
	}
	if len(r.Methods) == 0 || len(r.Origins) == 0 || len(r.ID) > maxID {
		return r, s3err.MalformedXML.New()
	}
	if v, given := e.Value("MaxAgeSeconds"); given {
		n, err := strconv.Atoi(strings.TrimSpace(v))
		if err != nil || n < 0 {
			return r, s3err.MalformedXML.New()
		}
		r.MaxAge = &n
	}
	return r, r.check()
}

func (r *Rule) check() error {
	for _, m := range r.Methods {
		if !slices.Contains(methods, m) {
			return s3err.InvalidRequest.WithMessage("Found unsupported HTTP method in CORS config. Unsupported method is %s", m)
		}
	}
	for name, list := range map[string][]string{"AllowedOrigin": r.Origins, "AllowedHeader": r.Headers} {
		for _, v := range list {
			if strings.Count(v, "*") > 1 {
				return s3err.InvalidRequest.WithMessage("%s \"%s\" can not have more than one wildcard.", name, v)
			}
		}
	}
	for _, v := range r.Expose {
		if strings.Contains(v, "*") {
			return s3err.InvalidRequest.WithMessage("ExposeHeader \"%s\" contains wildcard. We currently do not support wildcard for ExposeHeader.", v)
		}
	}
	return nil
}

// Request describes a cross-origin request.
type Request struct {
	Origin, Method string
	Headers        []string // Access-Control-Request-Headers of a preflight
}

// Allow sets the CORS response headers of the first matching rule in h. It returns false if no
// rule matches.
func (r *Rules) Allow(h http.Header, a Request) bool {
	if len(a.Headers) > maxRequestHeaders {
		return false
	}
	for i := range r.List {
		if origin, ok := r.List[i].match(a); ok {
			r.List[i].setHeaders(h, a, origin)
			return true
		}
	}
	return false
}

// match reports whether the rule allows a, and returns the origin pattern that matched.
func (r *Rule) match(a Request) (origin string, ok bool) {
	if !slices.Contains(r.Methods, a.Method) {
		return "", false
	}
	for _, name := range a.Headers {
		if !slices.ContainsFunc(r.Headers, func(p string) bool { return matchWildcard(strings.ToLower(p), strings.ToLower(name)) }) {
			return "", false
		}
	}
	i := slices.IndexFunc(r.Origins, func(p string) bool { return matchWildcard(p, a.Origin) })
	if i < 0 {
		return "", false
	}
	return r.Origins[i], true
}

// matchWildcard compares text with a pattern that may contain one "*".
func matchWildcard(pattern, text string) bool {
	before, after, wild := strings.Cut(pattern, "*")
	if !wild {
		return pattern == text
	}
	return len(text) >= len(before)+len(after) && strings.HasPrefix(text, before) && strings.HasSuffix(text, after)
}

// setHeaders sets the CORS response headers for a request that the rule allows. origin is the rule's pattern that has
// matched. If it is "*", the response says "*". Otherwise it names the request's origin and allows credentials.
func (r *Rule) setHeaders(h http.Header, a Request, origin string) {
	set := func(name string, values []string) {
		if len(values) > 0 {
			h.Set("Access-Control-"+name, strings.Join(values, ", "))
		}
	}
	if origin != "*" {
		origin = a.Origin
		set("Allow-Credentials", []string{"true"})
	}
	set("Allow-Origin", []string{origin})
	set("Allow-Methods", r.Methods)
	set("Allow-Headers", a.Headers)
	set("Expose-Headers", r.Expose)
	if r.MaxAge != nil {
		set("Max-Age", []string{strconv.Itoa(*r.MaxAge)})
	}
	h.Set("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
}
