package mc

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/spf13/pflag"

	"apus/impl/lib/textfile"
	"apus/impl/s3/document"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/tags"
)

// ruleOptions are the flags of "mc ilm".
type ruleOptions struct {
	id, prefix, tags    string
	current, noncurrent lifecycleAction
	all                 bool
}

func (s *session) ruleFlags(f *pflag.FlagSet) {
	o := &s.rule
	f.StringVar(&o.id, "id", "", "")
	f.StringVar(&o.prefix, "prefix", "", "")
	f.StringVar(&o.tags, "tags", "", "")
	f.BoolVar(&o.all, "all", false, "")
	f.BoolVar(&s.force, "force", false, "")
	for _, names := range [][4]string{ // the present ones, and those of earlier versions
		{"expire-days", "expire-delete-marker", "noncurrent-expire-days", "noncurrent-expire-newer"},
		{"expiry-days", "expired-object-delete-marker", "noncurrentversion-expiration-days", "newer-noncurrentversions-expiration"},
	} {
		f.IntVar(&o.current.Days, names[0], 0, "")
		f.BoolVar(&o.current.ExpiredObjectDeleteMarker, names[1], false, "")
		f.IntVar(&o.noncurrent.NoncurrentDays, names[2], 0, "")
		f.IntVar(&o.noncurrent.NewerNoncurrentVersions, names[3], 0, "")
	}
}

func (t target) readLifecycle(ctx context.Context) (doc lifecycleRules, err error) {
	text, err := t.s3.Setting(ctx, "lifecycle")
	if err != nil || text == nil {
		return doc, err
	}
	var stored lifecycle.Rules
	if err := document.Unmarshal(text, &stored); err != nil {
		return doc, err
	}
	for _, r := range stored.List {
		doc.Rules = append(doc.Rules, ruleFromS3(r))
	}
	return doc, nil
}

func (t target) writeLifecycle(ctx context.Context, doc lifecycleRules) error {
	if len(doc.Rules) == 0 {
		return t.s3.SetSetting(ctx, "lifecycle", nil)
	}
	var rules lifecycle.Rules
	for _, r := range doc.Rules {
		converted, err := r.toS3()
		if err != nil {
			return err
		}
		rules.List = append(rules.List, converted)
	}
	text, _ := xml.Marshal(rules) // plain data
	return t.s3.SetSetting(ctx, "lifecycle", text)
}

// newRule returns the rule that the flags describe. Its default ID depends only on them, so that a repeated command adds nothing.
func (o ruleOptions) newRule(prefix string) (lifecycleRule, error) {
	r := lifecycleRule{Status: "Enabled", Filter: &lifecycleFilter{Prefix: prefix}}
	values, err := url.ParseQuery(o.tags)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if r.Filter.Tags = append(r.Filter.Tags, tags.Tag{Key: key, Value: values.Get(key)}); len(values[key]) > 1 {
			return r, usagef("--tags has the key %q twice; keep one", key)
		}
	}
	if len(values) > 1 || len(values) == 1 && prefix != "" {
		r.Filter = &lifecycleFilter{And: r.Filter}
	}
	if o.current.Days > 0 { // a rule with days removes delete markers of that age too
		o.current.ExpiredObjectDeleteMarker = false
	}
	if o.current != (lifecycleAction{}) {
		r.Expiration = &o.current
	}
	if o.noncurrent != (lifecycleAction{}) {
		r.NoncurrentVersionExpiration = &o.noncurrent
	}
	switch {
	case err != nil:
		return r, usagef("--tags is %q; use KEY=VALUE&KEY=VALUE", o.tags)
	case r.Expiration == nil && r.NoncurrentVersionExpiration == nil:
		return r, usagef("the rule does nothing; add --expire-days, --noncurrent-expire-days or --expire-delete-marker")
	case o.noncurrent.NewerNoncurrentVersions > 0 && o.noncurrent.NoncurrentDays == 0:
		return r, usagef("--noncurrent-expire-newer needs --noncurrent-expire-days")
	}
	text, _ := json.Marshal(r) // plain data
	r.ID = cmp.Or(o.id, fmt.Sprintf("%.10x", sha256.Sum256(text)))
	return r, nil
}

