package iam

import (
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"

	"apus/impl/client/info"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
)

// maxForecasts limits the actions that one GetPermissions asks about.
const maxForecasts = 32

var s3Resource = regexp.MustCompile(`^arn:aws:s3:::([\w.-]{3,255})(/|$)`)

// getPermissions serves GetPermissions, an extension with which the console offers only what will work. The parameter
// ActionNames lists actions, as in "s3:GetObject s3:PutObject". The result has those that the policies are certain to
// refuse the caller on Resource or, with Prefix=true, on all resources that begin with it. It also has the caller's
// locations; see [accesspolicy.Rights.Locations]. For a user of another auth filter, whose rights come from ACLs, both
// lists are empty.
func (c *call) getPermissions() (*result, error) {
	out, names, resource := &result{}, strings.Fields(c.params.Get("ActionNames")), c.params.Get("Resource")
	if len(names) > maxForecasts {
		return nil, iamapi.Errorf("ValidationError", "ActionNames can have %d actions.", maxForecasts)
	} else if c.caller.Rights == nil {
		return out, nil
	}
	p := c.caller.Principal
	r := accesspolicy.Request{ARN: resource, Prefix: c.params.Get("Prefix") == "true", Principal: p, Steps: new(atomic.Int64), Value: func(key string) ([]string, error) {
		if values, ok, err := accesspolicy.ClientValue(key, p, c.req, c.host.Clock.Now()); ok {
			return values, err
		}
		return nil, accesspolicy.ErrUnknown
	}}
	out.Locations = c.caller.Rights.Locations(r)
	var bucketPolicy *accesspolicy.Policy
	if m := s3Resource.FindStringSubmatch(resource); m != nil {
		have := info.Container(c.ctx, c.proxy, c.req, c.caller.Account, m[1])
		if have.Status >= http.StatusInternalServerError {
			return nil, iamapi.Errorf("ServiceUnavailable", "The settings of the bucket %s cannot be read.", m[1])
		}
		bucketPolicy = c.buckets.Of(m[1], have, c.req.Meta.Log).Policy
	}
	for _, name := range names {
		if r.Service, r.Action, _ = strings.Cut(name, ":"); !bucketPolicy.For(c.caller.Rights).Possible(r) {
			out.Refused = append(out.Refused, name)
		}
	}
	return out, nil
}
