package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// Target is the state of a target of event notifications or of replication, as a proxy has seen it.
type Target struct {
	Name    string `json:"name"`
	Backlog int64  `json:"backlog"`
	// Limit is 0 for replication.
	Limit int64 `json:"limit"`
	// Oldest is when the oldest event was queued, or 0 if there is none.
	Oldest UnixTime `json:"oldest,omitempty"`
	// Failing reports that the last attempt has failed, with LastError.
	Failing   bool   `json:"failing,omitempty"`
	LastError string `json:"last_error,omitempty"`
}

const (
	// maxTargetsText keeps ProxyHeader below the servers' limit on a header.
	maxTargetsText = 4000
	maxErrorText   = 200
)

// encodeTargets returns as many targets as fit into ProxyHeader, first those with the largest backlogs.
func encodeTargets(targets []Target) (values []string) {
	size := 0
	for _, t := range slices.SortedStableFunc(slices.Values(targets), func(a, b Target) int { return cmp.Compare(b.Backlog, a.Backlog) }) {
		t.LastError = t.LastError[:min(len(t.LastError), maxErrorText)]
		text, _ := json.Marshal(t) // plain data
		if size += len("&target=") + len(url.QueryEscape(string(text))); size > maxTargetsText {
			break
		}
		values = append(values, string(text))
	}
	return values
}

func decodeTargets(values []string) (targets []Target) {
	for _, text := range values {
		var t Target
		if json.Unmarshal([]byte(text), &t) == nil { // a target has chosen part of the error, which is shown in terminals
			t.LastError = strings.Map(func(r rune) rune { return map[bool]rune{true: r, false: '?'}[unicode.IsPrint(r)] }, t.LastError)
			targets = append(targets, t)
		}
	}
	return targets
}

// Targets returns the targets by name, according to the running proxy that has reported any most recently.
func (c *Cluster) Targets() []Target {
	proxies := slices.DeleteFunc(c.proxies(), func(p Proxy) bool { return len(p.Targets) == 0 || p.age() > proxyTimeout })
	if len(proxies) == 0 {
		return nil
	}
	last := slices.MinFunc(proxies, func(a, b Proxy) int { return cmp.Compare(a.Age, b.Age) })
	return slices.SortedFunc(slices.Values(last.Targets), func(a, b Target) int { return cmp.Compare(a.Name, b.Name) })
}

// targetFindings returns warnings only, because a target is no part of the cluster.
func (c *Cluster) targetFindings() (out []Finding) {
	for _, t := range c.Targets() {
		f := Finding{Kind: TargetFailing, Warning: true, Remedy: "Repair the target, or correct its address with \"apus target add\". \"apus target discard\" drops its backlog."}
		switch {
		case t.Failing && t.Limit == 0:
			f.Remedy = "Repair the destination, or correct the target with \"apus target add\". \"apus replication status BUCKET\" shows each rule."
			f.Text = fmt.Sprintf("replication to the target %s fails, and %d writes are waiting", t.Name, t.Backlog)
		case t.Limit > 0 && t.Backlog >= t.Limit:
			f.Kind, f.Text = TargetFull, fmt.Sprintf("the target %s has reached its limit of %d events, so the writes that would give it one get 503", t.Name, t.Limit)
		case t.Failing:
			f.Text = fmt.Sprintf("the target %s does not accept its events, of which %d are waiting", t.Name, t.Backlog)
		default:
			continue
		}
		if t.Failing {
			f.Text += ": " + t.LastError
		}
		out = append(out, f)
	}
	return out
}
