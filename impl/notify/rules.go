package notify

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/s3/chunks"
	"apus/impl/s3/notification"
	"apus/impl/swift"
)

const (
	// RulesSysmeta holds the rules of a bucket.
	RulesSysmeta = "X-Container-Sysmeta-Notification"
	rulesKey     = "notification"
	listenerKey  = rulesKey + "-listener-"
)

// Recipient gets some events of a bucket. It is one of the bucket's rules, or a proxy that has listeners for the bucket.
type Recipient struct {
	rule  *notification.Rule
	proxy string
}

// selects reports whether the recipient gets an event. A proxy with listeners gets all events, and filters them itself.
func (r Recipient) selects(n notification.Name, key string) bool {
	return r.rule == nil || r.rule.Selects(n, key)
}

// same reports whether two recipients are the same proxy or the same rule, even if the rule's events or filter have
// changed.
func (r Recipient) same(o Recipient) bool {
	if r.rule == nil || o.rule == nil {
		return r == o
	}
	return r.rule.ID == o.rule.ID && r.rule.ARN == o.rule.ARN && r.rule.Target == o.rule.Target
}

// Recipients returns the recipients of a bucket's events: its notification rules, and the proxies whose subscriptions for
// listeners have not expired. Both are in the bucket's sysmeta.
func (s *Service) Recipients(bucket *info.ContainerInfo) (all []Recipient, err error) {
	if !chunks.HasKeyPrefix(bucket.Sysmeta, rulesKey) {
		return nil, nil
	}
	if text := chunks.JoinSysmeta(bucket.Sysmeta, rulesKey); text != "" {
		rules, err := s.parsed.Get("", text, func() (*[]notification.Rule, int, error) {
			rules := new([]notification.Rule)
			return rules, len(text), json.Unmarshal([]byte(swift.Unquote(text)), rules)
		})
		if err != nil {
			return nil, fmt.Errorf("the bucket's notification rules are damaged; store them again: %w", err)
		}
		for i := range *rules {
			all = append(all, Recipient{rule: &(*rules)[i]})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(bucket.Sysmeta)) {
		if proxy, ok := strings.CutPrefix(key, listenerKey); ok && !s.hasPassed(bucket.Sysmeta[key]) {
			all = append(all, Recipient{proxy: proxy})
		}
	}
	return all, nil
}

// hasPassed reports whether a timestamp is in the past, or invalid.
func (s *Service) hasPassed(timestamp string) bool {
	t, err := swift.ParseTimestamp(timestamp)
	return err != nil || t.Time().Before(s.host.Clock.Now())
}
