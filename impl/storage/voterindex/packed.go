package voterindex

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unique"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
)

// Group holds the memberships of a device that differ only in their incarnations, in a third of the size of their JSON.
// It has only what a caspaxos.Standing covers, so it omits generations, offers, floors and catch-ups.
type Group struct {
	// Template is a template in JSON.
	Template json.RawMessage `json:"template"`
	// Rows has a partition and the incarnation of each member, separated by spaces. A comma ends each row.
	Rows string `json:"rows"`
}

// template is the part of a membership that a Group shares.
type template struct {
	Power  int             `json:"power"`
	Config caspaxos.Config `json:"config"` // without incarnations
	Self   int             `json:"self"`   // the position of the device among the members
}

// packedMembership is zero if the membership cannot be part of a Group.
type packedMembership struct {
	template     unique.Handle[string]
	incarnations string // each after a space
}

// pack takes a membership that has a standing.
func pack(m caspaxos.Membership) packedMembership {
	t, incarnations := template{Power: m.Power, Config: *m.Config}, ""
	t.Config.Members = slices.Clone(t.Config.Members)
	for i, member := range t.Config.Members {
		if strings.ContainsAny(member.Incarnation, " ,") {
			return packedMembership{}
		} else if member.Incarnation == m.Incarnation {
			t.Self = i
		}
		incarnations, t.Config.Members[i].Incarnation = incarnations+" "+member.Incarnation, ""
	}
	text, err := json.Marshal(t)
	if err != nil {
		return packedMembership{}
	}
	return packedMembership{unique.Make(string(text)), incarnations}
}

// Groups returns the memberships of a directory that have a standing, and the other partitions that have a file.
// The cache does not learn of all changes to these, so the caller reads them itself.
func (c *Cache) Groups(fsys host.FS, dir string) (groups []Group, others []uint32, err error) {
	var rows [][]byte
	err = c.with(fsys, dir, func(d *directory) {
		positions := map[unique.Handle[string]]int{}
		for _, f := range d.files {
			if f.packed == (packedMembership{}) {
				others = append(others, f.partition)
				continue
			}
			at, found := positions[f.packed.template]
			if !found {
				at, positions[f.packed.template] = len(groups), len(groups)
				groups, rows = append(groups, Group{Template: []byte(f.packed.template.Value())}), append(rows, nil)
			}
			rows[at] = strconv.AppendUint(rows[at], uint64(f.partition), 10)
			rows[at] = append(append(rows[at], f.packed.incarnations...), ',')
		}
	})
	for i := range groups {
		groups[i].Rows = string(rows[i])
	}
	return groups, others, err
}

var errGroup = errors.New("a group of voters is malformed")

// Len returns the number of memberships.
func (g Group) Len() int { return strings.Count(g.Rows, ",") }

// Unpack adds the memberships to a map, by partition.
func (g Group) Unpack(to map[uint32]caspaxos.Membership) error {
	var t template
	if json.Unmarshal(g.Template, &t) != nil || t.Self < 0 || t.Self >= len(t.Config.Members) {
		return errGroup
	}
	for rest := g.Rows; rest != ""; {
		row, next, ended := strings.Cut(rest, ",")
		if rest = next; !ended || strings.Count(row, " ") != len(t.Config.Members) {
			return errGroup
		}
		number, row, _ := strings.Cut(row, " ")
		partition, err := strconv.ParseUint(number, 10, 32)
		if err != nil {
			return errGroup
		}
		config := t.Config
		config.Members = slices.Clone(config.Members)
		for i := range config.Members {
			config.Members[i].Incarnation, row, _ = strings.Cut(row, " ")
		}
		to[uint32(partition)] = caspaxos.Membership{Incarnation: config.Members[t.Self].Incarnation, Power: t.Power, Config: &config, Joined: true}
	}
	return nil
}
