package journal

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

// destination is a queue that gets some events of a bucket: that of a rule's target, or that of a proxy's listeners.
type destination struct {
	rule  *notification.Rule
	proxy string
}

func (d destination) selects(n notification.Name, key string) bool {
	return d.rule == nil || d.rule.Selects(n, key)
}

func (d destination) same(o destination) bool {
	if d.rule == nil || o.rule == nil {
		return d == o
	}
	return d.rule.ID == o.rule.ID && d.rule.ARN == o.rule.ARN && d.rule.Target == o.rule.Target
}

// destinations returns those of a bucket.
func (s *Service) destinations(bucket *info.ContainerInfo) (all []destination, err error) {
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
			all = append(all, destination{rule: &(*rules)[i]})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(bucket.Sysmeta)) {
		if proxy, ok := strings.CutPrefix(key, listenerKey); ok && !s.hasPassed(bucket.Sysmeta[key]) {
			all = append(all, destination{proxy: proxy})
		}
	}
	return all, nil
}

// hasPassed reports whether a timestamp is in the past, or invalid.
func (s *Service) hasPassed(timestamp string) bool {
	t, err := swift.ParseTimestamp(timestamp)
	return err != nil || t.Time().Before(s.host.Clock.Now())
}
