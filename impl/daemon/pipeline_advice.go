package daemon

import (
	"fmt"
	"slices"
	"strings"

	"apus/impl/config"
)

// pipelineAdvice warns about filters that restrict accounts, but run only before the account of
// an S3 request is known.
func pipelineAdvice(file string, uses []string) (out []string) {
	if !slices.Contains(uses, "s3api") {
		return nil
	}
	last := 0
	for i, use := range uses {
		if use == "s3api" || use == "s3token" || use == "tempauth" || use == "iam" {
			last = i
		}
	}
	for _, name := range [...]string{"ratelimit", "read_only"} {
		if slices.Contains(uses[:last], name) && !slices.Contains(uses[last:], name) {
			out = append(out, fmt.Sprintf("%s: %s %s", file, name, config.MissesS3Warning))
		}
	}
	return out
}

// anonymousAccountAdvice warns about an anonymous_account in which no auth filter of the pipeline would allow anything.
func anonymousAccountAdvice(file string, filters []config.Part) []string {
	s3 := indexOf(filters, "s3api")
	if s3 < 0 {
		return nil
	}
	var prefixes []string
	for _, f := range filters {
		if f.Use == "tempauth" || f.Use == "keystoneauth" || f.Use == "iam" {
			prefixes = append(prefixes, f.Options.ResellerPrefixes()...)
		}
	}
	account := filters[s3].Options.String("anonymous_account", "")
	if account == "" || len(prefixes) == 0 {
		return nil
	}
	setting := fmt.Sprintf("%s: [filter:%s] anonymous_account = %s", file, filters[s3].Name, account)
	if strings.Contains(account, "/") {
		return []string{fmt.Sprintf("%s has no effect; write only the name of an account, such as %stest", setting, prefixes[0])}
	}
	if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(account, prefix) }) {
		return nil
	}
	return []string{fmt.Sprintf("%s has no effect, because an account begins with a reseller prefix; write %s",
		setting, prefixes[0]+account)}
}
