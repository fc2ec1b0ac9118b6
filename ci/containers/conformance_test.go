package containers

import (
	"context"
	"strings"
	"testing"
	"time"

	"apus/conformance/api"
	"apus/conformance/report"
	"apus/conformance/suite"
	"apus/conformance/target"
	"apus/impl/tools/layout"
)

// conformanceTimeout bounds all cases together.
const conformanceTimeout = 5 * time.Minute

// testConformance runs every conformance case against the containers.
func testConformance(t *testing.T, d *deployment) {
	ctx, cancel := context.WithTimeout(t.Context(), conformanceTimeout)
	defer cancel()
	to := &target.Target{
		AuthURL: "http://" + d.addrs[0] + "/auth/v1.0", Client: target.NewClient(), Dial: target.Dial, StorageDomain: layout.StorageDomain,
		Owner:    target.User{Name: "test:tester", Key: "testing"},
		Stranger: target.User{Name: "test2:tester2", Key: "testing2"},
		Guest:    target.User{Name: "test:tester3", Key: "testing3"},
		Admin:    target.User{Name: "admin:admin", Key: "admin"},
	}
	results, err := api.Run(ctx, to, suite.Options{Jobs: 8})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range results {
		if r.Verdict == suite.Failed { // on one line, which the summary of a CI run repeats
			t.Errorf("%s: %s", r.ID, strings.Join(strings.Fields(r.Message), " "))
		}
	}
	t.Log(report.Count(results))
}
