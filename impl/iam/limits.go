package iam

import (
	"apus/impl/s3/iamapi"
)

// This file lets a client find the errors in several changes before it makes the first.

// MaxDescription limits the bytes of a description.
const MaxDescription = 1000

// IsName reports whether name is valid as the name of a user, group, role or policy.
func IsName(name string) bool { return validName.MatchString(name) }

// IsPath reports whether path is valid as the IAM path of a user, group, role or policy, as "/" and "/staff/" are.
func IsPath(path string) bool { return validPath.MatchString(path) }

// CheckTags returns the error with which IAM refuses tags, or nil.
func CheckTags(tags []iamapi.Tag) error { return checkTags(tags) }

// CheckProvider returns the error with which IAM refuses an OIDC provider, or nil. It omits the checks that depend on a
// cluster's configuration, such as oidc_issuers.
func CheckProvider(issuer string, clientIDs []string) error {
	if !validIssuer(issuer) {
		return invalid("The name of a provider", issuer, "its URL, such as https://login.example.com")
	}
	return checkMembers("The list of client IDs", clientIDs)
}
