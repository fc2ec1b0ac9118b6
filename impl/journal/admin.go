package journal

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"apus/impl/client/target"
	"apus/impl/iam"
	"apus/impl/iam/directory"
	"apus/impl/queue/rows"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
)

// discardPage is the number of events that one DiscardEvents removes.
const discardPage = 5000

// Admin is the API with which administrators manage the targets.
type Admin struct {
	Journal *Journal
	// Account names an account whose administrators may use the API. If it is empty, only reseller administrators may.
	Account string
}

var _ iam.Operations = Admin{}

// Actions implements iam.Operations. Target is the name of a target, in any case.
//
//	PutTarget         registers or replaces one, from Target, Url, Token, Ca, Limit, Rate and Accounts, a list separated by commas
//	GetTargetChanges  checks the parameters of PutTarget, and returns the names of the settings that it would change
//	GetTarget         returns the [TargetDetails] of Target
//	ListTargets       returns their [Report]s
//	DiscardEvents     removes some of the events of Target that were queued before the time Before, and returns [Discarded]
//	DeleteTarget      removes Target, if it has no events to deliver
func (Admin) Actions() []string {
	return []string{"PutTarget", "GetTargetChanges", "GetTarget", "ListTargets", "DiscardEvents", "DeleteTarget"}
}

// AdminAccount implements iam.Operations.
func (a Admin) AdminAccount() string { return a.Account }

// Run implements iam.Operations.
func (a Admin) Run(ctx context.Context, action string, params url.Values, _ string) (any, error) {
	j := a.Journal
	if action == "ListTargets" {
		return j.listTargets(ctx)
	}
	name := strings.ToLower(params.Get("Target"))
	if !validName.MatchString(name) {
		return nil, iamapi.Errorf("ValidationError", "The name %.64q is invalid; a target's has 1 to 64 letters, digits and _.- and begins with neither . nor -.", name)
	}
	if !strings.HasPrefix(action, "Get") {
		defer j.ReloadTargets()
	}
	switch action {
	case "PutTarget":
		return j.putTarget(ctx, name, params)
	case "GetTargetChanges":
		return j.targetChanges(ctx, name, params)
	}
	t, err := j.Target(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case t.Removed && t.Replicates:
		return nil, iamapi.Errorf("NoSuchEntity", "The target %q has been removed. It is listed for as long as rules give it a backlog.", name)
	case t.Removed:
		return nil, iamapi.Errorf("NoSuchEntity", "There is no target %q.", name)
	case action == "GetTarget":
		return TargetDetails{HasLongerURL: t.URL != t.Address(), HasToken: t.Token != "", CA: t.CA}, nil
	case action == "DiscardEvents" && t.Replicates:
		return nil, iamapi.Errorf("ValidationError", "The backlog of %q is one of replication, and its versions would count as copied. Delete the buckets' rules instead.", name)
	case action == "DiscardEvents":
		return j.discard(ctx, t, params.Get("Before"))
	}
	return struct{}{}, j.deleteTarget(ctx, t)
}

// deleteTarget marks a target as removed, unless it has a backlog. The record stays, without the secrets, because the
// rules of buckets may still name the target.
func (j *Journal) deleteTarget(ctx context.Context, t Target) error {
	r, _, err := j.report(ctx, t)
	switch {
	case err != nil:
		return err
	case r.Backlog > 0 && t.Replicates:
		return iamapi.Errorf("OperationFailed", "The target %q has a backlog of %d writes. Wait until they are copied, or delete the buckets' replication rules.", t.Name, r.Backlog)
	case r.Backlog > 0:
		return iamapi.Errorf("DeleteConflict", "The target %q has a backlog of %d events. Wait until they are delivered, or discard them.", t.Name, r.Backlog)
	}
	left := Target{Name: t.Name, Replicates: t.Replicates, Removed: true}
	if t.Replicates {
		left.URL = t.Identity()
	}
	return j.storeTarget(ctx, &left)
}

// TargetDetails is what a target's Report lacks, without the secrets.
type TargetDetails struct {
	// HasLongerURL reports that the URL has more than the address, which may be secret.
	HasLongerURL, HasToken bool
	CA                     string
}

// putTarget registers or replaces a target, and returns its settings without the secrets.
func (j *Journal) putTarget(ctx context.Context, name string, params url.Values) (any, error) {
	t, err := j.parseTarget(ctx, name, params)
	if err == nil {
		err = j.storeTarget(ctx, &t)
	}
	return t.settings(), err
}

// targetChanges is the dry run of putTarget. It returns the names of the settings that would change, such as "url".
func (j *Journal) targetChanges(ctx context.Context, name string, params url.Values) (changes []string, err error) {
	t, err := j.parseTarget(ctx, name, params)
	if err != nil {
		return nil, err
	}
	old, err := j.Target(ctx, name)
	sorted := func(list []string) []string { return slices.Sorted(slices.Values(list)) }
	for setting, same := range map[string]bool{
		"url": t.URL == old.URL, "token": t.Token == old.Token, "ca": strings.TrimSpace(t.CA) == strings.TrimSpace(old.CA),
		"accounts": slices.Equal(sorted(t.Accounts), sorted(old.Accounts)), "limit": t.Limit == old.Limit, "rate": t.Rate == old.Rate,
	} {
		if !same {
			changes = append(changes, setting)
		}
	}
	return sorted(changes), err
}

