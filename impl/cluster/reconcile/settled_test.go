package reconcile

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/storage/health"
)

func TestSummaryDoesNotBlameOneOfSeveralDevices(t *testing.T) {
	problem := func(node, reason string) health.Problem {
		return health.Problem{Node: node, Device: "sdb", Reason: reason}
	}
	problems := []health.Problem{problem("a:6201", "replication failed"), problem("a:6201", "the device is full")}
	assert.Equal(t, "a:6201/sdb: replication failed", summarize(problems))

	problems = append(problems, problem("b:6201", "replication failed"))
	assert.Equal(t, `a:6201/sdb: replication failed; other devices have problems too, and "apus health" lists them`, summarize(problems))
}
