package s3api

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"

	"apus/impl/notify"
	"apus/impl/s3/chunks"
	"apus/impl/s3/document"
	"apus/impl/s3/notification"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// maxNotification limits the size of a notification configuration.
	maxNotification = 64 << 10
	// maxRules is Amazon's limit on the rules of a bucket.
	maxRules = 100
	// maxRuleField limits the ID, ARN, prefix and suffix of a rule.
	maxRuleField = 1024
)

// notificationHandler serves the notification operations. Package notify applies the rules.
type notificationHandler struct {
	call   *call
	config *bucketConfig
	auth   *authorizer
}

func (h *notificationHandler) getBucketNotification() (*web.Response, error) {
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	text, err := h.config.readSetting(notify.RulesSysmeta)
	var rules []notification.Rule
	if err == nil && text != "" {
		err = decodeSetting(text, &rules)
	}
	if err != nil {
		return nil, err
	}
	kinds := []string{notification.Topic, notification.Queue, notification.CloudFunction} // in Amazon's order
	slices.SortStableFunc(rules, func(a, b notification.Rule) int {
		return cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind))
	})
	return xmlResponse(notification.Document{Rules: rules})
}

// putBucketNotification replaces the bucket's notification rules; an empty configuration removes them. The ARN of each
// rule must name a target, which is a receiver of events that an administrator has registered for the account.
func (h *notificationHandler) putBucketNotification() (*web.Response, error) {
	c := h.call
	if err := c.checkBucket(); err != nil {
		return nil, err
	}
	text, err := c.readDocument(maxNotification)
	if err != nil {
		return nil, err
	}
	rules, err := parseRules(text)
	if err != nil {
		return nil, err
	} else if len(rules) == 0 {
		return h.config.writeSetting(notify.RulesSysmeta, "", http.StatusOK)
	} else if !c.services.hasTargets() {
		return nil, errNoNotifications()
	}
	targets := map[string]string{}
	for i := range rules {
		r := &rules[i]
		if targets[r.ARN] == "" {
			if targets[r.ARN], err = c.services.Notifier.TargetOf(c.ctx, c.account(), r.ARN); err != nil {
				c.client.Meta.Log.Error("cannot read the record of a target", "err", err)
				return nil, s3err.ServiceUnavailable.New()
			}
		}
		if r.Target, r.Region = targets[r.ARN], c.signing.Region; r.Target == "" {
			return nil, s3err.Argument(r.Kind, r.ARN, "Unable to validate the following destination configurations: this account has no target with that ARN. "+
				"An administrator registers one with: apus target add")
		} else if err := checkOverlap(r, rules[:i]); err != nil {
			return nil, err
		}
	}
	stored := encodeSetting(rules)
	if len(stored) > chunks.MaxLength {
		return nil, s3err.InvalidArgument.WithMessage("The rules take %d bytes to store, and the limit is %d. Use fewer or shorter ones.", len(stored), chunks.MaxLength)
	}
	return h.config.writeSetting(notify.RulesSysmeta, stored, http.StatusOK)
}

// checkOverlap returns an error if one event could match both r and one of the other rules. Amazon never allows that.
// MinIO does if the targets differ, so two rules with MinIO's ARNs may overlap in that case.
func checkOverlap(r *notification.Rule, others []notification.Rule) error {
	for _, other := range others {
		if mayOverlap := r.IsMinIO() && other.IsMinIO() && r.Target != other.Target; !mayOverlap && r.Overlaps(&other) {
			return s3err.InvalidArgument.WithMessage("Configurations overlap. The rules %q and %q have an event type in common, "+
				"so they need prefixes or suffixes that no key has both of.", other.ID, r.ID)
		}
	}
	return nil
}

func errNoNotifications() error {
	return s3err.NotImplemented.WithMessage("Event notifications need the iam filter in this proxy's pipeline.")
}

