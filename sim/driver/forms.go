package driver

import (
	"crypto/md5"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"apus/sim/reference"
)

// vary chooses among equivalent forms of a request. The choice depends only on the topic, the bucket and
// the operation, and is the first form unless Endpoint.Varied is set.
func vary[T any](c *call, topic string, forms ...T) T {
	if !c.Varied {
		return forms[0]
	}
	sum := md5.Sum(fmt.Append(nil, topic, c.Name, c.op.Key, c.op.Step, c.op.Size))
	return forms[int(sum[0])%len(forms)]
}

// Dates before and after all that a run has.
const (
	longAgo  = "Mon, 01 Jan 1990 00:00:00 GMT"
	farAhead = "Fri, 01 Jan 2100 00:00:00 GMT"
)

// varyConditions adds preconditions to a read that do not change its outcome.
func (c *call) varyConditions(r *request) {
	const other = `"0123456789abcdef0123456789abcdef"`
	match, noneMatch := r.header.Get("If-Match"), r.header.Get("If-None-Match")
	switch form := vary(c, "conditions", "none", "none", "list", "both", "date", "range"); {
	case form == "range" && c.op.Range == nil && c.op.Part == 0: // as from a client that resumes the download of an older object
		r.set("If-Range", other).set("Range", vary(c, "resumed", "bytes=1-", "bytes=1000000000-"))
	case form == "list" && match != "":
		r.set("If-Match", other+", "+match)
	case form == "list" && noneMatch != "":
		r.set("If-None-Match", noneMatch+", "+other)
	case form == "both" && noneMatch == "":
		r.set("If-None-Match", other)
	case form == "date" && match+noneMatch == "":
		r.set("If-Modified-Since", longAgo).set("If-Unmodified-Since", farAhead)
	case form == "date" && !c.op.Swift && match != "": // the ETag takes precedence
		r.set("If-Unmodified-Since", longAgo)
	case form == "date" && !c.op.Swift:
		r.set("If-Modified-Since", farAhead)
	}
}

// strayVersion is the ID of no version.
const strayVersion = "1000000000.00000"

// acceptsStrayVersion may first send the guest's request with a versionId that its operation does not have, and without
// a body. It reports whether that has succeeded, although it must be refused.
func (c *call) acceptsStrayVersion(r *request) bool {
	lacksVersions := c.op.Kind == reference.Put || c.op.Kind == reference.List || c.op.Kind == reference.CreateUpload
	if !lacksVersions || c.op.Swift || c.op.User != reference.Guest {
		return false
	}
	if r.query.Has("versionId") || !vary(c, "stray version", false, true) {
		return false
	}
	twin, stray := *c, newRequest(r.method, r.path)
	twin.Midway = nil
	maps.Copy(stray.query, r.query)
	return twin.send(stray.param("versionId", strayVersion)).OK()
}

// checkHeaders reports a successful read whose headers contradict each other or the request.
func (c *call) checkHeaders(resp *response) {
	h := resp.header
	if step := h.Get(c.metadataHeader()); c.Varied && step != "" && h.Get("Cache-Control") != cacheControl+step {
		resp.Fields[reference.Metadata] += " with Cache-Control: " + h.Get("Cache-Control")
	}
	if _, total, ok := strings.Cut(h.Get("Content-Range"), "/"); ok {
		resp.Fields[reference.Total] = total
	}
	if resp.Status != http.StatusPartialContent || c.op.Range == nil || c.op.SecondRange != nil || c.op.Part > 0 {
		return
	}
	var first, last int
	if _, err := fmt.Sscanf(h.Get("Content-Range"), "bytes %d-%d/", &first, &last); err != nil ||
		first != c.op.Range.First || fmt.Sprint(last-first+1) != resp.Fields[reference.Length] {
		resp.Fields[reference.Length] += " with Content-Range: " + h.Get("Content-Range")
	}
}

// cacheControl is followed by a step in the header of that name, which is stored and replaced with the user metadata.
const cacheControl = "max-age="

// condition is an operator of a policy, with one key and value.
type condition [3]string

