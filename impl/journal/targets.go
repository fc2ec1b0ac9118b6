package journal

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"apus/impl/client/target"
	"apus/impl/iam"
	"apus/impl/iam/directory"
	"apus/impl/middleware"
	"apus/impl/queue/rows"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/notification"
	"apus/impl/swift"
)

const (
	// DefaultLimit is the default limit of a backlog, in events.
	DefaultLimit = 1_000_000
	// MaxTargets limits the number of targets, because each proxy checks each of them.
	MaxTargets = 100
	// MinRate is the lowest limit on the bytes per second of replication. Below it, concurrent copies would time out.
	MinRate = 128 << 10
	// discardPage is the number of events that one DiscardEvents removes.
	discardPage = 5000
)

// Target is a destination that an administrator has registered.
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

// isFull reports whether a backlog refuses writes. That of replication never does.
func (t Target) isFull(backlog int64) bool { return t.Limit > 0 && backlog >= t.Limit }

func (t Target) serves(account string) bool {
	return !t.Removed && (slices.Contains(t.Accounts, account) || slices.Contains(t.Accounts, "*"))
}

var validName = regexp.MustCompile(`^[a-z0-9_][a-z0-9_.-]{0,63}$`)

// IsTargetName reports whether a name in lower case is valid for a target.
func IsTargetName(name string) bool { return validName.MatchString(name) }

func recordOf(name string) directory.Name { return directory.Name{Kind: directory.Target, Name: name} }

// targetOf returns the target in a record. One that has never existed counts as removed.
func targetOf(r *directory.Record) (t Target, err error) {
	if !r.Exists() {
		return Target{Name: r.Name.Name, Removed: true}, nil
	}
	return t, json.Unmarshal([]byte(r.Document), &t)
}

