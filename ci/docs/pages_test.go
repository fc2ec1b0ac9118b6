package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	fencedCode = regexp.MustCompile("(?s)```.*?```")
	heading    = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInSlug  = regexp.MustCompile(`[^\pL\pN _-]`)
	localLink  = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`)
)

// readPages returns the text of each page by its path.
func readPages(t *testing.T) map[string]string {
	t.Helper()
	paths, err := Pages(root)
	require.NoError(t, err)
	pages := map[string]string{}
	for _, path := range paths {
		pages[path] = readFile(t, path)
	}
	return pages
}

// anchors returns the anchors that GitHub gives the headings of a page.
func anchors(text string) (all []string) {
	seen := map[string]int{}
	for _, m := range heading.FindAllStringSubmatch(fencedCode.ReplaceAllString(text, ""), -1) {
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		if seen[slug]++; seen[slug] > 1 {
			slug = fmt.Sprint(slug, "-", seen[slug]-1)
		}
		all = append(all, slug)
	}
	return all
}

func TestAnchors(t *testing.T) {
	page := "# Ceph's tests\n```sh\n# On store1\n```\n## 4. What `make` runs\n### [filter:kms_key]\n### [filter:kms_key]\n"
	require.Equal(t, []string{"cephs-tests", "4-what-make-runs", "filterkms_key", "filterkms_key-1"}, anchors(page))
}

// Every link leads to a file, and to a heading if it names one.
func TestLinks(t *testing.T) {
	pages := readPages(t)
	for page, text := range pages {
		for _, m := range localLink.FindAllStringSubmatch(fencedCode.ReplaceAllString(text, ""), -1) {
			target, anchor := page, m[2]
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: broken link to %s", page, m[1])
			} else if anchor != "" && !slices.Contains(anchors(pages[target]), anchor) {
				t.Errorf("%s: %s has no heading #%s", page, target, anchor)
			}
		}
	}
}

// The index of each part of the manual links to all of its pages.
func TestIndexes(t *testing.T) {
	pages := readPages(t)
	parts, err := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	require.NoError(t, err)
	require.NotEmpty(t, parts)
	for _, page := range parts {
		if dir, name := filepath.Split(page); name != "README.md" && !strings.Contains(pages[dir+"README.md"], "]("+name+")") {
			t.Errorf("%sREADME.md has no link to %s", dir, name)
		}
	}
}

// Operators have the binary and the manual, but no checkout in which to run go doc.
func TestGoDocIsOnlyForDevelopers(t *testing.T) {
	forDevelopers := regexp.MustCompile(`^(docs/develop/|docs/start/go-package\.md|TESTING\.md|ci/)`)
	for _, c := range read(t) {
		if strings.Contains(c.Text, "go doc") && !forDevelopers.MatchString(c.Page) {
			t.Errorf("%s: state the fact instead", c.At())
		}
	}
}
