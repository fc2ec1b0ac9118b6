package merge

import (
	"maps"
	"slices"
)

// Replicas holds one page of each responding replica of a database.
type Replicas struct {
	Pages []Page
	// IsQuorum reports whether the replicas with some indexes form a quorum.
	IsQuorum func(replicas []int) bool
}

// Rows names rows of one replica.
type Rows struct {
	Database, Replica int
	Names             []string
}

// Unstable returns the rows in a span that a later listing could miss: those that are the newest of their
// name in some respect, and on no quorum of any database.
func Unstable(databases []Replicas, span Span) (unstable []Rows) {
	type held struct {
		*Record
		database, replica int
	}
	byName := map[string][]held{}
	for d, database := range databases {
		for r, page := range database.Pages {
			for _, run := range page.Runs {
				for _, list := range [][]Record{run.Objects, run.Tombstones} {
					for i := range list {
						if name := string(list[i].Name); span.Has(name) {
							byName[name] = append(byName[name], held{&list[i], d, r})
						}
					}
				}
			}
		}
	}
	isStable := func(row held, all []held) bool {
		for d, database := range databases {
			var replicas []int
			for _, h := range all {
				if h.database == d && h.covers(row.Record) && !slices.Contains(replicas, h.replica) {
					replicas = append(replicas, h.replica)
				}
			}
			if database.IsQuorum(replicas) {
				return true
			}
		}
		return false
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all := byName[name]
		for n, row := range all {
			superseded := slices.ContainsFunc(all, func(h held) bool { return h.covers(row.Record) && !row.covers(h.Record) })
			repeated := slices.ContainsFunc(all[:n], func(h held) bool { return h.covers(row.Record) })
			if superseded || repeated || isStable(row, all) {
				continue
			}
			i := slices.IndexFunc(unstable, func(r Rows) bool { return r.Database == row.database && r.Replica == row.replica })
			if i < 0 {
				i, unstable = len(unstable), append(unstable, Rows{Database: row.database, Replica: row.replica})
			}
			unstable[i].Names = append(unstable[i].Names, name)
		}
	}
	return unstable
}

// covers reports whether merging other into r would change nothing.
func (r *Record) covers(other *Record) bool {
	return !r.Data.Before(other.Data) && !r.Type.Before(other.Type) && !r.Meta.Before(other.Meta)
}
