package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
)

// Usages checks the databases after all updates are delivered and the daemons have stopped.
// The violation kinds and their guarantees are:
//
//   - "damaged": each database is readable;
//   - "counts": the object and byte counts of each replica, and the container count of an
//     account, match its own rows;
//   - "untold": the container-updater has reported the current state of each container
//     replica to the account. A replica that was created by its first row is reported only
//     after a PUT of the container;
//   - "account": each account replica lists exactly the existing containers, with the
//     counts of one of their replicas. The replicas of a container may differ, and each
//     reports to all account replicas, so the last report wins. Handoffs receive no reports,
//     and are not checked.
func Usages(s *Seen) []Violation {
	u := &usageChecker{containers: map[swift.Path][]*Database{}, accounts: map[string][]*Database{}}
	held := map[swift.Path]map[model.Device]*Usage{}
	for i := range s.Rows {
		u.sum(held, &s.Rows[i])
	}
	for i := range s.Databases {
		d := &s.Databases[i]
		p := swift.Path{Account: d.Account, Container: d.Container}
		switch {
		case d.Damage != "":
			u.fail("damaged", d, "%s", d.Damage)
		case d.Container == "":
			u.accounts[d.Account] = append(u.accounts[d.Account], d)
			if wrong := d.miscounts(); wrong != "" {
				u.fail("counts", d, "%s", wrong)
			}
		default:
			u.containers[p] = append(u.containers[p], d)
			rows := held[policyOf(p, d.Policy)][d.Device]
			if rows == nil {
				rows = &Usage{}
			}
			if own := cmp.Or(d.Rows, &d.Usage); *rows != *own {
				u.fail("counts", d, "its counts are %+v, but its rows add up to %+v", *own, *rows)
			}
			if d.Untold && !d.Put.IsZero() {
				u.fail("untold", d, "it has not reported its state to the account: put at %s, deleted at %s, usage %+v",
					d.Put.Internal(), d.Delete.Internal(), d.Usage)
			}
		}
	}
	for _, replicas := range u.accounts {
		for _, d := range replicas {
			if !d.Handoff {
				u.checkContainerRows(d)
			}
		}
	}
	slices.SortFunc(u.found, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Text, b.Text))
	})
	return u.found
}

type usageChecker struct {
	containers map[swift.Path][]*Database // replicas by container
	accounts   map[string][]*Database
	found      []Violation
}

func (u *usageChecker) fail(kind string, d *Database, format string, args ...any) {
	u.found = append(u.found, Violation{
		Property: "usage", Kind: kind, Path: swift.Path{Account: d.Account, Container: d.Container}.String(),
		Text: fmt.Sprintf("the replica on %s: ", d.Device) + fmt.Sprintf(format, args...),
	})
}

// policyOf returns a key for the rows of one storage policy in a container. A container counts
// only the rows of its own policy.
func policyOf(container swift.Path, policy int) swift.Path {
	container.Object = fmt.Sprint(policy)
	return container
}

func (u *usageChecker) sum(held map[swift.Path]map[model.Device]*Usage, r *Row) {
	p := policyOf(swift.Path{Account: r.Account, Container: r.Container}, r.Policy)
	if held[p] == nil {
		held[p] = map[model.Device]*Usage{}
	}
	if held[p][r.Device] == nil {
		held[p][r.Device] = &Usage{}
	}
	if !r.Deleted {
		held[p][r.Device].Objects++
		held[p][r.Device].Bytes += r.Size
	}
}

// miscounts describes how the counts of an account differ from its own rows, or returns "".
func (d *Database) miscounts() string {
	var rows Usage
	var containers int64
	for _, c := range d.Listed {
		if !c.Deleted {
			containers++
		}
		rows.Objects += c.Usage.Objects
		rows.Bytes += c.Usage.Bytes
	}
	if rows != d.Usage || containers != d.Containers {
		return fmt.Sprintf("its counts are %d containers with %+v, but its rows add up to %d with %+v",
			d.Containers, d.Usage, containers, rows)
	}
	return ""
}

// checkContainerRows compares the rows of an account with the containers.
func (u *usageChecker) checkContainerRows(d *Database) {
	rows := map[string]*ContainerRow{}
	for i := range d.Listed {
		rows[d.Listed[i].Name] = &d.Listed[i]
	}
	for p, replicas := range u.containers {
		if p.Account != d.Account || !agreeOnExistence(replicas) {
			continue
		}
		row := rows[p.Container]
		fits := func(c *Database) bool {
			if row == nil || row.Deleted {
				return !c.alive()
			}
			return c.alive() && row.Usage == c.AccountUsage()
		}
		if !slices.ContainsFunc(replicas, fits) {
			u.fail("account", d, "for container %q it has %s; the container replicas have %s",
				p.Container, describeRow(row), describeDatabases(replicas))
		}
	}
}

// agreeOnExistence reports whether all replicas of a container were created and deleted by the same requests.
func agreeOnExistence(replicas []*Database) bool {
	for _, d := range replicas {
		if d.Put != replicas[0].Put || d.Delete != replicas[0].Delete {
			return false
		}
	}
	return true
}

func describeRow(r *ContainerRow) string {
	if r == nil {
		return "no row"
	}
	return fmt.Sprintf("%+v, deleted %t", r.Usage, r.Deleted)
}

func describeDatabases(replicas []*Database) string {
	var out []string
	for _, d := range replicas {
		out = append(out, fmt.Sprintf("%s: %+v, alive %t", d.Device, d.Usage, d.alive()))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}
