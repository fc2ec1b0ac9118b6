package s3api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web/http1"
)

// apiOperation returns the declaration of the request's operation on r.
func (c *call) apiOperation(r resource) *apiOperation {
	candidates := apiOperations[route{r.name, c.client.Method}]
	i := slices.IndexFunc(candidates, func(op apiOperation) bool { return op.when == nil || op.when(c) })
	return &candidates[i]
}

// checkInputs refuses a request with a parameter or header that op would drop. subresource is the parameter that selects op.
func (c *call) checkInputs(op *apiOperation, subresource string) error {
	return cmp.Or(c.checkParams(op, subresource), c.checkHeaders(op))
}

// checkHeaders returns an error if op refuses any of the request's headers. Of several, it reports the one whose name
// sorts first, so that the error does not depend on the order of the map.
func (c *call) checkHeaders(op *apiOperation) (err error) {
	first := ""
	for name, values := range c.header {
		if !isInstruction(name) || err != nil && name > first {
			continue
		}
		if refusal := op.checkHeader(c.client.Method, name, strings.Join(values, ",")); refusal != nil {
			first, err = name, refusal
		}
	}
	return err
}

// isInstruction reports whether a header asks something of an S3 server. Any other may be meant for a proxy on the way.
func isInstruction(name string) bool {
	return strings.HasPrefix(name, "X-Amz-") || strings.HasPrefix(name, "If-") || name == "Range" || name == "Content-Range"
}

// checkHeader returns NotImplemented unless op accepts the header, and headerValues allows its value.
func (op *apiOperation) checkHeader(method, name, value string) error {
	if value == "" { // it asks for nothing
		return nil
	}
	if !op.acceptsHeader(method, name) {
		lower := strings.ToLower(name)
		message := cmp.Or(whyUnsupported(name), op.name+" does not support the header "+lower+". Send the request without it.")
		return s3err.NotImplemented.New("Header", lower).WithMessage("%s", message)
	}
	allowed := headerValues[name]
	if allowed == nil {
		return nil
	}
	for item := range strings.SplitSeq(value, ",") {
		item = strings.TrimSpace(item)
		if !slices.ContainsFunc(allowed, func(v string) bool { return strings.EqualFold(v, item) }) {
			lower := strings.ToLower(name)
			return s3err.NotImplemented.New("Header", lower).
				WithMessage("The value %.64q of the header %s is not supported. Use %s.", item, lower, strings.Join(allowed, " or "))
		}
	}
	return nil
}

func (op *apiOperation) acceptsHeader(method, name string) bool {
	if listsHeader(commonHeaders, name) || listsHeader(op.headers, name) {
		return true
	}
	switch method {
	case http.MethodGet, http.MethodHead:
		return listsHeader(readHeaders, name) || listsHeader(attributeHeaders, name)
	case http.MethodDelete:
		return listsHeader(attributeHeaders, name)
	}
	return false
}

// listsHeader reports whether a list has the name, or a prefix of it that ends in a dash.
func listsHeader(list []string, name string) bool {
	return slices.ContainsFunc(list, func(listed string) bool { return namesHeader(listed, name) })
}

func namesHeader(listed, name string) bool {
	return listed == name || strings.HasSuffix(listed, "-") && strings.HasPrefix(name, listed)
}

// hasHeader reports whether the client has sent a header with the name, or with the prefix if it ends in a dash.
func (c *call) hasHeader(listed string) bool {
	for name := range c.header {
		if namesHeader(listed, name) && c.header.Get(name) != "" {
			return true
		}
	}
	return false
}

// whyUnsupported returns the message for one of the unsupportedHeaders, or "".
func whyUnsupported(name string) string {
	for _, u := range unsupportedHeaders {
		if strings.HasPrefix(name, u.prefix) {
			return u.message
		}
	}
	return ""
}

// checkParams returns an error if op refuses any of the request's parameters. Of several, it reports the one whose name
// sorts first.
func (c *call) checkParams(op *apiOperation, subresource string) error {
	first := ""
	for name, values := range c.query {
		if name != subresource && !c.acceptsParam(op, name, values[0]) {
			first = min(name, cmp.Or(first, name))
		}
	}
	switch value := c.query.Get(first); {
	case first == "":
		return nil
	case value == "": // S3 selects operations by such parameters, and Amazon adds new ones every year
		return notImplemented(first)
	case isDeclaredParam(first):
		return s3err.Argument(first, swift.Quote(value, ""), "%s does not accept the parameter %s.", op.name, first)
	}
	return s3err.NotImplemented.WithMessage("%s does not support the parameter %s. Send the request without it.", op.name, swift.Quote(first, ""))
}

// acceptsParam reports whether op can run with a parameter. A read also runs with some that mean nothing to it, because
// clients add them to bypass caches.
func (c *call) acceptsParam(op *apiOperation, name, value string) bool {
	if name == "" || slices.Contains(op.params, name) {
		return true
	}
	switch lower := strings.ToLower(name); {
	case c.belongsToSignature(name, value):
		return true
	case strings.HasPrefix(lower, "x-amz-"):
		return false
	case strings.HasPrefix(lower, "x-"), strings.HasPrefix(lower, "amz-sdk-"): // reserved for the client's own use, as at Amazon
		return true
	case !isRead(c.client.Method):
		return false
	case op.isLink:
		return true
	case slices.ContainsFunc(subresources, func(r resource) bool { return r.param == name }):
		return false
	case isDeclaredParam(name):
		return value == ""
	case value != "", !unicode.IsLetter(rune(name[0])):
		return true
	}
	// An unknown word without a value, such as "?foo", may select an operation that apus does not know. It is accepted
	// only if another parameter shows that the client means op.
	return slices.ContainsFunc(op.params, c.query.Has)
}

// belongsToSignature reports whether a parameter is a part of a presigned URL's signature, or stands for a header of the
// request (see restoreHoistedHeaders).
func (c *call) belongsToSignature(name, value string) bool {
	switch {
	case onlyInURL(strings.ToLower(name), value):
		return true
	case !c.sig.Presigned:
		return false
	case name == "AWSAccessKeyId", name == "Expires", name == "Signature":
		return true
	}
	return c.header[http1.CanonicalName(name)] != nil
}

// isDeclaredParam reports whether any operation has the parameter.
func isDeclaredParam(name string) bool {
	for _, candidates := range apiOperations {
		if slices.ContainsFunc(candidates, func(op apiOperation) bool { return slices.Contains(op.params, name) }) {
			return true
		}
	}
	return false
}
