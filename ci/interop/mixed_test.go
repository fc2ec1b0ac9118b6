package interop

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/ci/interop/peer"
	"apus/conformance/api"
	"apus/conformance/report"
	"apus/conformance/suite"
	"apus/conformance/target"
	"apus/impl/tools/layout"
)

// TestMixedClusters runs the conformance cases through each proxy of clusters that mix servers
// of both implementations. The pure Python Swift cluster is the control: a case that fails
// there is wrong, or must declare the Swift version that it requires. The cluster with storage
// nodes of both implementations runs every case; the others run one case per feature, resource and
// verb. With -short, only that cluster runs, and only this sample.
func TestMixedClusters(t *testing.T) {
	ours, theirs := peer.Apus, peer.PythonSwift
	all := ""
	if testing.Short() {
		all = sampleCases()
	}
	for _, c := range []struct {
		name             string
		storage, proxies []peer.Implementation
		match            string
	}{
		{"control", []peer.Implementation{theirs, theirs, theirs, theirs}, []peer.Implementation{theirs}, sampleCases()},
		{"swift proxy, apus storage", []peer.Implementation{ours, ours, ours, ours}, []peer.Implementation{theirs}, sampleCases()},
		{"apus proxy, swift storage", []peer.Implementation{theirs, theirs, theirs, theirs}, []peer.Implementation{ours}, sampleCases()},
		{"mixed storage, both proxies", []peer.Implementation{ours, theirs, ours, theirs}, []peer.Implementation{ours, theirs}, all},
	} {
		t.Run(c.name, func(t *testing.T) {
			if len(c.proxies) == 1 {
				skipIfShort(t)
			}
			testMixedCluster(t, c.storage, c.proxies, c.match)
		})
	}
}

// sampleCases returns globs that select the first case of each feature, resource and verb.
func sampleCases() string {
	type kind struct{ feature, resource, verb string }
	seen := map[kind]bool{}
	var ids []string
	for _, c := range api.Cases() {
		if k := (kind{c.Feature, c.Resource, c.Verb}); !seen[k] {
			seen[k] = true
			ids = append(ids, c.ID)
		}
	}
	return strings.Join(ids, ",")
}

func testMixedCluster(t *testing.T, storage, proxies []peer.Implementation, match string) {
	b, dir := requireInterop(t)
	c, err := peer.Up(t.Context(), b, peer.Plan{Dir: dir, Storage: storage, Proxies: proxies, Replicas: 3, Tune: peer.WaitForAllReplicas})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Down()
		if t.Failed() {
			t.Log(c.Logs())
		}
	})
	// This case creates both accounts. Python Swift's proxy can cache a 404 if concurrent requests autocreate one.
	runConformance(t, proxies[0], c.Auth[0], "copy-account-from")
	var wait sync.WaitGroup // each proxy is a single-core process
	for i, auth := range c.Auth {
		wait.Go(func() { runConformance(t, proxies[i], auth, match) })
	}
	wait.Wait()
}

const (
	caseJobs           = 6                // concurrent cases per proxy
	conformanceTimeout = 15 * time.Minute // for all cases through one proxy
)

// runConformance runs the matching cases against the proxy of implementation m, with all users
// that a case may need.
func runConformance(t *testing.T, m peer.Implementation, auth, match string) {
	ctx, cancel := context.WithTimeout(t.Context(), conformanceTimeout)
	defer cancel()
	started := time.Now()
	results, err := api.Run(ctx, &target.Target{
		AuthURL: auth, Client: target.NewClient(), Dial: target.Dial, StorageDomain: layout.StorageDomain,
		Owner:    target.User{Name: "test:tester", Key: "testing"},
		Stranger: target.User{Name: "test2:tester2", Key: "testing2"},
		Guest:    target.User{Name: "test:tester3", Key: "testing3"},
		Admin:    target.User{Name: "admin:admin", Key: "admin"},
	}, suite.Options{Match: match, Jobs: caseJobs})
	if err != nil {
		t.Errorf("conformance through the proxy of %s: %v", m, err)
		return
	}
	var table strings.Builder
	if err := report.Table(&table, results); err != nil {
		t.Error(err)
	}
	t.Logf("through the proxy of %s, %d of %d cases in %.0f s:\n%s%s",
		m, len(results), len(api.Cases()), time.Since(started).Seconds(), table.String(), skipSummary(results))
	for _, r := range results {
		if r.Verdict == suite.Failed {
			t.Errorf("through the proxy of %s: %s failed", m, r.ID)
		}
		if r.Verdict == suite.Skipped && !expectedSkip(m, r.Message) {
			t.Errorf("through the proxy of %s: %s was skipped: %s", m, r.ID, r.Message)
		}
	}
}

// expectedSkip reports whether a case's skip message names a feature that these clusters lack:
// one that is newer than Debian's Swift, or that the configuration shared by both
// implementations omits. Python Swift never supports If-Range.
func expectedSkip(m peer.Implementation, message string) bool {
	if m == peer.PythonSwift && message == "the endpoint ignores If-Range" {
		return true
	}
	if strings.HasPrefix(message, "the endpoint is Swift "+peer.Version+", ") {
		return true
	}
	return slices.Contains([]string{
		"/info does not say that swift.allow_account_management is true",
		"/info does not say that swift.allow_open_expired is true",
		"/info does not say that slo.allow_async_delete is true",
		"/info forbids no characters", "/info reports a non-default forbidden_regexp",
		"/info has one storage policy", "/info has no read_only", "/info says account_ratelimit is 0",
	}, message)
}

// skipSummary counts the skipped cases by reason.
func skipSummary(results []suite.Result) string {
	count := map[string]int{}
	for _, r := range results {
		if r.Verdict == suite.Skipped {
			count[r.Message]++
		}
	}
	var lines []string
	for why, n := range count {
		lines = append(lines, fmt.Sprintf("%4d skipped: %s\n", n, why))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
