package scope

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// checkS3 has the rules for the S3 API, and for IAM, STS and Swift at the same endpoint.
func (s *Scope) checkS3(r *request) error {
	isSigned := r.header.Get("Authorization") != "" || strings.Contains(r.query, "Signature=")
	if path := segments(r.path); len(path) > 2 && path[0] == "v1" && !isSigned {
		return swiftRules{s, path[:2]}.check(r)
	}
	if r.virtualHost != "" && !s.owns(r.virtualHost) {
		return foreign("host", r.virtualHost)
	}
	bucket := firstSegment(r.path)
	_, isClaimed := s.claimed.Load(bucket)
	switch {
	case s.owns(bucket), isClaimed:
		return nil
	case bucket != "":
		return foreign("bucket", bucket)
	case r.method == http.MethodPost:
		return s.checkAction(r)
	}
	return nil
}

// checkAction requires that an action of IAM or STS only reads, or else names identities, and only those of the run.
func (s *Scope) checkAction(r *request) error {
	body, err := r.body()
	if err != nil {
		return err
	}
	form, err := url.ParseQuery(r.query + "&" + string(body))
	if err != nil {
		return errors.New("a form that cannot be parsed")
	}
	action := form.Get("Action")
	if strings.HasPrefix(action, "Get") || strings.HasPrefix(action, "List") {
		return nil
	}
	parameters := []string{"UserName", "GroupName", "RoleName", "RoleArn", "PolicyArn"}
	if action == "CreatePolicy" { // elsewhere, PolicyName is that of an inline policy
		parameters = []string{"PolicyName"}
	}
	named := false
	for _, parameter := range parameters {
		for _, name := range form[parameter] {
			if !s.owns(name) {
				return foreign(parameter, name)
			}
			named = true
		}
	}
	if !named {
		return foreign("caller or the account, by the action", action)
	}
	return nil
}
