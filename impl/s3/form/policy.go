package form

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/s3/s3err"
)

// Policy restricts the contents of a form.
type Policy struct {
	expires    time.Time
	conditions []condition
	// MinSize and MaxSize bound the size of the file; MaxSize is -1 if unlimited.
	MinSize, MaxSize int64
}

type condition struct {
	field, value string
	prefix       bool // the field begins with the value
}

// String returns the condition as a policy lists it.
func (c condition) String() string {
	operator := "eq"
	if c.prefix {
		operator = "starts-with"
	}
	return fmt.Sprintf("[%q, %q, %q]", operator, "$"+c.field, c.value)
}

// matches reports whether the value of a field meets the condition. For starts-with on Content-Type, each
// comma-separated item must have the prefix. Browsers use the last valid item, so "image/png,text/html" must not pass
// for an image.
func (c condition) matches(value string) bool {
	if !c.prefix {
		return value == c.value
	}
	if c.field != "content-type" {
		return strings.HasPrefix(value, c.value)
	}
	return !slices.ContainsFunc(strings.Split(value, ","), func(item string) bool {
		return !strings.HasPrefix(strings.TrimSpace(item), c.value)
	})
}

// ParsePolicy parses the base64-encoded policy field of a form.
func ParsePolicy(text string) (*Policy, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	var doc map[string]json.RawMessage // unlike a struct, a map matches names case-sensitively
	if err != nil || json.Unmarshal(raw, &doc) != nil {
		return nil, invalid("it is not a base64-encoded JSON document")
	}
	p := &Policy{MaxSize: -1}
	var expiration string
	if json.Unmarshal(doc["expiration"], &expiration) != nil {
		return nil, invalid("it has no expiration")
	}
	if p.expires, err = time.Parse(time.RFC3339, expiration); err != nil {
		return nil, invalid("its expiration %q is not a date such as 2030-01-02T03:04:05Z", expiration)
	}
	var conditions []json.RawMessage
	if json.Unmarshal(doc["conditions"], &conditions) != nil || doc["conditions"] == nil {
		return nil, invalid("it has no list of conditions")
	}
	for _, c := range conditions {
		if err := p.add(c); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func invalid(format string, args ...any) error {
	return s3err.InvalidPolicyDocument.WithMessage("Invalid Policy: %s.", fmt.Sprintf(format, args...))
}

// add parses one condition and adds it to the policy. It is {"field": "value"}, ["eq", "$field", "value"],
// ["starts-with", "$field", "value"] or ["content-length-range", min, max]. Of several size ranges, all must hold.
func (p *Policy) add(text json.RawMessage) error {
	var pairs map[string]string
	if json.Unmarshal(text, &pairs) == nil && len(pairs) > 0 {
		for field, value := range pairs {
			p.conditions = append(p.conditions, condition{field: strings.ToLower(field), value: value})
		}
		return nil
	}
	var list []any
	if json.Unmarshal(text, &list) != nil || len(list) != 3 {
		return invalid("%s is not a valid condition", text)
	}
	operator, _ := list[0].(string)
	switch operator = strings.ToLower(operator); operator {
	case "content-length-range":
		least, ok := parseSize(list[1])
		most, ok2 := parseSize(list[2])
		if !ok || !ok2 || least < 0 || most < least {
			return invalid("%s is not a valid size range", text)
		}
		const huge = 1 << 62 // keeps the conversion from overflowing
		p.MinSize = max(p.MinSize, int64(min(least, huge)))
		if n := int64(min(most, huge)); p.MaxSize < 0 || n < p.MaxSize {
			p.MaxSize = n
		}
		return nil
	case "eq", "starts-with":
		field, ok := list[1].(string)
		value, ok2 := list[2].(string)
		if ok && ok2 && strings.HasPrefix(field, "$") {
			p.conditions = append(p.conditions, condition{strings.ToLower(field[1:]), value, operator == "starts-with"})
			return nil
		}
	}
	return invalid("%s is not a valid condition", text)
}

// parseSize parses a bound of content-length-range: a JSON number, or an integer in a string.
func parseSize(v any) (float64, bool) {
	if text, ok := v.(string); ok {
		n, err := strconv.ParseInt(text, 10, 64)
		return float64(n), err == nil
	}
	n, ok := v.(float64)
	return n, ok
}

// exempt reports whether a field needs no condition in the policy.
func exempt(field string) bool {
	switch field {
	case "awsaccesskeyid", "signature", "policy", "x-amz-signature", "file":
		return true
	}
	return strings.HasPrefix(field, "x-ignore-")
}

// Check returns an error unless the policy allows a form with these fields for bucket. The policy must not have
// expired, all its conditions must hold, and it must have a condition on the bucket and on each field that is not
// exempt.
func (p *Policy) Check(fields map[string]string, bucket string, now time.Time) error {
	refuse := func(format string, args ...any) error {
		return s3err.AccessDenied.WithMessage("Invalid according to Policy: %s", fmt.Sprintf(format, args...))
	}
	if !now.Before(p.expires) {
		return refuse("Policy expired.")
	}
	covered := map[string]bool{}
	if !slices.ContainsFunc(p.conditions, func(c condition) bool { return c.field == "bucket" }) {
		return refuse("it has no condition on the bucket") // it would apply to every bucket
	}
	for _, c := range p.conditions {
		covered[c.field] = true
		value := fields[c.field]
		if c.field == "bucket" {
			value = bucket
		}
		if !c.matches(value) {
			return refuse("Policy Condition failed: %s", c)
		}
	}
	for field := range fields {
		if !covered[field] && !exempt(field) {
			return refuse("Extra input fields: %s", field)
		}
	}
	return nil
}

// File wraps the file of a form to enforce the policy's size range. A file of the wrong size
// ends in an error, so it never looks complete.
func (p *Policy) File(data io.Reader) io.Reader { return &sizeChecker{data: data, policy: p} }

type sizeChecker struct {
	data   io.Reader
	policy *Policy
	got    int64
	err    error
}

func (s *sizeChecker) Read(b []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.data.Read(b)
	s.got += int64(n)
	switch {
	case s.policy.MaxSize >= 0 && s.got > s.policy.MaxSize:
		s.err = s3err.TooLarge(s.got, s.policy.MaxSize)
	case err == io.EOF && s.got < s.policy.MinSize:
		s.err = s3err.TooSmall(s.got, s.policy.MinSize)
	}
	if s.err != nil {
		return 0, s.err
	}
	return n, err
}
