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
//   - "damaged": each database is readable, unless a fault destroyed its content;
//   - "counts": the object and byte counts of each replica, and the container count of an
//     account, match its own rows;
//   - "untold": the container-updater has reported the current state of each container
//     replica to the account. A replica that was created by its first row is reported only
//     after a PUT of the container;
//   - "account": each account replica lists exactly the existing containers, with the
//     counts of one of their replicas. The replicas of a container may differ, and each
//     reports to all account replicas, so the last report wins. A report that two of three
//     servers accepted is not repeated, so only containers created or deleted after all
//     faults healed are checked. Handoffs receive no reports and are not checked;
//   - "answer": each response to a client after the last change matches one of the
//     replicas. A container's byte count includes its versions, which are in another
//     container.
func Usages(h *model.History, s *Seen) []Violation {
	u := &usageChecker{h: h, containers: map[swift.Path][]*Database{}, accounts: map[string][]*Database{}}
	held := map[swift.Path]map[model.Device]*Usage{}
	for i := range s.Rows {
		u.sum(held, &s.Rows[i])
	}
	for i := range s.Databases {
		d := &s.Databases[i]
		p := swift.Path{Account: d.Account, Container: d.Container}
		switch {
		case d.Damage != "":
			if !h.Facts.WasDestroyed(d.Device) {
				u.fail("damaged", d, "%s", d.Damage)
			}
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
			if d.Untold && !d.Put.IsZero() && !h.Facts.WasDestroyed(d.Device) {
				u.fail("untold", d, "it has not reported its state to the account: put at %s, deleted at %s, usage %+v", d.Put.Internal(), d.Delete.Internal(), d.Usage)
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
	u.checkResponses()
	slices.SortFunc(u.found, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Text, b.Text))
	})
	return u.found
}

type usageChecker struct {
	h          *model.History
	containers map[swift.Path][]*Database // replicas by container
	accounts   map[string][]*Database
	found      []Violation
}

func (u *usageChecker) fail(kind string, d *Database, format string, args ...any) {
	u.found = append(u.found, Violation{
		Property: "usage", Kind: kind, Path: swift.Path{Account: d.Account, Container: d.Container}.String(), At: u.h.Facts.Healed,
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
		return fmt.Sprintf("its counts are %d containers with %+v, but its rows add up to %d with %+v", d.Containers, d.Usage, containers, rows)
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
		if p.Account != d.Account || !u.changedAfterHealing(replicas) {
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
			u.fail("account", d, "for container %q it has %s; the container replicas have %s", p.Container, describeRow(row), describeDatabases(replicas))
		}
	}
}

// changedAfterHealing reports whether all replicas of a container were created or deleted by
// the same request after all faults healed.
func (u *usageChecker) changedAfterHealing(replicas []*Database) bool {
	healed := swift.TimestampOf(u.h.Facts.Wall(u.h.Facts.Healed + u.h.Facts.Settle))
	first := replicas[0]
	for _, d := range replicas {
		if d.Put != first.Put || d.Delete != first.Delete || !d.Put.After(healed) && !d.Delete.After(healed) {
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

// checkResponses checks the responses that clients received after the last change.
func (u *usageChecker) checkResponses() {
	for _, o := range u.h.Ops {
		if still := u.h.Facts.Still; still == 0 || o.Start < still || !o.Resp.Success() {
			continue
		}
		matches, replicas := u.accountMatcher(o), u.accounts[string(o.Account)]
		if o.Kind == model.ContainerHead {
			matches, replicas = u.containerMatcher(o), u.containers[o.Path()]
		}
		if matches != nil && !slices.ContainsFunc(replicas, matches) {
			u.found = append(u.found, violation("usage", "answer", o, nil,
				"the response matches no replica: %v, rows %+v", counts(o), o.Resp.Rows))
		}
	}
}

// counts returns the count and usage headers of a response.
func counts(o *model.Op) map[string]string {
	out := map[string]string{}
	for name := range o.Resp.Header {
		if strings.HasSuffix(name, "-Count") || strings.HasSuffix(name, "-Used") {
			out[name] = o.Resp.Header.Get(name)
		}
	}
	return out
}

func (u *usageChecker) containerMatcher(o *model.Op) func(*Database) bool {
	bytes := []int64{0} // of versions
	if versions := u.containers[versionsOf(o.Path())]; versions != nil {
		bytes = nil
		for _, v := range versions {
			bytes = append(bytes, v.Usage.Bytes)
		}
	}
	return func(d *Database) bool {
		return o.Resp.Header.Get("X-Container-Object-Count") == itoa(d.Usage.Objects) &&
			slices.ContainsFunc(bytes, func(n int64) bool { return o.Resp.Header.Get("X-Container-Bytes-Used") == itoa(d.Usage.Bytes+n) })
	}
}

// accountMatcher returns a function that reports whether a replica matches the response, or
// nil if o is not an account HEAD or a full account listing.
func (u *usageChecker) accountMatcher(o *model.Op) func(*Database) bool {
	if o.Kind != model.AccountHead && (o.Kind != model.AccountGet || o.Resp.Rows == nil || o.Req.Query != WholeListing) {
		return nil
	}
	return func(d *Database) bool {
		if o.Resp.Header.Get("X-Account-Container-Count") != itoa(d.Containers) ||
			o.Resp.Header.Get("X-Account-Object-Count") != itoa(d.Usage.Objects) ||
			o.Resp.Header.Get("X-Account-Bytes-Used") != itoa(d.Usage.Bytes) {
			return false
		}
		return o.Kind == model.AccountHead || slices.Equal(o.Resp.Rows, d.listing(o.Resp.Rows))
	}
}

// WholeListing is the query string of an unfiltered listing.
const WholeListing = "format=json"

// listing returns the expected listing of the account. The LastModified of each container is
// copied from the actual rows.
func (d *Database) listing(actual []model.Row) []model.Row {
	out := []model.Row{}
	versions := map[string]int64{}
	for _, c := range d.Listed {
		versions[c.Name] = c.Usage.Bytes
	}
	for _, c := range d.Listed {
		// Containers with reserved names belong to filters and are hidden.
		if c.Deleted || strings.HasPrefix(c.Name, reserved) {
			continue
		}
		row := model.Row{Name: model.Name(c.Name), Bytes: c.Usage.Bytes + versions[versionsOf(swift.Path{Container: c.Name}).Container], Count: c.Usage.Objects}
		if i := len(out); i < len(actual) {
			row.LastModified = actual[i].LastModified
		}
		out = append(out, row)
	}
	return out
}
