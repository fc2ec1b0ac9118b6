package mutate

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Sample selects n mutants, as determined by seed. Every line that has a mutant is equally likely, and so is every
// mutant of a line. No line is selected twice before all have been selected once. A larger sample starts with the
// smaller one, and a source change leaves most of the selection unchanged.
func Sample(all []*Mutant, n int, seed uint64) []*Mutant {
	type line struct {
		file   string
		number int
	}
	lines := map[line][]*Mutant{}
	for _, m := range all {
		at := line{m.File, m.Line}
		lines[at] = append(lines[at], m)
	}
	type candidate struct {
		*Mutant
		round int    // number of earlier mutants of the same line
		order uint64 // of its line
	}
	var list []candidate
	for _, mutants := range lines {
		// Unlike the line's number, an ID does not change when other code moves.
		name := slices.MinFunc(mutants, func(a, b *Mutant) int { return cmp.Compare(a.ID, b.ID) }).ID
		slices.SortFunc(mutants, func(a, b *Mutant) int { return cmp.Compare(rank(a.ID, seed), rank(b.ID, seed)) })
		for round, m := range mutants {
			list = append(list, candidate{m, round, rank("line "+name, seed)})
		}
	}
	slices.SortFunc(list, func(a, b candidate) int { return cmp.Or(a.round-b.round, cmp.Compare(a.order, b.order)) })
	var out []*Mutant
	for _, c := range list[:min(n, len(list))] {
		out = append(out, c.Mutant)
	}
	return out
}

// rank returns a pseudo-random number for a name.
func rank(name string, seed uint64) uint64 {
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64([]byte(name), seed))
	return binary.BigEndian.Uint64(sum[:])
}
