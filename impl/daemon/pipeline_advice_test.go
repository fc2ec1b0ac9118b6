package daemon

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/config"
)

func TestPipelineAdvice(t *testing.T) {
	for pipeline, want := range map[string]int{
		"ratelimit read_only tempauth":                 0,
		"s3api tempauth ratelimit iam":                 1,
		"s3api tempauth iam ratelimit":                 0,
		"s3api tempauth":                               0,
		"ratelimit s3api tempauth ratelimit read_only": 0,
		"s3api s3token read_only keystoneauth":         0,
		"ratelimit read_only s3api tempauth":           2,
		"ratelimit s3api tempauth read_only":           1,
		"s3api read_only tempauth":                     1,
	} {
		advice := pipelineAdvice("proxy-server.conf", strings.Fields(pipeline))
		assert.Len(t, advice, want, pipeline)
		for _, line := range advice {
			assert.True(t, config.IgnoredBySwift(line), line)
		}
	}
}
