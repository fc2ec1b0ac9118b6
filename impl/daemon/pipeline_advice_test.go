package daemon

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPipelineAdvice(t *testing.T) {
	for pipeline, want := range map[string]int{
		"ratelimit read_only tempauth":                 0,
		"s3api tempauth":                               0,
		"ratelimit s3api tempauth ratelimit read_only": 0,
		"s3api s3token read_only keystoneauth":         0,
		"ratelimit read_only s3api tempauth":           2,
		"ratelimit s3api tempauth read_only":           1,
		"s3api read_only tempauth":                     1,
	} {
		assert.Len(t, pipelineAdvice("proxy-server.conf", strings.Fields(pipeline)), want, pipeline)
	}
}
