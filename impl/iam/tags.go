package iam

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
)

// This file has the tags of records and sessions. Their keys are case-insensitive, as the condition keys that name them are.

const maxTags = 50

var (
	validTagKey   = regexp.MustCompile(`^[\pL\pZ\pN_.:/=+@-]{1,128}$`)
	validTagValue = regexp.MustCompile(`^[\pL\pZ\pN_.:/=+@-]{0,256}$`)
)

// tagNouns holds the kinds that can have tags, as the names of actions spell them.
var tagNouns = map[directory.Kind]string{directory.User: "User", directory.Role: "Role", directory.Policy: "Policy", directory.Provider: "OpenIDConnectProvider"}

// readTags reads the parameter Tags or TagKeys into c.tags and c.tagKeys, if the action's traits t say that it takes
// one. For other actions it ignores them, so that a client cannot satisfy a policy's condition by adding tags that have
// no effect.
func (c *call) readTags(t traits) error {
	var tags []iamapi.Tag
	for i := 1; t.has(takesTags|takesKeys) && i <= maxTags+1; i++ {
		key, value := fmt.Sprintf("Tags.member.%d.Key", i), fmt.Sprintf("Tags.member.%d.Value", i)
		if t.has(takesKeys) {
			key = fmt.Sprint("TagKeys.member.", i)
		}
		if !c.params.Has(key) {
			break
		}
		tags = append(tags, iamapi.Tag{Key: c.params.Get(key), Value: c.params.Get(value)})
	}
	if c.setTags(tags); t.has(takesKeys) {
		c.tags = nil
	}
	return checkTags(tags)
}

func (c *call) setTags(tags []iamapi.Tag) {
	c.tags, c.tagKeys = tags, nil
	for _, t := range tags {
		c.tagKeys = append(c.tagKeys, t.Key)
	}
}

func checkTags(tags []iamapi.Tag) error {
	if len(tags) > maxTags {
		return iamapi.Errorf("LimitExceeded", "A user, role, policy or session can have %d tags.", maxTags)
	}
	for i, t := range tags {
		switch {
		case !validTagKey.MatchString(t.Key), strings.HasPrefix(strings.ToLower(t.Key), "aws:"):
			return invalid("The key of a tag", t.Key, "1 to 128 letters, digits, spaces and _.:/=+@-, and not begin with aws:")
		case !validTagValue.MatchString(t.Value):
			return invalid("The value of a tag", t.Value, "at most 256 letters, digits, spaces and _.:/=+@-")
		case len(withoutTag(tags[:i], t.Key)) < i:
			return iamapi.Errorf("InvalidInput", "The tag %q occurs twice; keys are case-insensitive.", t.Key)
		}
	}
	return nil
}

func withoutTag(tags []iamapi.Tag, key string) []iamapi.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t iamapi.Tag) bool { return accesspolicy.SameTagKey(t.Key, key) })
}

// withTags returns tags with some added or replaced.
func withTags(tags, more []iamapi.Tag) []iamapi.Tag {
	for _, t := range more {
		tags = append(withoutTag(tags, t.Key), t)
	}
	return tags
}

// tagValue returns the values of a condition key about tags. aws:TagKeys and aws:RequestTag/KEY describe the request,
// and keys such as aws:ResourceTag/KEY describe the record on, which may be nil. Any other key has no values.
func (c *call) tagValue(key string, on *directory.Record) []string {
	switch prefix, name, _ := strings.Cut(key, "/"); {
	case key == accesspolicy.TagKeys:
		return c.tagKeys
	case prefix+"/" == accesspolicy.RequestedTag:
		return accesspolicy.TagValue(c.tags, name)
	case accesspolicy.IsResourceTag(key) && on != nil:
		return accesspolicy.TagValue(on.Tags, name)
	}
	return nil
}

// changeTags serves TagUser and UntagUser, and their counterparts for roles, policies and providers.
func (c *call) changeTags() (*result, error) {
	return c.update(func(r *directory.Record) error {
		if strings.HasPrefix(c.action, "Tag") {
			r.Tags = withTags(r.Tags, c.tags)
			return checkTags(r.Tags)
		}
		for _, key := range c.tagKeys {
			r.Tags = withoutTag(r.Tags, key)
		}
		return nil
	})
}

func (c *call) listTags() (*result, error) {
	tags, out, err := pageOf(c, c.target.Tags, func(t iamapi.Tag) string { return url.PathEscape(t.Key) })
	out.Tags = iamapi.ListOf(tags)
	return out, err
}

// tagsClaim is the claim that Amazon has defined for session tags. A provider that cannot nest claims has one for each tag.
const tagsClaim, flatTagClaim = "https://aws.amazon.com/tags", tagsClaim + "/principal_tags/"

// webTags returns the session tags in the claims of an ID token.
func webTags(claims func(any) error) (tags []iamapi.Tag, err error) {
	var all map[string]json.RawMessage
	var nested struct {
		Principal map[string][]string `json:"principal_tags"`
	}
	if claims(&all) != nil || all[tagsClaim] != nil && json.Unmarshal(all[tagsClaim], &nested) != nil {
		return nil, invalidToken("In the token's claim %s, principal_tags must map each key to a list of one value.", tagsClaim)
	}
	for key, values := range nested.Principal {
		if len(values) != 1 {
			return nil, invalidToken("The token's session tag %.64q must have one value.", key)
		}
		tags = append(tags, iamapi.Tag{Key: key, Value: values[0]})
	}
	for claim, text := range all {
		if key, ok := strings.CutPrefix(claim, flatTagClaim); ok {
			tag := iamapi.Tag{Key: key}
			if json.Unmarshal(text, &tag.Value) != nil {
				return nil, invalidToken("The token's session tag %.64q must be a string.", key)
			}
			tags = append(tags, tag)
		}
	}
	slices.SortFunc(tags, func(a, b iamapi.Tag) int { return strings.Compare(a.Key, b.Key) })
	return tags, checkTags(tags)
}