// addRule takes the prefix from --prefix, or else from the operand.
func (s *session) addRule(ctx context.Context, args []string) error {
	t, err := s.bucket(ctx, args[0])
	if err != nil {
		return err
	}
	r, err := s.rule.newRule(cmp.Or(s.rule.prefix, t.key))
	if err != nil {
		return err
	}
	doc, err := t.readLifecycle(ctx)
	if err == nil {
		doc.Rules = append(slices.DeleteFunc(doc.Rules, func(old lifecycleRule) bool { return old.ID == r.ID }), r)
		err = t.writeLifecycle(ctx, doc)
	}
	if err == nil {
		s.report(fields{"target": args[0], "id": r.ID}, "Lifecycle configuration rule added with ID `%s` to %s.", r.ID, args[0])
	}
	return err
}

func (s *session) lifecycle(ctx context.Context, operand string) (t target, doc lifecycleRules, err error) {
	if t, err = s.wholeBucket(ctx, operand); err == nil {
		doc, err = t.readLifecycle(ctx)
	}
	return t, doc, err
}

// existingRules is like lifecycle, but fails for a bucket without rules, on which scripts rely.
func (s *session) existingRules(ctx context.Context, operand string) (lifecycleRules, error) {
	_, doc, err := s.lifecycle(ctx, operand)
	if err == nil && len(doc.Rules) == 0 {
		err = fmt.Errorf("the bucket %s has no lifecycle rules", operand)
	}
	return doc, err
}

func (s *session) listRules(ctx context.Context, args []string) error {
	doc, err := s.existingRules(ctx, args[0])
	var lines []byte
	for _, r := range doc.Rules {
		text, _ := json.Marshal(r) // plain data
		lines = fmt.Appendf(lines, "\n%s", text)
	}
	if err == nil {
		s.show(fields{"target": args[0], "config": doc}, "%s", lines[1:])
	}
	return err
}

func (s *session) exportRules(ctx context.Context, args []string) error {
	doc, err := s.existingRules(ctx, args[0])
	if text, _ := json.MarshalIndent(doc, "", " "); err == nil { // plain data
		s.show(fields{"target": args[0], "config": doc}, "%s", text)
	}
	return err
}

func (s *session) removeRules(ctx context.Context, args []string) error {
	if s.rule.all == (s.rule.id != "") || s.rule.all && !s.force {
		return usagef("name one rule with --id, or all with --all --force")
	}
	t, doc, err := s.lifecycle(ctx, args[0])
	if err != nil {
		return err
	}
	before := len(doc.Rules)
	if doc.Rules = slices.DeleteFunc(doc.Rules, func(r lifecycleRule) bool { return s.rule.all || r.ID == s.rule.id }); len(doc.Rules) == before && !s.rule.all {
		return fmt.Errorf("the bucket %s has no lifecycle rule %q", t, s.rule.id)
	} else if err = t.writeLifecycle(ctx, doc); err == nil {
		s.report(fields{"target": args[0], "id": s.rule.id}, "Lifecycle rules removed from %s: %d.", t, before-len(doc.Rules))
	}
	return err
}

// importRules refuses a field that it does not know, because a rule without one of its conditions would expire too much.
func (s *session) importRules(ctx context.Context, args []string) error {
	t, err := s.wholeBucket(ctx, args[0])
	if err != nil {
		return err
	}
	var doc lifecycleRules
	in := json.NewDecoder(textfile.NewReader(s.In))
	in.DisallowUnknownFields()
	if err := in.Decode(&doc); err != nil || len(doc.Rules) == 0 {
		return usagef(`standard input must have JSON such as {"Rules": [{"ID": "tmp", "Status": "Enabled", "Expiration": {"Days": 7}}]}: %v`, cmp.Or[any](err, "it has no rules"))
	} else if err = t.writeLifecycle(ctx, doc); err != nil {
		return err
	}
	s.report(fields{"target": args[0]}, "Lifecycle configuration imported successfully to `%s`.", args[0])
	return nil
}
