package check

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// misplacedAccount is the account in which Swift queues objects that are in a different
// storage policy than their container.
const misplacedAccount = ".misplaced_objects"

// recordAccount has the records of versioned keys in strong policies, which no container lists, and the queues of their intents.
const recordAccount = ".versioning"

// eventsAccount has the queues of event notifications, and the status of each target.
const eventsAccount = ".events"

// identitiesAccount has the records of the iam filter. Their rows have only a name, and access keys have none.
const identitiesAccount = ".iam"

func (j *healedChecker) checkDatabases() {
	all := map[swift.Path][]*Database{}
	for i := range j.Seen.Databases {
		d := &j.Seen.Databases[i]
		if d.Damage != "" {
			j.fail("databases", "damaged", d.Device.String(), "%s", d.Damage)
			continue
		}
		p := swift.Path{Account: d.Account, Container: d.Container}
		all[p] = append(all[p], d)
	}
	rows := map[swift.Path]map[model.Device]map[string]*Row{}
	for i := range j.Seen.Rows {
		r := &j.Seen.Rows[i]
		p := swift.Path{Account: r.Account, Container: r.Container}
		if rows[p] == nil {
			rows[p] = map[model.Device]map[string]*Row{}
		}
		if rows[p][r.Device] == nil {
			rows[p][r.Device] = map[string]*Row{}
		}
		if old := rows[p][r.Device][r.Name]; old == nil || old.Deleted && (!r.Deleted || r.Timestamp.After(old.Timestamp)) { // each policy can have a row
			rows[p][r.Device][r.Name] = r
		}
	}
	for p, replicas := range all {
		j.compareDatabases(p, replicas)
		j.compareRows(p, replicas, rows[p])
		for _, d := range replicas {
			switch {
			case d.Handoff:
			case p.Container == "":
				j.checkTotals(d, all)
			default:
				j.checkRows(d, rows[p][d.Device])
				j.checkSharding(d, rows[p][d.Device], all)
			}
		}
	}
	for home, objects := range j.live {
		for _, account := range all[swift.Path{Account: home.Account}] {
			if account.Delete.After(account.Put) {
				j.fail("objects", "unreaped", home.Account, "%d objects remain in container %q, although the account was deleted at %s", len(objects), home.Container, account.Delete.Internal())
				break
			}
		}
		p := swift.Path{Account: home.Account, Container: home.Container}
		if !slices.ContainsFunc(all[p], func(d *Database) bool { return strconv.Itoa(d.Policy) == home.Object }) {
			for name := range objects {
				j.fail("rows", "orphan", p.String()+"/"+name, "the object is in storage policy %s, but its container is missing or has another policy", home.Object)
			}
		}
	}
}

// compareDatabases compares the replicas of one container or account with each other.
func (j *healedChecker) compareDatabases(p swift.Path, replicas []*Database) {
	kind := "container"
	if p.Container == "" {
		kind = "account"
	}
	at := j.Place(kind, j.Hasher.Hash(p))
	// A retiring file receives no more changes. checkSharding reports it if it remains.
	replicas = slices.DeleteFunc(slices.Clone(replicas), func(d *Database) bool { return d.Retiring && !d.Handoff })
	if len(replicas) == 0 { // the newer files are damaged
		return
	}
	newest := slices.MaxFunc(replicas, func(a, b *Database) int { return a.changed().Compare(b.changed()) })
	old := !newest.alive() && p.Container != "" && j.reclaimable(newest.changed())
	on, known := map[model.Device]*Database{}, map[string]*Database{}
	for _, d := range replicas {
		on[d.Device] = d
		if twin := known[d.ID]; twin != nil {
			j.fail("databases", "twins", p.String(), "the replicas on %s and %s have the same ID, so peers confuse their sync points", d.Device, twin.Device)
		}
		known[d.ID] = d
		if d.Handoff {
			j.fail("databases", "handoff", p.String(), "%s still has a replica, which belongs on %v", d.Device, at)
		}
	}
	for _, device := range at {
		d := on[device]
		switch {
		case old:
		case d == nil:
			j.fail("databases", "missing", p.String(), "%s has no replica; %s", device, stateOf(newest))
		case stateOf(d) != stateOf(newest):
			j.fail("databases", "differs", p.String(), "%s has %s; %s has %s", device, stateOf(d), newest.Device, stateOf(newest))
		}
	}
}

