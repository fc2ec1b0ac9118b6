package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apus/conformance/api"
	"apus/conformance/s3"
	"apus/conformance/suite"
)

var (
	namedTest = regexp.MustCompile("`(Test\\w+)` in `([^`]+)`")
	namedCase = regexp.MustCompile("(S3 )?case `([^`]+)`")
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Every row of the advisory tables names tests that exist, or explains why it needs none.
func TestAdvisoriesNameExistingTests(t *testing.T) {
	page := readFile(t, filepath.Join(root, "ci", "advisories.md"))
	rows := regexp.MustCompile(`(?m)^\| (CVE|OSS[AN]|commit).*`).FindAllString(page, -1)
	if len(rows) == 0 {
		t.Fatal("ci/advisories.md has no table of advisories")
	}
	cases := map[string][]suite.Case{"": api.Cases(), "S3 ": s3.Cases()}
	for _, row := range rows {
		if !namedTest.MatchString(row) && !namedCase.MatchString(row) && !strings.Contains(row, "Not applicable: ") {
			t.Errorf("no test and no reason: %s", row)
		}
		for _, m := range namedTest.FindAllStringSubmatch(row, -1) {
			files, _ := filepath.Glob(filepath.Join(root, m[2], "*_test.go")) // a bad pattern finds none
			if !slices.ContainsFunc(files, func(f string) bool { return strings.Contains(readFile(t, f), "\nfunc "+m[1]+"(") }) {
				t.Errorf("ci/advisories.md: there is no %s", m[0])
			}
		}
		for _, m := range namedCase.FindAllStringSubmatch(row, -1) {
			if !slices.ContainsFunc(cases[m[1]], func(c suite.Case) bool { return c.ID == m[2] }) {
				t.Errorf("ci/advisories.md: there is no %s", m[0])
			}
		}
	}
}