// parseTarget builds a target from the parameters of PutTarget. It returns an error if they are invalid, or if
// admitTarget refuses the name.
func (j *Journal) parseTarget(ctx context.Context, name string, params url.Values) (Target, error) {
	t := Target{Name: name, URL: params.Get("Url"), Token: params.Get("Token"), CA: params.Get("Ca")}
	t.Replicates = t.Type() == target.Store
	if err := t.setLimits(params.Get("Limit"), params.Get("Rate")); err != nil {
		return t, err
	}
	for account := range strings.SplitSeq(params.Get("Accounts"), ",") {
		account = strings.TrimSpace(account)
		if account == "" {
			return t, iamapi.Errorf("ValidationError", "A target needs the accounts whose buckets may use it, separated by commas, or * for all.")
		}
		if strings.ContainsFunc(account, unicode.IsControl) {
			return t, iamapi.Errorf("ValidationError", "The account %.64q has a control character; remove it.", account)
		}
		if account != "*" {
			account = j.iam.SwiftAccount(account)
		}
		t.Accounts = append(t.Accounts, account)
	}
	if err := target.Check(j.host, t.Config); err != nil {
		return t, iamapi.Errorf("ValidationError", "The target %q is invalid: %v.", name, err)
	}
	return t, j.admitTarget(ctx, name, t.Replicates)
}

// setLimits parses the limit that applies to the target's type.
func (t *Target) setLimits(limit, rate string) (err error) {
	switch {
	case t.Replicates && limit != "":
		return iamapi.Errorf("ValidationError", "The backlog of replication has no limit; omit it.")
	case !t.Replicates && rate != "":
		return iamapi.Errorf("ValidationError", "Only an S3 store has a rate; omit it.")
	case t.Replicates:
		if t.Rate, err = strconv.ParseInt(cmp.Or(rate, "0"), 10, 64); err != nil || t.Rate != 0 && t.Rate < MinRate {
			return iamapi.Errorf("ValidationError", "The rate %.32q is invalid; use at least %d bytes per second, or omit it.", rate, MinRate)
		}
		return nil
	}
	if t.Limit, err = strconv.ParseInt(cmp.Or(limit, strconv.Itoa(DefaultLimit)), 10, 64); err != nil || t.Limit < 1 {
		return iamapi.Errorf("ValidationError", "The limit %.32q is invalid; use a number of events from 1 up.", limit)
	}
	return nil
}

// admitTarget checks that a target may be registered under a name. A name cannot change between events and replication,
// even after its target was removed, and a new target must not exceed MaxTargets.
func (j *Journal) admitTarget(ctx context.Context, name string, replicates bool) error {
	all, err := j.targets(ctx)
	if slices.ContainsFunc(all, func(t Target) bool { return t.Name == name && t.Replicates != replicates }) { // rules may still name it
		return iamapi.Errorf("ValidationError", "The name %q cannot change between a target of events and one of replication; use another.", name)
	}
	all = slices.DeleteFunc(all, func(t Target) bool { return t.Removed })
	switch {
	case err != nil, slices.ContainsFunc(all, func(t Target) bool { return t.Name == name }):
		return err
	case len(all) >= MaxTargets:
		return iamapi.Errorf("LimitExceeded", "A cluster can have %d targets; remove one first.", MaxTargets)
	}
	return nil
}

// storeTarget writes the record of a target. If an S3 store gets another address or access key, it sets t.Moved to the
// current time, because earlier copies may not be in the store that the target now leads to. Otherwise Moved keeps its
// stored value.
func (j *Journal) storeTarget(ctx context.Context, t *Target) error {
	_, err := j.directory().Update(ctx, recordOf(t.Name), func(r *directory.Record) error {
		old, _ := targetOf(r) // a damaged one can be replaced
		t.Moved = old.Moved
		if old.Replicates && old.Identity() != t.Identity() {
			t.Moved = swift.TimestampOf(j.host.Clock.Now())
		}
		text, _ := json.Marshal(t) // plain data
		r.ID, r.Document = cmp.Or(r.ID, RandomName()), string(text)
		return nil
	})
	return err
}

// listTargets returns a fresh report for each target. It includes a removed target of replication that still has a
// backlog.
func (j *Journal) listTargets(ctx context.Context) ([]Report, error) {
	targets, err := j.targets(ctx)
	reports := []Report{}
	for _, t := range slices.DeleteFunc(targets, func(t Target) bool { return t.Removed && !t.Replicates }) {
		r, _, err := j.report(ctx, t)
		if err != nil {
			return nil, fmt.Errorf("the queue of the target %q: %w", t.Name, err)
		}
		if !r.removed {
			reports = append(reports, r)
		}
	}
	return reports, err
}

// Discarded is the result of DiscardEvents.
type Discarded struct {
	Events int
	// Before is empty after the last page. Otherwise the next call passes it.
	Before string `json:",omitempty"`
}

// discard removes one page of a target's backlog, so that no request takes long. The client repeats the call with the
// Before of the last result, until that is empty. Before is the time of the first call, so events that are queued later
// are kept.
func (j *Journal) discard(ctx context.Context, t Target, before string) (Discarded, error) {
	now, q := j.host.Clock.Now(), j.Queue(t.Name)
	end, err := swift.ParseTimestamp(cmp.Or(before, swift.TimestampOf(now).Normal()))
	if err != nil {
		return Discarded{}, iamapi.Errorf("ValidationError", "Before %.32q is invalid; omit it, or pass that of the last result.", before)
	}
	ranges := []rows.Range{{Prefix: LaterPrefix}, {Before: end.Normal()}, {Prefix: RetryPrefix, Before: RetryPrefix + end.Normal()}}
	if before != "" { // the name of a doubt does not show whether it is from before the first call
		ranges = ranges[1:]
	}
	for _, r := range ranges {
		r.Limit = discardPage
		page, err := q.List(ctx, r)
		if err != nil {
			return Discarded{}, err
		}
		if len(page.Rows) > 0 {
			return Discarded{len(page.Rows), end.Normal()}, q.Remove(ctx, now, page.Rows...)
		}
	}
	return Discarded{}, nil
}
