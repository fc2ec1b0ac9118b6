package signature

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"apus/impl/swift"
	"apus/impl/web"
)

// values returns the values of the signed headers, or false if one is missing.
func (r *request) values(names []string) ([]string, bool) {
	all := make([]string, len(names))
	for i, name := range names {
		values, ok := r.lookUp(name)
		if !ok {
			return nil, false
		}
		all[i] = strings.Join(values, ",")
	}
	return all, true
}

// canonical returns the canonical request of version 4. names lists the signed headers in order, and values has their
// values. Clients differ in two details, which are therefore parameters: isSpace selects the characters of which a run
// in a header's value becomes one space, and order sorts the query parameters.
func (r *request) canonical(names, values []string, s *Signature, isSpace func(rune) bool, order func(a, b web.Param) int) string {
	var b strings.Builder
	b.Grow(512)
	write := func(texts ...string) {
		for _, text := range texts {
			b.WriteString(text)
		}
	}
	write(r.Method, "\n", swift.QuotePath(r.Path), "\n")
	r.writeQuery(&b, s.Presigned, order)
	b.WriteByte('\n')
	for i, name := range names {
		value := values[i]
		if strings.ContainsFunc(value, isSpace) {
			value = strings.Join(strings.FieldsFunc(value, isSpace), " ")
		}
		write(name, ":", value, "\n")
	}
	write("\n", strings.Join(names, ";"), "\n", cmp.Or(s.Content.Sum, Unsigned))
	return b.String()
}

func isBlank(c rune) bool { return c == ' ' }

// hasOtherSpace reports whether a value has white space other than U+0020. botocore and minio-go
// collapse it, and the SDK for Go does not.
func hasOtherSpace(value string) bool {
	return strings.ContainsFunc(value, func(c rune) bool { return !isBlank(c) && unicode.IsSpace(c) })
}

func byName(a, b web.Param) int { return strings.Compare(a.Name, b.Name) }

func byNameAndValue(a, b web.Param) int {
	return cmp.Or(byName(a, b), strings.Compare(a.Value, b.Value))
}

// writeQuery writes the canonical query string: the parameters, percent-encoded and sorted by order. For a presigned
// URL it leaves out X-Amz-Signature.
func (r *request) writeQuery(b *strings.Builder, presigned bool, order func(a, b web.Param) int) {
	params := web.ParseQuery(r.RawQuery)
	for i, p := range params {
		params[i] = web.Param{Name: swift.Quote(p.Name, ""), Value: swift.Quote(p.Value, "")}
	}
	slices.SortStableFunc(params, order)
	separator := ""
	for _, p := range params {
		if presigned && p.Name == "X-Amz-Signature" {
			continue
		}
		b.WriteString(separator + p.Name + "=" + p.Value)
		separator = "&"
	}
}
