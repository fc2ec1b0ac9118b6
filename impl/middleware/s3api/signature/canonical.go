package signature

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"apus/impl/swift"
	"apus/impl/web"
)

// canonical returns the canonical request of version 4. names lists the signed headers in
// order, and isSpace selects what is collapsed in their values. It returns false if one is missing.
func (r *request) canonical(names []string, s *Signature, isSpace func(rune) bool) (string, bool) {
	var b strings.Builder
	b.Grow(512)
	write := func(texts ...string) {
		for _, text := range texts {
			b.WriteString(text)
		}
	}
	write(r.Method, "\n", swift.QuotePath(r.Path), "\n")
	r.writeQuery(&b, s.Presigned)
	b.WriteByte('\n')
	for _, name := range names {
		if _, ok := r.lookUp(name); !ok {
			return "", false
		}
		value := r.value(name)
		if strings.ContainsFunc(value, isSpace) {
			value = strings.Join(strings.FieldsFunc(value, isSpace), " ")
		}
		write(name, ":", value, "\n")
	}
	write("\n", strings.Join(names, ";"), "\n", cmp.Or(s.Content.Sum, Unsigned))
	return b.String(), true
}

func isBlank(c rune) bool { return c == ' ' }

// hasOtherSpace reports whether a header has white space other than U+0020. botocore and minio-go
// collapse it, and the SDK for Go does not.
func (r *request) hasOtherSpace(name string) bool {
	return strings.ContainsFunc(r.value(name), func(c rune) bool { return !isBlank(c) && unicode.IsSpace(c) })
}

// writeQuery writes all parameters except the signature, sorted by name and value.
func (r *request) writeQuery(b *strings.Builder, presigned bool) {
	params := web.ParseQuery(r.RawQuery)
	for i, p := range params {
		params[i] = web.Param{Name: swift.Quote(p.Name, ""), Value: swift.Quote(p.Value, "")}
	}
	slices.SortFunc(params, func(a, b web.Param) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Value, b.Value))
	})
	separator := ""
	for _, p := range params {
		if presigned && p.Name == "X-Amz-Signature" {
			continue
		}
		b.WriteString(separator + p.Name + "=" + p.Value)
		separator = "&"
	}
}
