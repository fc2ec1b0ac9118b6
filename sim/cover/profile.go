package cover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Profile counts the runs that covered each block. The zero value is an empty profile.
type Profile struct {
	mu     sync.Mutex
	blocks map[string]*block // by name
}

// block is a basic block: statements that execute together.
type block struct {
	name       string // as in a cover profile: import/path/file.go:line.column,line.column
	file       string // relative to the root of the source tree
	start, end position
	statements int
	runs       int
}

type position struct{ line, column int }

func (p position) compare(q position) int { return cmp.Or(p.line-q.line, p.column-q.column) }

// Add adds one run, given in the text format of Go's cover profiles, and returns the names of
// the blocks that it covered. It ignores code outside impl, and is safe for concurrent use.
func (p *Profile) Add(text string) (covered []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.blocks == nil {
		p.blocks = map[string]*block{}
	}
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, measured) {
			continue
		}
		name, _, _ := strings.Cut(line, " ")
		b := p.blocks[name]
		if b == nil {
			if b, err = parseBlock(strings.Clone(line)); err != nil { // a substring would keep all of text in memory
				return nil, err
			}
			p.blocks[b.name] = b
		}
		if !strings.HasSuffix(strings.TrimSpace(line), " 0") {
			b.runs++
			covered = append(covered, b.name)
		}
	}
	return covered, nil
}

func parseBlock(line string) (*block, error) {
	b := &block{}
	b.name, _, _ = strings.Cut(line, " ")
	file, numbers, _ := strings.Cut(line, ":")
	b.file = strings.TrimPrefix(file, module)
	_, err := fmt.Sscanf(numbers, "%d.%d,%d.%d %d %d", &b.start.line, &b.start.column, &b.end.line, &b.end.column, &b.statements, new(int))
	if err != nil {
		return nil, fmt.Errorf("invalid line %q in a cover profile: %w", line, err)
	}
	return b, nil
}

// sorted returns the blocks in source order.
func (p *Profile) sorted() []*block {
	return slices.SortedFunc(maps.Values(p.blocks), func(a, b *block) int {
		return cmp.Or(strings.Compare(a.file, b.file), a.start.compare(b.start), a.end.compare(b.end))
	})
}

// String returns the profile as input for go tool cover. A block's count is its number of runs.
func (p *Profile) String() string {
	var out strings.Builder
	out.WriteString("mode: count\n")
	for _, b := range p.sorted() {
		fmt.Fprintln(&out, b.name, b.statements, b.runs)
	}
	return out.String()
}
