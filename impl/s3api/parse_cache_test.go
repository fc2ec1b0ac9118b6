package s3api

import (
	"fmt"
	"strings"
	"testing"
)

func TestLargeSettingsAreNotParsedForEachRequest(t *testing.T) {
	w := newWorld(t, "cors_preflight_allow_origin = *", "bucket")
	w.ok("PUT", "/bucket/o", "data")
	get := func() { w.ok("GET", "/bucket/o", "", "Origin", "http://x") }
	plain := testing.AllocsPerRun(5, get)
	var statements []string
	for i := range 120 {
		statements = append(statements, strings.Replace(rule("Deny", "GetObject"), "bucket/*", fmt.Sprintf("bucket/%d/*", i), 1))
	}
	w.putPolicy(statements...)
	const corsRule = "<CORSRule><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>http://y</AllowedOrigin></CORSRule>"
	w.ok("PUT", "/bucket?cors", "<CORSConfiguration>"+strings.Repeat(corsRule, 100)+"</CORSConfiguration>")
	if got := testing.AllocsPerRun(5, get); got > plain+100 {
		t.Errorf("a GET makes %.0f allocations, and %.0f without the settings", got, plain)
	}
}