// compareRows compares the rows and tombstones of the replicas of a container that clients list. A replica without a
// tombstone would accept an older row.
func (j *healedChecker) compareRows(p swift.Path, replicas []*Database, rows map[model.Device]map[string]*Row) {
	exempt := func(d *Database) bool { return d.Handoff || d.Own != nil || !d.alive() }
	if strings.HasPrefix(p.Account, ".") || slices.ContainsFunc(replicas, exempt) {
		return
	}
	for _, d := range replicas {
		for name, row := range rows[d.Device] {
			for _, peer := range replicas {
				other := cmp.Or(rows[peer.Device][name], &Row{Deleted: true})
				switch {
				case row.Deleted && other.Deleted && other.Timestamp.Before(row.Timestamp) && !j.reclaimable(row.Timestamp):
					j.fail("rows", "tombstone", p.String()+"/"+name, "%s has a tombstone from %s, which %s lacks", d.Device, row.Timestamp.Internal(), peer.Device)
				case other.Timestamp == row.Timestamp && !row.Deleted && !other.Deleted && (other.ETag != row.ETag || listedType(other) != listedType(row)):
					j.fail("rows", "differs", p.String()+"/"+name, "%s has %s, %s; %s has %s, %s", d.Device, row.ETag, row.Type, peer.Device, other.ETag, other.Type)
				case other.Timestamp == row.Timestamp && !row.Deleted && !other.Deleted && other.CreatedAt != row.CreatedAt:
					j.fail("rows", "differs", p.String()+"/"+name, "%s has the timestamps %s; %s has %s", d.Device, row.CreatedAt, peer.Device, other.CreatedAt)
				}
			}
		}
	}
}

// changed returns the timestamp of the database's last creation or deletion.
func (d *Database) changed() swift.Timestamp {
	if d.Delete.After(d.Put) {
		return d.Delete
	}
	return d.Put
}

// listedType ignores a space before swift_bytes. As in Swift, a merge with an older row removes it, and listings omit the parameter.
func listedType(r *Row) string { return strings.Replace(r.Type, "; swift_bytes=", ";swift_bytes=", 1) }

// stateOf formats the state on which all replicas must agree. The order of the metadata is
// ignored.
func stateOf(d *Database) string {
	var metadata map[string]any
	if err := json.Unmarshal([]byte(d.Metadata), &metadata); err != nil && d.Metadata != "" {
		return fmt.Sprintf("metadata that is not valid JSON: %q", d.Metadata)
	}
	delete(metadata, "X-Backend-Saved-Metadata") // what each replica had when it was deleted
	state := fmt.Sprintf("put %s, deleted %s, metadata %v", d.Put.Internal(), d.Delete.Internal(), metadata)
	if !d.alive() { // Swift's rule picks no policy among replicas that were deleted at the same time
		return state
	}
	return fmt.Sprint(state, ", policy ", d.Policy)
}

// checkRows compares one container replica with the live objects.
func (j *healedChecker) checkRows(d *Database, rows map[string]*Row) {
	p := d.root()
	live := j.live[policyOf(p, d.Policy)]
	if d.isQueue() {
		j.checkQueue(d, rows)
		return
	}
	for name, r := range live {
		if !d.holds(name) {
			continue
		}
		row := rows[name]
		if kind, text := compareRow(r, row); kind != "" {
			j.fail("rows", kind, p.String()+"/"+name, "%s: %s; %s", d.Device, text, describe([]*Record{r}))
		} else if row.Policy != d.Policy {
			j.fail("rows", "policy", p.String()+"/"+name, "%s lists it in storage policy %d, the container has %d", d.Device, row.Policy, d.Policy)
		} else if row.Timestamp.Ticks() != r.Timestamp.Ticks() {
			j.fail("rows", "stale", p.String()+"/"+name, "%s lists it with the timestamp %s; %s", d.Device, row.Timestamp.Internal(), describe([]*Record{r}))
		}
	}
	var listed Usage
	for _, row := range rows {
		if !row.Deleted && row.Policy == d.Policy {
			listed = Usage{listed.Objects + 1, listed.Bytes + row.Size}
		}
	}
	if d.Own == nil && len(d.liveShards()) == 0 && !d.Retiring && listed != d.Usage {
		j.fail("rows", "usage", p.String(), "%s counts %+v, but its rows add up to %+v", d.Device, d.Usage, listed)
	}
	if d.Hash != d.RowsHash {
		j.fail("rows", "hash", p.String(), "%s has stored the hash %s, but its rows have %s", d.Device, d.Hash, d.RowsHash)
	}
	for name, row := range rows {
		if live[name] == nil && !row.Deleted {
			j.fail("rows", "ghost", p.String()+"/"+name, "%s lists the object with timestamp %s in storage policy %d, but it does not exist in that policy",
				d.Device, row.Timestamp.Internal(), row.Policy)
		}
	}
}

