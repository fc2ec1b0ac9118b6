package daemon

import (
	"fmt"
	"slices"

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
