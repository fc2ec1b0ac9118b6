package importer

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/client/s3"
	"apus/impl/s3/lock"
)

const (
	versioning   = "versioning"
	objectLock   = "object-lock"
	publicBlock  = "publicAccessBlock"
	bucketPolicy = "policy"
)

// Settings returns the subresources that an import brings unless it is told not to.
func Settings() []string { return []string{"tagging", "cors", "lifecycle", bucketPolicy, publicBlock} }

// bucketSettings are those of the source.
type bucketSettings struct {
	versioning string // "", "Enabled" or "Suspended"
	locked     bool
	documents  map[string][]byte // by subresource

	defaultRetention defaultRetention
}

// defaultRetention is the rule of Object Lock. It has no mode if there is none.
type defaultRetention lock.Rule

// covers reports whether the rule would still protect a version, had it applied when that was written.
func (r defaultRetention) covers(v s3.Version, now time.Time) bool {
	return r.Mode != "" && time.Unix(v.Modified, 0).AddDate(r.Years, 0, r.Days).After(now)
}

// document returns the Object Lock configuration with the rule.
func (r defaultRetention) document() []byte {
	text, _ := xml.Marshal(lock.Rule(r).Configuration()) // plain data
	return text
}

// sameKind reports whether two buckets have their objects listed and copied alike.
func (s bucketSettings) sameKind(o bucketSettings) bool {
	return (s.versioning == "") == (o.versioning == "") && s.locked == o.locked
}

func (i *Import) readSource(ctx context.Context) (bucketSettings, error) {
	return i.readSettings(ctx, i.From, append([]string{versioning, objectLock}, Settings()...)...)
}

func (i *Import) readSettings(ctx context.Context, b *s3.Bucket, names ...string) (s bucketSettings, err error) {
	s.documents = map[string][]byte{}
	for _, name := range names {
		if slices.Contains(i.Without, name) {
			continue
		}
		text, err := b.Setting(ctx, name)
		var doc struct {
			Status, ObjectLockEnabled string
			Tags                      []struct{}       `xml:"TagSet>Tag"`
			Rule                      defaultRetention `xml:"Rule>DefaultRetention"`
		}
		if err == nil && text != nil && name != bucketPolicy {
			err = xml.Unmarshal(text, &doc)
		}
		switch {
		case err != nil:
			return s, fmt.Errorf("cannot read the setting %s: %w", name, err)
		case name == versioning && (doc.Status == "Enabled" || doc.Status == "Suspended"):
			s.versioning = doc.Status
		case name == objectLock:
			s.locked, s.defaultRetention = doc.ObjectLockEnabled == "Enabled", doc.Rule
		case name == "tagging" && len(doc.Tags) == 0:
			continue
		}
		s.documents[name] = text
	}
	return s, nil
}

// checkKind returns an error if the destination has versioning or Object Lock, and the source no longer. Neither can be turned off.
func (i *Import) checkKind(ctx context.Context) error {
	have, err := i.readSettings(ctx, i.To, versioning, objectLock)
	if err == nil && (have.versioning != "" && i.settings.versioning == "" || have.locked && !i.settings.locked) {
		return fmt.Errorf("%s has lost its versioning or Object Lock since an earlier run, so it is another bucket; abandon the import, and delete its bucket", i.From)
	}
	return err
}

// setVersioning gives the destination the source's versioning and Object Lock. Until it is opened, versioning is enabled, and
// there is no default retention, so that each copy keeps its place and its own lock.
func (i *Import) setVersioning(ctx context.Context, opening bool) error {
	s := i.settings
	status, retention := "Enabled", defaultRetention{}
	if opening {
		status, retention = s.versioning, s.defaultRetention
	}
	if s.versioning == "" {
		return nil
	}
	err := i.To.SetVersioning(ctx, status)
	if err != nil || !s.locked {
		return err
	}
	return i.To.SetSetting(ctx, objectLock, retention.document())
}