// targets returns all targets, with the removed ones.
func (s *Service) targets(ctx context.Context) (all []Target, err error) {
	for marker, more := "", true; more; more = marker != "" {
		var records []*directory.Record
		if records, marker, err = s.directory().List(ctx, recordOf(""), marker, MaxTargets); err != nil {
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

func (s *Service) target(ctx context.Context, name string) (Target, error) {
	r, err := s.directory().Get(ctx, recordOf(name))
	if err != nil {
		return Target{}, err
	}
	return targetOf(r)
}

// Resolve returns the name of the target that an ARN stands for, or "" if the account may use none.
func (s *Service) Resolve(ctx context.Context, account, arn string) (string, error) {
	for _, name := range notification.TargetNames(arn) {
		if name = strings.ToLower(name); !validName.MatchString(name) {
			continue
		}
		t, err := s.target(ctx, name)
		if err != nil || t.serves(account) && !t.Replicates {
			return t.Name, err
		}
	}
	return "", nil
}

// MayReplicate reports whether an account's buckets may have replication rules for a target.
func (s *Service) MayReplicate(ctx context.Context, account, name string) (bool, error) {
	if !validName.MatchString(name) {
		return false, nil
	}
	t, err := s.target(ctx, name)
	return t.serves(account) && t.Replicates, err
}

var _ iam.Operations = (*Service)(nil)

// Actions implements iam.Operations. Target is the name of a target, in any case.
//
//	PutTarget         registers or replaces one, from Target, Url, Token, Ca, Limit, Rate and Accounts, a list separated by commas
//	GetTargetChanges  checks the parameters of PutTarget, and returns the names of the settings that it would change
//	GetTarget         returns the [TargetDetails] of Target
//	ListTargets       returns their [Report]s
//	DiscardEvents     removes some of the events of Target that were queued before the time Before, and returns [Discarded]
//	DeleteTarget      removes Target, if it has no events to deliver
func (s *Service) Actions() []string {
	return []string{"PutTarget", "GetTargetChanges", "GetTarget", "ListTargets", "DiscardEvents", "DeleteTarget"}
}

// AdminAccount names an account whose administrators manage targets too. Only an all-in-one cluster provides one.
type AdminAccount string

// AdminAccount implements iam.Operations. Without a provided [AdminAccount], only reseller administrators manage targets.
func (s *Service) AdminAccount() string { return string(middleware.Provided[AdminAccount](s.provided)) }

// Run implements iam.Operations.
func (s *Service) Run(ctx context.Context, action string, params url.Values, _ string) (any, error) {
	if action == "ListTargets" {
		return s.listTargets(ctx)
	}
	name := strings.ToLower(params.Get("Target"))
	if !validName.MatchString(name) {
		return nil, iamapi.Errorf("ValidationError", "The name %.64q is invalid; a target's has 1 to 64 letters, digits and _.- and begins with neither . nor -.", name)
	}
	if !strings.HasPrefix(action, "Get") {
		defer s.targetsChanged.notify()
	}
	if action == "PutTarget" {
		return s.putTarget(ctx, name, params)
	} else if action == "GetTargetChanges" {
		return s.targetChanges(ctx, name, params)
	}
	t, err := s.target(ctx, name)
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
		return s.discard(ctx, t, params.Get("Before"))
	}
	if r, _, err := s.report(ctx, t); err != nil {
		return nil, err
	} else if r.Backlog > 0 && t.Replicates {
		return nil, iamapi.Errorf("OperationFailed", "The target %q has a backlog of %d writes. Wait until they are copied, or delete the buckets' replication rules.", name, r.Backlog)
	} else if r.Backlog > 0 {
		return nil, iamapi.Errorf("DeleteConflict", "The target %q has a backlog of %d events. Wait until they are delivered, or discard them.", name, r.Backlog)
	}
	left := Target{Name: name, Replicates: t.Replicates, Removed: true}
	if t.Replicates {
		left.URL = t.Identity()
	}
	return struct{}{}, s.storeTarget(ctx, &left)
}

// TargetDetails is what a target's Report lacks, without the secrets.
type TargetDetails struct {
	// HasLongerURL reports that the URL has more than the address, which may be secret.
	HasLongerURL, HasToken bool
	CA                     string
}

func (s *Service) putTarget(ctx context.Context, name string, params url.Values) (any, error) {
	t, err := s.parseTarget(ctx, name, params)
	if err == nil {
		err = s.storeTarget(ctx, &t)
	}
	return t.settings(), err
}

func (s *Service) targetChanges(ctx context.Context, name string, params url.Values) (changes []string, err error) {
	t, err := s.parseTarget(ctx, name, params)
	if err != nil {
		return nil, err
	}
	old, err := s.target(ctx, name)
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

// parseTarget returns the target in the parameters of PutTarget, if the cluster can have it.
func (s *Service) parseTarget(ctx context.Context, name string, params url.Values) (Target, error) {
	t := Target{Name: name, URL: params.Get("Url"), Token: params.Get("Token"), CA: params.Get("Ca")}
	t.Replicates = t.Type() == target.Store
	if err := t.setLimits(params.Get("Limit"), params.Get("Rate")); err != nil {
		return t, err
	}
	for account := range strings.SplitSeq(params.Get("Accounts"), ",") {
		if account = strings.TrimSpace(account); account == "" {
			return t, iamapi.Errorf("ValidationError", "A target needs the accounts whose buckets may use it, separated by commas, or * for all.")
		} else if strings.ContainsFunc(account, unicode.IsControl) {
			return t, iamapi.Errorf("ValidationError", "The account %.64q has a control character; remove it.", account)
		} else if account != "*" {
			account = s.iam().SwiftAccount(account)
		}
		t.Accounts = append(t.Accounts, account)
	}
	if err := target.Check(s.host, t.Config); err != nil {
		return t, iamapi.Errorf("ValidationError", "The target %q is invalid: %v.", name, err)
	}
	return t, s.admitTarget(ctx, name, t.Replicates)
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

// admitTarget returns an error if a name is that of a new target, and the cluster cannot have one now.
func (s *Service) admitTarget(ctx context.Context, name string, replicates bool) error {
	all, err := s.targets(ctx)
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

// storeTarget stores a target, and sets its Moved.
func (s *Service) storeTarget(ctx context.Context, t *Target) error {
	_, err := s.directory().Update(ctx, recordOf(t.Name), func(r *directory.Record) error {
		old, _ := targetOf(r) // a damaged one can be replaced
		if t.Moved = old.Moved; old.Replicates && old.Identity() != t.Identity() {
			t.Moved = swift.TimestampOf(s.host.Clock.Now())
		}
		text, _ := json.Marshal(t) // plain data
		r.ID, r.Document = cmp.Or(r.ID, randomName()), string(text)
		return nil
	})
	return err
}

func (s *Service) listTargets(ctx context.Context) ([]Report, error) {
	targets, err := s.targets(ctx)
	reports := []Report{}
	for _, t := range slices.DeleteFunc(targets, func(t Target) bool { return t.Removed && !t.Replicates }) {
		r, _, err := s.report(ctx, t)
		if err != nil {
			return nil, fmt.Errorf("the queue of the target %q: %w", t.Name, err)
		} else if !r.removed {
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

// discard removes one page, so that no request takes long. The first call fixes the end.
func (s *Service) discard(ctx context.Context, t Target, before string) (Discarded, error) {
	now, q := s.host.Clock.Now(), s.queue(t.Name)
	end, err := swift.ParseTimestamp(cmp.Or(before, swift.TimestampOf(now).Normal()))
	if err != nil {
		return Discarded{}, iamapi.Errorf("ValidationError", "Before %.32q is invalid; omit it, or pass that of the last result.", before)
	}
	ranges := []rows.Range{{Prefix: laterPrefix}, {Before: end.Normal()}, {Prefix: retryPrefix, Before: retryPrefix + end.Normal()}}
	if before != "" { // the name of a doubt does not show whether it is from before the first call
		ranges = ranges[1:]
	}
	for _, r := range ranges {
		r.Limit = discardPage
		if page, err := q.List(ctx, r); err != nil {
			return Discarded{}, err
		} else if len(page.Rows) > 0 {
			return Discarded{len(page.Rows), end.Normal()}, q.Remove(ctx, now, page.Rows...)
		}
	}
	return Discarded{}, nil
}
