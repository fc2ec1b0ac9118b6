package daemon

import (
	"fmt"
	"slices"
)

// pipelineAdvice warns about filters that restrict accounts, but run only before the account of
// an S3 request is known.
func pipelineAdvice(file string, uses []string) (out []string) {
	if !slices.Contains(uses, "s3api") {
		return nil
	}
	last := 0
	for i, use := range uses {
		if use == "s3api" || use == "s3token" || use == "tempauth" {
			last = i
		}
	}
	for _, name := range [...]string{"ratelimit", "read_only"} {
		if slices.Contains(uses[:last], name) && !slices.Contains(uses[last:], name) {
			out = append(out, fmt.Sprintf("%s: %s does not apply to S3 requests; list it in the pipeline after s3api and the auth filter", file, name))
		}
	}
	return out
}
