package s3api

import (
	"strings"

	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/chunks"
	"apus/impl/s3/cors"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/lock"
	"apus/impl/s3/notification"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
)

// This file lets a client find the errors in several settings before it stores the first.

// IsBucketName reports whether name is a valid bucket name under the strict rules, which an operator can relax.
func IsBucketName(name string) bool { return validBucket(name, true) }

// CheckSetting validates the document for a subresource of a bucket, such as "cors", without storing it. It returns only
// errors that every cluster would return, whatever its configuration.
func CheckSetting(bucket, subresource string, text []byte) (err error) {
	var parsed any
	switch subresource {
	case "policy":
		_, err = accesspolicy.Parse(text, bucket)
	case "tagging":
		_, err = tags.Parse(text, tags.MaxPerBucket)
	case "object-lock":
		_, err = lock.ParseRule(text)
	case "cors":
		parsed, err = cors.Parse(text)
	case "lifecycle":
		parsed, err = lifecycle.Parse(text)
	case "replication":
		parsed, err = parseReplication(text)
	case "notification":
		var rules []notification.Rule
		rules, err = parseRules(text)
		for i := 0; i < len(rules) && err == nil; i++ {
			rules[i].Target = strings.ToLower(notification.TargetNames(rules[i].ARN)[0])
			err = checkOverlap(&rules[i], rules[:i])
		}
		parsed = rules
	}
	if size := len(encodeSetting(parsed)); err == nil && size > chunks.MaxLength {
		return s3err.InvalidArgument.WithMessage("The rules take %d bytes to store, and the limit is %d. Use fewer or shorter ones.", size, chunks.MaxLength)
	}
	return err
}
