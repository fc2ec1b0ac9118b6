package samples

import (
	"cmp"
	"flag"
	"fmt"
	"html"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/configuration.md")

const (
	referencePage = "../../../docs/reference/configuration.md"
	regenerate    = "go test ./ci/package/samples -run TestReference -rewrite"
)

const referenceIntro = `# Configuration reference

<!-- Generated from ci/package/samples and impl/config/testdata/options.tsv. Do not edit; run: ` + regenerate + ` -->

apus reads Swift's configuration files, normally from /etc/swift. This page lists the options by file and section.
[The manual set-up](manual-setup.md) has a complete example, and [Options](options.md) has the file syntax and the differences from Swift.

- The value shown is the default, unless the description calls it an example. An empty value means that the option is
  unset or that the description gives the default.
- A **bold** value is set in the sample file that the package installs. It is required, or one of [the defaults of a new store](defaults.md).
- † marks an option that Swift does not have.
- Options in [DEFAULT] apply to every section of their file. To override one in an app or filter section, write "set NAME = VALUE".
- An option that several sections have with the same default is described in the first of them. The others link to it.
- The options of an erasure-coded policy are in [Erasure coding](erasure-coding.md#configuration).
`

// docs/reference/configuration.md matches the page generated from the samples and the table of options.
func TestReference(t *testing.T) {
	want := newReference(t).page()
	if *rewrite {
		require.NoError(t, os.WriteFile(referencePage, []byte(want), 0o644))
	}
	got, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "docs/reference/configuration.md is stale; run: %s", regenerate)
}

// reference holds the sources of the page.
type reference struct {
	files        []string
	lines        map[string][]Line // by file
	descriptions map[string]string
	own          map[string]bool     // options that Swift does not have
	ignored      map[string][]string // Swift's options without effect, by file
	described    map[string]string   // by row, a link to the section that has it
	anchors      map[string]int      // the number of headings so far with each anchor
}

var serverFiles = []string{"proxy-server.conf", "account-server.conf", "container-server.conf", "object-server.conf"}

func newReference(t *testing.T) *reference {
	r := &reference{
		files: append([]string{"swift.conf"}, serverFiles...),
		lines: map[string][]Line{}, own: map[string]bool{}, ignored: map[string][]string{},
		described: map[string]string{}, anchors: map[string]int{},
	}
	names, err := Names()
	require.NoError(t, err)
	for _, name := range names {
		r.lines[name] = lines(t, name)
		if !slices.Contains(r.files, name) {
			r.files = append(r.files, name)
		}
	}
	r.descriptions, err = explanations()
	require.NoError(t, err)
	table, err := os.ReadFile("../../../impl/config/testdata/options.tsv")
	require.NoError(t, err)
	for row := range strings.Lines(string(table)) {
		f := strings.Split(strings.TrimSpace(row), "\t")
		switch file, name := strings.TrimSuffix(f[0], ".conf")+".conf", f[2]; f[3] {
		case "own":
			r.own[name] = true
		case "no":
			r.ignored[file] = append(r.ignored[file], name)
		}
	}
	return r
}

func (r *reference) page() string {
	var b strings.Builder
	b.WriteString(referenceIntro + "\nFiles:\n\n")
	for _, file := range r.files {
		fmt.Fprintf(&b, "- [%s](#%s)\n", file, strings.ReplaceAll(file, ".", ""))
	}
	b.WriteString("\n## All servers\n\nThese options belong in [DEFAULT] of the proxy, account, container and object servers' files.\n")
	r.table(&b, "[all servers](#all-servers)", slices.DeleteFunc(slices.Clone(r.lines[serverFiles[0]]), func(l Line) bool { return !r.common(l) }))
	for _, file := range r.files {
		r.file(&b, file)
	}
	return b.String()
}

// common reports whether a line is an option that [DEFAULT] of every server has.
func (r *reference) common(l Line) bool {
	return l.Section == "DEFAULT" && l.Option != "" &&
		!slices.ContainsFunc(serverFiles, func(file string) bool { return !slices.Contains(r.lines[file], l) })
}

func (r *reference) file(b *strings.Builder, file string) {
	fmt.Fprintf(b, "\n## %s\n", file)
	isServer := slices.Contains(serverFiles, file)
	if isServer {
		b.WriteString("\nSee also the options of [all servers](#all-servers).\n")
	}
	if ignored := slices.Compact(slices.Sorted(slices.Values(r.ignored[file]))); len(ignored) > 0 {
		fmt.Fprintf(b, "\nAccepted but [ignored](options.md#options-without-effect): `%s`.\n", strings.Join(ignored, "`, `"))
	}
	for _, heading := range r.lines[file] {
		if heading.Option != "" {
			continue
		}
		fmt.Fprintf(b, "\n### [%s]\n", heading.Section)
		var options []Line
		for _, l := range r.lines[file] {
			switch {
			case l.Section != heading.Section || l.Option == "" || isServer && r.common(l):
			case l.Option == "use":
				fmt.Fprintf(b, "\n`use = %s`\n", l.Value)
			default:
				options = append(options, l)
			}
		}
		r.table(b, r.link(file, heading.Section), options)
	}
}

// link returns a link to the next heading of a section. Markdown numbers repeated anchors.
func (r *reference) link(file, section string) string {
	anchor := strings.ToLower(strings.ReplaceAll(section, ":", ""))
	if r.anchors[anchor]++; r.anchors[anchor] > 1 {
		anchor = fmt.Sprint(anchor, "-", r.anchors[anchor]-1)
	}
	return fmt.Sprintf("[%s in %s](#%s)", section, file, anchor)
}

// table writes the options of the section with the given link. It only names those that an
// earlier section has described.
func (r *reference) table(b *strings.Builder, link string, options []Line) {
	var rows []string
	repeated := map[string][]string{} // by link
	for _, l := range options {
		row := r.row(l)
		if earlier := r.described[row]; earlier != "" {
			repeated[earlier] = append(repeated[earlier], l.Option)
			continue
		}
		r.described[row] = link
		rows = append(rows, row)
	}
	if len(rows) > 0 {
		b.WriteString("\n| option | value | description |\n|---|---|---|\n" + strings.Join(rows, ""))
	}
	for _, earlier := range slices.Sorted(maps.Keys(repeated)) {
		fmt.Fprintf(b, "\nThis section also accepts `%s`. For the description, see %s.\n", strings.Join(repeated[earlier], "`, `"), earlier)
	}
}

func (r *reference) row(l Line) string {
	name := "`" + l.Option + "`"
	if r.own[l.Option] || l.Section == config.NodeTLSSection {
		name += " †"
	}
	description := cmp.Or(r.descriptions[l.Section+"/"+l.Option], r.descriptions[l.Option])
	escape := strings.NewReplacer("*", `\*`, "|", `\|`, "<", "&lt;")
	return fmt.Sprintf("| %s | %s | %s |\n", name, valueCell(l), escape.Replace(description))
}

func valueCell(l Line) string {
	cell := "`" + strings.ReplaceAll(l.Value, "|", `\|`) + "`"
	switch {
	case l.Value == "":
		return ""
	case strings.Contains(l.Value, "`"):
		cell = "<code>" + strings.ReplaceAll(html.EscapeString(l.Value), "`", "&#96;") + "</code>"
	}
	if !l.Commented {
		cell = "**" + cell + "**"
	}
	return cell
}
