//go:build !race

package s3api

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/accesspolicy"
)

// The budgets hold for the code that is shipped. With the race detector, the compiler removes fewer
// allocations, sync.Pool drops items at random, and parsing takes ten times as long.
const (
	// allocationBudget lets 20 concurrent requests stay under 100 MiB even if nothing is collected.
	allocationBudget = 5 << 20
	timeBudget       = 500 * time.Millisecond
)

// fill returns a text of at most size bytes that repeats unit between head and tail.
func fill(size int, head, unit, tail string) string {
	return head + strings.Repeat(unit, (size-len(head)-len(tail))/len(unit)) + tail
}

// hostileBodies returns invalid bodies of the largest size, by name.
func (op bodyOperation) hostileBodies() map[string]string {
	if op.root == "" {
		return map[string]string{
			"list": fill(op.size, "[", "0,", "0]"), "nesting": fill(op.size, "", "[", ""),
			"wildcards": fill(op.size, `{"Statement":{"Action":[`, `"*y",`, `"x"]}}`),
		}
	}
	within := func(head, unit, tail string) string {
		return fill(op.size, "<"+op.root+"><bad/>"+head, unit, tail+"</"+op.root+">")
	}
	item := func(inner string) string { return "<" + op.item + ">" + inner + "</" + op.item + ">" }
	bodies := map[string]string{
		"unknown elements": within("", "<a/>", ""), "empty items": within("", "<"+op.item+"/>", ""),
		"nested items": within("", item(strings.Repeat("<Tag a=''/>", 50)), ""), "nesting": within("", "<Rule>", ""),
		"attributes": within("<a", " a=''", "/>"), "namespaces": within("", "<Tag xmlns:a='b' xmlns:c='d'/>", ""),
		"comments": within("", "a<!---->", ""), "one text": within("<a>", "a", "</a>"), "references": within("<a>", "&amp;", "</a>"),
		"long texts": within("", item(strings.Repeat("a", 9000)), ""),
		"entities":   fill(op.size, "<!DOCTYPE a [", "<!ENTITY a ''>", "]><a/>"),
	}
	if op.root == "Delete" {
		bodies["one list of ETags"] = fill(op.size, "<Delete><Object><Key>o</Key><ETag>", "a-N,", "</ETag></Object></Delete>")
		bodies["lists of ETags"] = fill(op.size, "<Delete>", item("<Key>o</Key><ETag>"+strings.Repeat("a-N,", 7000)+"</ETag>"), "</Delete>")
	}
	return bodies
}

func TestHostileDocumentsAreCheap(t *testing.T) {
	filtertest.TrackBodies(t)
	w, id := signedWorld(t, "s3_acl = yes")
	for _, op := range bodyOperations(id) {
		if op.root == "" && op.size != accesspolicy.MaxSize { // data, which is not parsed
			continue
		}
		for name, body := range op.hostileBodies() {
			if got := w.measure("test:tester", "testing", op.method, op.path, body); got.status < 400 || got.status == 500 ||
				got.allocated > allocationBudget || got.took > timeBudget {
				t.Errorf("%s %s with %s: %v", op.method, op.path, name, got)
			}
		}
	}
}

// The credentials of a form are in its body, of which only the fields are read.
func TestRefusedFormsAreCheap(t *testing.T) {
	filtertest.TrackBodies(t)
	w, _ := signedWorld(t, "")
	const size = 4 << 20
	conditions := fill(14<<10, `{"expiration":"2100-01-01T00:00:00Z","conditions":[{"bucket":"bucket"}`, `,{"key":"k"}`, "]}")
	withFile := func(fields ...string) string {
		return strings.Replace(formBody(fields...), "data\r\n--x--", strings.Repeat("a", size)+"\r\n--x--", 1)
	}
	for name, body := range map[string]string{
		"no signature":      withFile("key", "k"),
		"a wrong signature": withFile("key", "k", "AWSAccessKeyId", "test:tester", "signature", "x", "policy", base64.StdEncoding.EncodeToString([]byte(conditions))),
		"empty fields":      fill(size, "", "--x\r\n\r\n\r\n", ""), "part headers": fill(size, "--x\r\n", "a: b\r\n", ""), "a preamble": fill(size, "", "\n", ""),
	} {
		got := w.measure("", "", "POST", "/bucket", body, "Content-Type", formType, "User-Agent", "wrong")
		if got.status/100 != 4 || got.bytesRead > 128<<10 || got.allocated > allocationBudget || got.took > timeBudget {
			t.Errorf("%s: %v", name, got)
		}
	}
}
