package s3api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"apus/impl/s3/chunks"
	"apus/impl/s3/cors"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// For S3 clients, a bucket's CORS rules replace those of Swift's containers. They determine
// whether a script may read a response. A browser's preflight request is unsigned, so its
// account is unknown unless it is for a presigned URL. Rules are therefore accepted only for
// origins that the operator allows to preflight any bucket.
const (
	corsSysmeta = "X-Container-Sysmeta-S3api-Cors"
	corsKey     = "s3api-cors"

	maxCORS = 64 << 10
)

// corsHandler serves the bucket CORS operations, and applies the rules to preflight requests and
// responses.
type corsHandler struct {
	call   *call
	config *bucketConfig
}

func (h *corsHandler) getBucketCORS() (*web.Response, error) {
	text, err := h.config.readSetting(corsSysmeta)
	if err != nil {
		return nil, err
	}
	if text == "" {
		return nil, s3err.NoSuchCORSConfiguration.New("BucketName", h.call.bucket)
	}
	rules := &cors.Rules{}
	if err := decodeSetting(text, rules); err != nil {
		return nil, err
	}
	return xmlResponse(rules)
}

func (h *corsHandler) putBucketCORS() (*web.Response, error) {
	c := h.call
	text, err := c.readDocument(maxCORS)
	if err != nil {
		return nil, err
	}
	rules, err := cors.Parse(text)
	if err != nil {
		return nil, err
	}
	for _, r := range rules.List {
		for _, origin := range r.Origins {
			if !c.allowsPreflight(origin) && !c.defaultOrigins.Includes(origin) {
				return nil, s3err.NotImplemented.WithMessage("Preflight requests from the origin %s would be rejected for signed requests, "+
					"because the option cors_preflight_allow_origin of this service does not include it.", origin)
			}
		}
	}
	return h.config.writeSetting(corsSysmeta, encodeSetting(rules), http.StatusOK)
}

func (h *corsHandler) deleteBucketCORS() (*web.Response, error) {
	return h.config.writeSetting(corsSysmeta, "", http.StatusNoContent)
}

// encodeSetting encodes a setting as percent-encoded JSON, which is safe in headers, even when split into chunks.
func encodeSetting(v any) string {
	text, _ := json.Marshal(v) // plain data
	return swift.Quote(string(text), `{}[]":,*/+=@()'`)
}

func decodeSetting(text string, v any) error { return json.Unmarshal([]byte(swift.Unquote(text)), v) }

// cachedRules returns the cached CORS rules of the request's bucket. It returns nil if the bucket
// has none or does not exist, or if its account is unknown.
func (h *corsHandler) cachedRules() (*cors.Rules, error) {
	c := h.call
	if c.bucket == "" || c.unsignedAccount == "" && (c.client.Proof == nil || c.client.Proof.Account == "") {
		return nil, nil
	}
	have, err := c.container(c.bucket)
	if hasErrorCode(err, s3err.NoSuchBucket) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeSettingCached(&c.parsed.cors, chunks.JoinSysmeta(have.Sysmeta, corsKey)), nil
}

// rulesFor returns the bucket's CORS rules or, if it has none, the cluster's default rules for a response to origin. It
// returns nil if neither apply.
func (h *corsHandler) rulesFor(origin string, response http.Header) (*cors.Rules, error) {
	rules, err := h.cachedRules()
	if rules != nil || err != nil { // unreadable rules may be stricter than the default
		return rules, err
	}
	return h.call.defaultOrigins.Rules(origin, response), nil
}

// addCORSHeaders replaces the response's CORS headers according to the rules.
func (h *corsHandler) addCORSHeaders(resp *web.Response) {
	origin := h.call.client.Header.Get("Origin")
	if origin == "" {
		return
	}
	rules, err := h.rulesFor(origin, resp.Header)
	if err != nil || rules == nil {
		return
	}
	for name := range resp.Header {
		if strings.HasPrefix(name, "Access-Control-") {
			delete(resp.Header, name)
		}
	}
	method := cmp.Or(h.call.client.Header.Get("Access-Control-Request-Method"), h.call.client.Method) // as at Amazon
	rules.Allow(resp.Header, cors.Request{Origin: origin, Method: method})
}