// parseRules parses a notification configuration.
func parseRules(text []byte) (rules []notification.Rule, err error) {
	doc, err := document.Parse(text, "NotificationConfiguration")
	switch {
	case err != nil:
		return nil, err
	case len(doc.Children) > maxRules:
		return nil, s3err.InvalidArgument.WithMessage("The configuration has %d rules, and the limit is %d.", len(doc.Children), maxRules)
	}
	for _, e := range doc.Children {
		r, err := parseRule(e)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(rules, func(earlier notification.Rule) bool { return earlier.ID == r.ID }) {
			return nil, s3err.Argument("Id", r.ID, "Each rule needs an ID of its own.")
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// parseRule parses a TopicConfiguration, QueueConfiguration or CloudFunctionConfiguration element. The rule's Kind, such
// as "Queue", is also the name of the child element that holds the ARN. A rule without an ID gets a random one.
func parseRule(e *document.Element) (r notification.Rule, err error) {
	r.Kind = strings.TrimSuffix(e.Name, "Configuration")
	r.ID, r.ARN = cmp.Or(e.TrimmedValue("Id"), rand.Text()), e.TrimmedValue(r.Kind)
	if e.Child(r.Kind) == nil || e.All("Event") == nil {
		return r, s3err.MalformedXML.New()
	}
	for _, event := range e.All("Event") {
		r.Events = append(r.Events, strings.TrimSpace(event.Text))
	}
	if filter := e.Child("Filter"); filter != nil {
		if err := parseFilter(filter, &r); err != nil {
			return r, err
		}
	}
	if notification.TargetNames(r.ARN) == nil {
		return r, s3err.Argument(r.Kind, r.ARN[:min(len(r.ARN), maxRuleField)], "The ARN is invalid. Use arn:aws:sqs:REGION:ACCOUNT:TARGET or arn:minio:sqs::TARGET:TYPE.")
	}
	return r, checkRule(&r)
}

// parseFilter sets the prefix and the suffix of r from a Filter element. Each may be given only once.
func parseFilter(filter *document.Element, r *notification.Rule) error {
	key := filter.Child("S3Key")
	if key == nil {
		return nil
	}
	fields := map[string]*string{"prefix": &r.Prefix, "suffix": &r.Suffix}
	for _, rule := range key.Children {
		name := strings.ToLower(rule.TrimmedValue("Name"))
		if fields[name] == nil {
			return s3err.Argument("FilterRule.Name", name, "A filter can have one rule named prefix, and one named suffix.")
		}
		*fields[name], _ = rule.Value("Value")
		delete(fields, name)
	}
	return nil
}

// checkRule returns an error if a rule is too large, or names events that apus never sends. MinIO's clients ask for
// s3:ObjectAccessed events by default, so those are tolerated if the rule also names an event that is sent. That applies
// to rules with MinIO's ARNs, and to those of ListenBucketNotification, which have no ARN.
func checkRule(r *notification.Rule) error {
	if max(len(r.ID), len(r.ARN), len(r.Prefix), len(r.Suffix)) > maxRuleField || len(r.Events) > maxRules {
		return s3err.InvalidArgument.WithMessage("The ID, ARN, prefix and suffix of a rule can have %d bytes each, and it can have %d events.", maxRuleField, maxRules)
	}
	isSent := func(pattern string) bool {
		return strings.HasPrefix(pattern, "s3:") && slices.ContainsFunc(notification.Names(), func(n notification.Name) bool { return n.In(pattern) })
	}
	for _, pattern := range r.Events {
		isRead := strings.HasPrefix(pattern, "s3:ObjectAccessed:") && (r.IsMinIO() || r.ARN == "") && slices.ContainsFunc(r.Events, isSent)
		if !isSent(pattern) && !isRead {
			return s3err.Argument("Event", pattern[:min(len(pattern), maxRuleField)], "The event is not supported for notifications. "+
				"Use s3:ObjectCreated:*, s3:ObjectRemoved:*, s3:ObjectTagging:*, s3:LifecycleExpiration:* or one of their events.")
		}
	}
	return nil
}

// nameEvent tells the journaling filter which S3 event to record for the sub-request r. The method alone does not show
// that: a PUT can also be a copy or the completion of a multipart upload, for example.
func nameEvent(r *web.Request, name notification.Name) {
	r.Header.Set(swift.BackendEvent, string(name))
}
