package lint

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layers orders the top-level directories of impl. A package may import packages of its own directory and
// of earlier ones. A name that ends in "/." is one package, without those below it.
var layers = []string{
	"assert", "perturb", "swift", "rare", "event", "lib", "host", "ring", "policy", "config", "web", "telemetry", "s3", "client", "queue",
	"storage", "db", "multipart", "object", "account", "container", "proxy",
	"middleware/.", "access", "iam", "versioning", "bucket", "journal", "notify", "replicate", "s3api", "middleware",
	"daemon", "cluster", "tools", "console", "group",
}

// An importRule applies to imports of packages under to by files under from. If to ends in
// "/.", it matches that package only.
type importRule struct{ from, to, reason string }

func (r importRule) matches(from, to string) bool {
	return inTree(from, r.from) && isNamedBy(to, r.to)
}

// isNamedBy reports whether a directory is in a tree, or is the package of a name that ends in "/.".
func isNamedBy(dir, name string) bool { return inTree(dir, name) || dir+"/." == name }

// forbiddenImports apply to all files. The layer order does not imply them.
var forbiddenImports = []importRule{
	{"impl", "faults", "production code must not depend on fault injection"},
	{"impl", "conformance", "the implementation must be independent of the suite that tests it"},
	{"conformance", "impl", "the suite tests any Swift implementation, so it must share no code with apus"},
	{"conformance", "sim", "the suite tests any Swift implementation over plain HTTP"},
	{"faults", "sim", "a fault plan drives both the simulator and containers; drivers import faults, not the reverse"},
	{"faults", "impl/daemon", "a fault plan is data and must not depend on running daemons"},
}

// forbiddenOutsideTests apply to non-test files only.
var forbiddenOutsideTests = []importRule{
	{"impl", "sim", "production code must not depend on the simulator"},
	{"impl", "impl/host/real", "only commands and tests may choose the real operating system"},
	{"sim", "impl/host/real", "a simulation that calls the operating system cannot be replayed"},
	{"impl/proxy", "impl/storage", onlyOverHTTP},
	{"impl/proxy", "impl/object", onlyOverHTTP},
	{"impl/proxy", "impl/account", onlyOverHTTP},
	{"impl/proxy", "impl/container", onlyOverHTTP},
}

const onlyOverHTTP = "the proxy reaches storage servers only over HTTP"

// allowedInTests are the exceptions to the layer order for test files.
var allowedInTests = []importRule{
	{"impl", "impl/middleware/filtertest", "test helpers for handlers"},
	{"impl", "impl/daemon", "tests run complete daemons"},
	{"impl", "impl/tools", "tests generate clusters and check them with the operator's tools"},
	{"impl/proxy", "impl/middleware/.", "tests build the proxy as a pipeline does, but without filters"},
	{"impl/proxy", "impl/bucket", "this filter and the proxy delete a bucket together"},
	{"impl/proxy", "impl/middleware/symlink", "the versioning filter needs it"},
	{"impl/s3/payload", "impl/middleware/.", "bodies are tested through the proxy that stores them"},
	{"impl/s3/payload", "impl/proxy", "bodies are tested through the proxy that stores them"},
	{"impl/s3api", "impl/middleware", "the S3 API is tested in complete pipelines"},
	{"impl/versioning", "impl/middleware", "versioning is tested with the filters around it"},
	{"impl/bucket", "impl/middleware", "buckets are tested with the filters around them"},
	{"impl/db/replicator", "impl/account", "the replicator is tested against real servers"},
	{"impl/db/replicator", "impl/container", "the replicator is tested against real servers"},
}

// testHelpers are packages that only tests import, and that follow the rules for test files.
var testHelpers = []string{"impl/journal/journaltest", "impl/s3/signature/signtest", "impl/versioning/archivetest"}

// layerOf returns the position of a directory of impl in layers, or -1.
func layerOf(dir string) int {
	return slices.IndexFunc(layers, func(name string) bool { return isNamedBy(dir, "impl/"+name) })
}

// importViolation returns why a file in directory from must not import directory to, or "" if it may.
func importViolation(from, to string, test bool) string {
	matches := func(r importRule) bool { return r.matches(from, to) }
	rules := forbiddenImports
	if !test {
		rules = slices.Concat(rules, forbiddenOutsideTests)
	}
	if i := slices.IndexFunc(rules, matches); i >= 0 {
		return rules[i].reason
	}
	if test && slices.ContainsFunc(allowedInTests, matches) {
		return ""
	}
	if own := layerOf(from); own >= 0 && layerOf(to) > own {
		return "impl/" + layers[own] + " may import only the layers before it"
	}
	return ""
}

func TestImportsPointDown(t *testing.T) {
	for _, s := range parseModule(t) {
		if inTree(s.dir, "impl") && layerOf(s.dir) < 0 {
			t.Errorf("%s is in no layer; add its top-level directory to layers and to docs/develop/architecture.md", s.name)
		}
		for _, imp := range s.file.Imports {
			p, _ := strconv.Unquote(imp.Path.Value)
			to, ok := strings.CutPrefix(p, "apus/")
			if !ok {
				continue
			}
			isForTests := s.test || slices.Contains(testHelpers, s.dir)
			if reason := importViolation(s.dir, to, isForTests); reason != "" {
				t.Errorf("%s imports %s: %s", s.name, p, reason)
			}
		}
	}
}

func TestImportViolation(t *testing.T) {
	for _, c := range []struct {
		from, to      string
		test, allowed bool
	}{
		{"impl/proxy/fanout", "impl/ring", false, true},
		{"impl/swift/acl", "impl/swift", false, true},
		{"impl/swift", "impl/host", false, false},
		{"impl/object", "impl/proxy", false, false},
		{"impl/object", "impl/proxy", true, false},
		{"impl/proxy", "impl/object", false, false},
		{"impl/proxy", "impl/object", true, true},
		{"impl/proxy", "impl/middleware/slo", true, false},
		{"impl/web", "impl/middleware/filtertest", true, true},
		{"impl/web", "impl/middleware/filtertest", false, false},
		{"impl/db/broker", "impl/container", true, false},
		{"impl/s3api", "impl/middleware", false, true},
		{"impl/s3api", "impl/middleware/slo", false, false},
		{"impl/middleware/tempauth", "impl/access", false, true},
		{"conformance/s3", "impl/swift", true, false},
	} {
		if reason := importViolation(c.from, c.to, c.test); (reason == "") != c.allowed {
			t.Errorf("%+v: got %q", c, reason)
		}
	}
}
