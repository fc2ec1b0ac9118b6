package journal

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"

	"apus/impl/client/target"
	"apus/impl/iam/directory"
	"apus/impl/swift"
)

const (
	// DefaultLimit is the default limit of a backlog, in events.
	DefaultLimit = 1_000_000
	// MaxTargets limits the number of targets, because each proxy checks each of them.
	MaxTargets = 100
	// MinRate is the lowest limit on the bytes per second of replication. Below it, concurrent copies would time out.
	MinRate = 128 << 10
)

// Target is a webhook, a message broker or an S3 store that an administrator has registered.
type Target struct {
	Name string `json:"name"`
	target.Config
	// Accounts lists the Swift accounts whose buckets may get a rule for it, or has "*".
	Accounts []string `json:"accounts,omitempty"`
	Limit    int64    `json:"limit,omitempty"`
	// Replicates reports that it is an S3 store. Rate limits the bytes per second that it gets, unless it is 0.
	Replicates bool  `json:"replicates,omitempty"`
	Rate       int64 `json:"rate,omitempty"`
	// Moved is when such a store has last got another address or access key, which may lead to other buckets.
	Moved swift.Timestamp `json:"moved,omitzero"`
	// Removed marks what is left of a removed target. Rules may still name it. Their events are discarded, and their versions stay pending.
	Removed bool `json:"removed,omitempty"`
}

// isFull reports whether a backlog of this size has reached the target's limit, so that writes with events for the target
// are refused. A target of replication has no limit.
func (t Target) isFull(backlog int64) bool { return t.Limit > 0 && backlog >= t.Limit }

// Serves reports whether an account's buckets may have rules for the target.
func (t Target) Serves(account string) bool {
	return !t.Removed && (slices.Contains(t.Accounts, account) || slices.Contains(t.Accounts, "*"))
}

var validName = regexp.MustCompile(`^[a-z0-9_][a-z0-9_.-]{0,63}$`)

// IsTargetName reports whether a name in lower case is valid for a target.
func IsTargetName(name string) bool { return validName.MatchString(name) }

func recordOf(name string) directory.Name { return directory.Name{Kind: directory.Target, Name: name} }

// targetOf decodes the target in a record. If the record does not exist, it returns a target that is marked as removed.
func targetOf(r *directory.Record) (t Target, err error) {
	if !r.Exists() {
		return Target{Name: r.Name.Name, Removed: true}, nil
	}
	return t, json.Unmarshal([]byte(r.Document), &t)
}

// directory returns the store of the targets' records.
func (j *Journal) directory() directory.Store {
	return j.iam.Store(j.Request("GET", swift.Path{Account: swift.IdentitiesAccount}))
}

// targets returns all targets, with the removed ones.
func (j *Journal) targets(ctx context.Context) (all []Target, err error) {
	for marker, more := "", true; more; more = marker != "" {
		var records []*directory.Record
		if records, marker, err = j.directory().List(ctx, recordOf(""), marker, MaxTargets); err != nil {
			return nil, err
		}
		for _, r := range records {
			t, err := targetOf(r)
			if err != nil {
				return nil, err
			}
			all = append(all, t)
		}
	}
	return all, nil
}

// Target reads the record of a target.
func (j *Journal) Target(ctx context.Context, name string) (Target, error) {
	r, err := j.directory().Get(ctx, recordOf(name))
	if err != nil {
		return Target{}, err
	}
	return targetOf(r)
}