// checkQueue checks a replica of a container that serves as a daemon's work queue.
func (j *healedChecker) checkQueue(d *Database, rows map[string]*Row) {
	for name, row := range rows {
		if row.Deleted {
			continue
		}
		at, target, _ := strings.Cut(name, "-")
		due, err := strconv.ParseInt(at, 10, 64)
		switch {
		case d.root().Account == misplacedAccount:
			j.fail("queues", "misplaced", name, "%s is still in the reconciler queue on %s", name, d.Device)
		case d.root().Account == recordAccount:
			j.fail("queues", "intent", name, "the object-expirer has not cleaned up after this write, which %s still has in %s", d.Device, d.Container)
		case d.root().Account == eventsAccount:
			j.fail("queues", "event", name, "%s still has this row in %s", d.Device, d.Container)
		case d.root().Account == identitiesAccount:
			if j.live[policyOf(d.root(), d.Policy)][name] == nil {
				j.fail("rows", "ghost", d.root().String()+"/"+name, "%s lists a record that does not exist", d.Device)
			}
		case !j.reclaimable(swift.TimestampOf(time.Unix(due, 0))) && j.unknown(target, row.Timestamp):
			// The expirer retries for reclaim_age, because the write may be on a node that is down.
		case err == nil && time.Unix(due, 0).Add(j.Late).Before(j.Now):
			j.fail("queues", "expired", name, "%s is still in the expirer queue on %s with timestamp %s, %v after it was due", name, d.Device, row.Timestamp.Internal(), j.Now.Sub(time.Unix(due, 0)))
		}
	}
}

// checkTotals compares one account replica with the live containers.
func (j *healedChecker) checkTotals(d *Database, all map[swift.Path][]*Database) {
	if wrong := d.miscounts(); wrong != "" {
		j.fail("totals", "counts", d.Account, "account replica %s: %s", d.Device, wrong)
	}
	rows := map[string]*ContainerRow{}
	for i := range d.Listed {
		rows[d.Listed[i].Name] = &d.Listed[i]
	}
	for p, replicas := range all {
		if p.Account != d.Account || p.Container == "" {
			continue
		}
		row := rows[p.Container]
		delete(rows, p.Container)
		if d.Delete.After(d.Put) && replicas[0].alive() {
			j.fail("totals", "unreaped", p.String(), "the account was deleted at %s, but the container still exists: %s", d.Delete.Internal(), describeDatabases(replicas))
		}
		c := slices.MaxFunc(replicas, func(a, b *Database) int { return a.changed().Compare(b.changed()) })
		listed := row != nil && !row.Deleted
		// Counts are certain only after a report without faults. Clients cause one for their own containers only.
		uncertain := d.Account == DecisionAccount || j.Reported != nil && j.Reported(p, c.AccountUsage())
		if listed != c.alive() || listed && row.Usage != c.AccountUsage() && !uncertain {
			j.fail("totals", "container", p.String(), "account replica %s has %s; the container replicas have %s", d.Device, describeRow(row), describeDatabases(replicas))
		}
	}
	for name, row := range rows {
		if !row.Deleted {
			j.fail("totals", "ghost", d.Account+"/"+name, "account replica %s lists the container with %+v, but it does not exist", d.Device, row.Usage)
		}
	}
}

// unknown reports whether no device has a write of an object, not even a tombstone, at or after from.
func (j *healedChecker) unknown(name string, from swift.Timestamp) bool {
	p, err := swift.ParsePath("/" + name)
	return err == nil && !slices.ContainsFunc(j.Seen.Records, func(r Record) bool { return r.Hash == j.Hasher.Hash(p) && !r.newest().Before(from) })
}