// SettingError is the destination's refusal of a setting.
type SettingError struct {
	Name string
	Err  error
}

func (e *SettingError) Error() string { return fmt.Sprintf("the setting %s: %v", e.Name, e.Err) }

// bringSettings makes [Settings] those of the source, apart from any that the destination refuses. In a closed bucket, neither the
// Allow statements of a policy nor lifecycle rules have an effect.
func (i *Import) bringSettings(ctx context.Context) error {
	i.refused = nil
	for _, name := range Settings() {
		if err := i.bringSetting(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (i *Import) bringSetting(ctx context.Context, name string) error {
	document := i.settings.documents[name]
	if document == nil {
		return deleteSetting(ctx, i.To, name)
	}
	err := i.To.SetSetting(ctx, name, document)
	if !isRefusal(err) {
		return err
	}
	refusal, _ := errors.AsType[*s3.Error](err)
	i.refused = append(i.refused, &SettingError{name, refusal})
	if name == bucketPolicy {
		return keepDenies(ctx, i.To, document)
	}
	return deleteSetting(ctx, i.To, name)
}

// isRefusal reports whether an error means that the destination cannot have a setting.
func isRefusal(err error) bool {
	if err == nil || s3.IsTransient(err) {
		return false
	}
	return s3.Status(err) == http.StatusBadRequest || s3.Status(err) == http.StatusNotImplemented
}

// deleteSetting deletes what an earlier run may have brought.
func deleteSetting(ctx context.Context, b *s3.Bucket, name string) error {
	if document, err := b.Setting(ctx, name); err != nil || document == nil {
		return err
	}
	return b.SetSetting(ctx, name, nil)
}

// confirmSettings reads the settings of the opened bucket back, since another run may have reset them just before.
func (i *Import) confirmSettings(ctx context.Context) error {
	have, err := i.readSettings(ctx, i.To, versioning, objectLock, publicBlock)
	if s3.Status(err) == http.StatusForbidden { // its policy applies now
		return nil
	} else if err != nil {
		return err
	}
	want := i.settings
	lacksBlock := want.documents[publicBlock] != nil && have.documents[publicBlock] == nil
	if have.versioning != want.versioning || have.defaultRetention != want.defaultRetention || lacksBlock {
		return errors.New("the bucket is open, but another import has just reset its versioning, default retention or public access block; set them as at the source")
	}
	return nil
}

// omissions describes what the import will not bring, apart from the settings that the destination refuses.
func (i *Import) omissions(ctx context.Context) (all []string, err error) {
	if i.settings.versioning != "" {
		for versions, err := range i.From.Keys(ctx, true) {
			if err != nil {
				return nil, err
			} else if _, kept := keptID(versions[len(versions)-1]); !kept {
				all = append(all, "version IDs: each version gets a new one, also a null version")
			}
			break
		}
	}
	for _, name := range i.Without {
		all = append(all, fmt.Sprintf("the setting %s, as requested", name))
	}
	for _, other := range []struct {
		name, sign string
		usual      int // how often a document has the sign although it sets nothing
		text       string
	}{
		{versioning, "<Exclude", 0, "the exclusions from versioning"},
		{versioning, "<MfaDelete>Enabled", 0, "MFA Delete"},
		{"acl", "<Grant>", 1, "the grants in the bucket's ACL"},
		{"encryption", "<Rule>", 0, "the default encryption: apus encrypts all buckets or none"},
		{"notification", "<Event>", 0, "the rules for event notifications"},
		{"replication", "<Rule>", 0, "the replication rules"},
		{"website", "<IndexDocument>", 0, "the website configuration"},
	} {
		text, err := i.From.Setting(ctx, other.name)
		if s3.IsTransient(err) && s3.Status(err) == 0 { // any refusal only means that nothing is announced
			return nil, err
		} else if bytes.Count(text, []byte(other.sign)) > other.usual {
			all = append(all, other.text)
		}
	}
	return all, nil
}