// policyConditions returns pairs of which the first is true for all of the driver's requests, and the second false.
func policyConditions() [][2]condition {
	const date = "2100-01-01T00:00:00Z"
	return [][2]condition{
		{{"StringNotEquals", "aws:Referer", "absent"}, {"StringEquals", "aws:Referer", "absent"}},
		{{"StringEqualsIfExists", "aws:Referer", "absent"}, {"StringEqualsIfExists", "aws:UserAgent", "other"}},
		{{"StringNotEqualsIfExists", "aws:Referer", "absent"}, {"StringNotLikeIfExists", "aws:UserAgent", "Go-*"}},
		{{"ForAllValues:StringNotEquals", "aws:Referer", "absent"}, {"ForAnyValue:StringNotEquals", "aws:Referer", "absent"}},
		{{"ForAllValues:StringEquals", "aws:Referer", "absent"}, {"ForAnyValue:StringEquals", "aws:Referer", "absent"}},
		{{"StringLike", "aws:UserAgent", "Go-*/1.?"}, {"StringNotLike", "aws:UserAgent", "Go-*"}},
		{{"NotIpAddress", "aws:SourceIp", "192.0.2.0/24"}, {"IpAddress", "aws:SourceIp", "192.0.2.0/24"}},
		{{"DateLessThan", "aws:CurrentTime", date}, {"DateGreaterThan", "aws:CurrentTime", date}},
		{{"NumericGreaterThan", "aws:EpochTime", "9"}, {"NumericLessThanEquals", "aws:EpochTime", "9"}},
		{{"Bool", "aws:SecureTransport", "false"}, {"Bool", "aws:SecureTransport", "true"}},
		{{"Null", "aws:Referer", "true"}, {"Null", "aws:Referer", "false"}},
	}
}

func conditionBlock(conditions ...condition) map[string]map[string]string {
	block := map[string]map[string]string{}
	for _, c := range conditions {
		if block[c[0]] == nil {
			block[c[0]] = map[string]string{}
		}
		block[c[0]][c[1]] = c[2]
	}
	return block
}

// nonMatchingStatements returns statements that allow the guest everything, but never apply.
func (c *call) nonMatchingStatements() (statements []any) {
	allow := func(resource string, conditions ...condition) {
		s := map[string]any{"Effect": "Allow", "Principal": map[string]string{"AWS": users[reference.Guest].Name}, "Action": "s3:*", "Resource": "arn:aws:s3:::" + resource}
		if len(conditions) > 0 {
			s["Condition"] = conditionBlock(conditions...)
		}
		statements = append(statements, s)
	}
	for _, pair := range policyConditions() {
		allow(c.Name+"/*", condition{"ArnNotLike", "aws:PrincipalArn", "arn:aws:iam::other:*"}, pair[1])
	}
	for _, resource := range []string{c.Name, c.Name + "/*"} {
		allow(resource, condition{"StringEquals", "s3:VersionId", strayVersion})
	}
	guest, bucket := map[string]string{"AWS": users[reference.Guest].Name}, "arn:aws:s3:::"+c.Name
	statements = append(statements,
		map[string]any{"Effect": "Allow", "Principal": guest, "NotAction": []string{"s3:Put*", "s3:*"}, "Resource": []string{bucket, bucket + "/*"}},
		map[string]any{"Effect": "Allow", "Principal": guest, "Action": "s3:*", "NotResource": []string{bucket, bucket + "/*"}},
	)
	for _, near := range []string{"secre", "sec?ret", "d", "a?", "??/1", "*/c"} {
		allow(c.Name + "/" + near)
	}
	return statements
}

// nonMatchingID begins the IDs of nonMatchingRules.
const nonMatchingID = "idle"

// nonMatchingRules returns lifecycle rules that never apply.
func nonMatchingRules() string {
	soon, everything := nest("1", "Expiration", "Days"), nest("", "Filter")
	var rules strings.Builder
	for i, rule := range [][3]string{
		{"Disabled", everything, soon},
		{"Enabled", nest(element("Prefix", "a/b/"), "Filter"), soon},
		{"Enabled", nest(element("Key", "step")+element("Value", "none"), "Filter", "Tag"), soon},
		{"Enabled", nest(element("Prefix", "d")+element("ObjectSizeGreaterThan", "1000000000"), "Filter", "And"), soon},
		{"Enabled", everything, nest("2100-01-01T00:00:00Z", "Expiration", "Date")},
		{"Enabled", everything, nest("100", "Expiration", "Days") + nest("100", "AbortIncompleteMultipartUpload", "DaysAfterInitiation")},
		{"Enabled", everything, nest(element("NoncurrentDays", "1")+element("NewerNoncurrentVersions", "100"), "NoncurrentVersionExpiration")},
	} {
		rules.WriteString(nest(element("ID", fmt.Sprint(nonMatchingID, i))+rule[1]+element("Status", rule[0])+rule[2], "Rule"))
	}
	return rules.String()
}
