package mc

import (
	"context"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/client/s3"
	"apus/impl/s3/document"
	"apus/impl/s3/notification"
)

// eventOptions are the flags of "mc event".
type eventOptions struct {
	events, prefix, suffix string
	force                  bool
}

func (s *session) eventFlags(f *pflag.FlagSet) {
	f.StringVar(&s.event.events, "event", "", "")
	f.StringVar(&s.event.prefix, "prefix", "", "")
	f.StringVar(&s.event.suffix, "suffix", "", "")
	f.BoolVar(&s.event.force, "force", false, "")
}

const readEvents = "s3:ObjectAccessed:*"

// eventTypes has the values of --event. apus has no events for those that are empty.
var eventTypes = map[string]string{"put": "s3:ObjectCreated:*", "delete": "s3:ObjectRemoved:*", "get": readEvents, "replica": "", "ilm": "", "scanner": ""}

// newRule returns the rule that the flags describe, and the values of --event for which apus sends nothing.
func (o eventOptions) newRule(arn string) (r notification.Rule, unsent []string, err error) {
	if fields := strings.Split(arn, ":"); len(fields) < 6 || fields[0] != "arn" {
		return r, nil, usagef("%q is not an ARN, such as arn:minio:sqs::ID:webhook", arn)
	}
	r = notification.Rule{Kind: notification.KindOf(arn), ARN: arn, Prefix: o.prefix, Suffix: o.suffix}
	names := strings.Split(o.events, ",")
	if o.events == "" {
		names = []string{"put", "delete", "get"}
	}
	for _, name := range names {
		event, ok := eventTypes[name]
		if !ok {
			return r, nil, usagef("%q is not an event; use put, delete or both, separated by a comma", name)
		} else if o.events != "" && (event == "" || event == readEvents) {
			unsent = append(unsent, name)
		}
		if event != "" && (event != readEvents || strings.HasPrefix(arn, "arn:minio:")) { // the server refuses it for Amazon's ARNs
			r.Events = append(r.Events, event)
		}
	}
	if len(unsent) == len(names) {
		return r, nil, usagef("--event %s selects nothing, because apus sends only the events put and delete", o.events)
	}
	return r, unsent, nil
}

// readRules returns a bucket and its rules. As in MinIO's client, a key after the bucket is ignored.
func (s *session) readRules(ctx context.Context, operand string) (target, []notification.Rule, error) {
	t, err := s.bucket(ctx, operand)
	if err != nil {
		return t, nil, err
	}
	var n notification.Document
	text, err := t.at("").setting(ctx, "notification")
	if err == nil {
		err = document.Unmarshal(text, &n)
	}
	return t.at(""), n.Rules, err
}

func (t target) writeRules(ctx context.Context, rules []notification.Rule) error {
	text, err := xml.Marshal(notification.Document{Rules: rules})
	if err == nil {
		err = t.setSetting(ctx, "notification", text)
	}
	return err
}

func (s *session) addEvent(ctx context.Context, args []string) error {
	r, unsent, err := s.event.newRule(args[1])
	if err != nil {
		return err
	}
	t, rules, err := s.readRules(ctx, args[0])
	if err != nil {
		return err
	}
	err = t.writeRules(ctx, append(rules, r))
	if overlaps := s3.HasCode(err, "InvalidArgument") && strings.Contains(err.Error(), "Configurations overlap"); overlaps && s.mayExist {
		s.report(nil, "Kept the existing rule that overlaps with this one for %s", args[1])
		return nil
	} else if err != nil {
		return err
	}
	if s.report(nil, "Successfully added %s", args[1]); unsent != nil {
		s.warn("apus sends no events for %s.", strings.Join(unsent, ", "))
	}
	return nil
}

func (s *session) listEvents(ctx context.Context, args []string) error {
	_, rules, err := s.readRules(ctx, args[0])
	for _, r := range rules {
		switch {
		case len(args) > 1 && r.ARN != args[1]:
		case s.json:
			s.show(fields{
				"status": "success", "id": r.ID, "arn": r.ARN, "event": r.Events, "prefix": r.Prefix, "suffix": r.Suffix,
			}, "")
		default:
			var filters []string
			if r.Prefix != "" {
				filters = append(filters, fmt.Sprintf("prefix=%q", r.Prefix))
			}
			if r.Suffix != "" {
				filters = append(filters, fmt.Sprintf("suffix=%q", r.Suffix))
			}
			s.show(nil, "%s   %s   Filter: %s", r.ARN, strings.Join(r.Events, ","), strings.Join(filters, " "))
		}
	}
	return err
}

// selectRules returns a test for the rules that "mc event remove" names: all, those of an ARN, or the one that the flags describe.
func (o eventOptions) selectRules(arn string) (func(notification.Rule) bool, error) {
	switch hasFilter := o.events+o.prefix+o.suffix != ""; {
	case arn == "" && (hasFilter || !o.force):
		return nil, usagef("name an ARN, or remove all rules of the bucket with only --force")
	case !hasFilter:
		return func(r notification.Rule) bool { return arn == "" || r.ARN == arn }, nil
	}
	want, _, err := o.newRule(arn)
	return func(r notification.Rule) bool {
		sameEvents := slices.Equal(slices.Sorted(slices.Values(r.Events)), slices.Sorted(slices.Values(want.Events)))
		sameKeys := r.Prefix == o.prefix && r.Suffix == o.suffix
		return r.ARN == arn && sameEvents && sameKeys
	}, err
}

func (s *session) removeEvents(ctx context.Context, args []string) error {
	arn := strings.Join(args[1:], "")
	selects, err := s.event.selectRules(arn)
	if err != nil {
		return err
	}
	t, rules, err := s.readRules(ctx, args[0])
	if err != nil {
		return err
	} else if !slices.ContainsFunc(rules, selects) && !s.event.force {
		return fmt.Errorf(`%s has no such rule; "mc event ls" shows its rules, and --force accepts a missing one`, t)
	}
	if err = t.writeRules(ctx, slices.DeleteFunc(rules, selects)); err == nil {
		s.report(nil, "%s", strings.TrimSpace("Successfully removed "+arn))
	}
	return err
}
