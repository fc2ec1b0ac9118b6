package s3api

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPolicyRequiresEffectiveWriteCondition(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(rule("Allow", "PutObject", condition(`"Null":{"s3:if-none-match":"false"}`)),
		rule("Allow", "DeleteObject*", condition(`"Null":{"s3:if-match":"false"}`)))
	w.wantStatus(403, "guest", "PUT", "/bucket/o", "new", "If-None-Match", `"0"`)
	w.wantStatus(403, "guest", "PUT", "/bucket/o", "new", "If-None-Match", "")
	w.wantStatus(200, "guest", "PUT", "/bucket/new", "new", "If-None-Match", "*")
	w.wantStatus(403, "guest", "DELETE", "/bucket/o", "", "If-Match", "")
	w.wantStatus(501, "guest", "DELETE", "/bucket/o?tagging", "", "If-Match", `"0"`)
	w.as("guest", "POST", "/bucket?delete", "<Delete><Object><Key>o</Key></Object></Delete>", "If-Match", `"0"`)
	etag := w.ok("HEAD", "/bucket/o", "").Header.Get("Etag")
	w.wantStatus(204, "guest", "DELETE", "/bucket/o", "", "If-Match", etag)
}

func TestEmptyHeaderIsAbsentForPolicy(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?policy", `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject",
		"Resource": "arn:aws:s3:::bucket/*", "Condition": {"Null": {"s3:x-amz-server-side-encryption": "true"}}}]}`)
	w.fails("AccessDenied", "PUT", "/bucket/o", "plaintext", "X-Amz-Server-Side-Encryption", "")
}

func TestNestedValuesAreRefused(t *testing.T) {
	w := newSwiftACLWorld(t)
	require.Equal(t, 400, w.s3("POST", "/bucket?delete", "<Delete><Object><Key>o</Key><ETag><Value>0</Value></ETag></Object></Delete>").Status)
	w.ok("HEAD", "/bucket/o", "")
	const block = "<PublicAccessBlockConfiguration><BlockPublicPolicy><Value>true</Value></BlockPublicPolicy></PublicAccessBlockConfiguration>"
	require.Equal(t, 400, w.s3("PUT", "/bucket?publicAccessBlock", block).Status)
}
