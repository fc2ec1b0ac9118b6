package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"apus/impl/s3/anonymous"
	"apus/impl/s3api"
)

// This file checks the buckets of a file, without a store.

func (b *Bucket) check(e *FileError, name string) {
	if !s3api.IsBucketName(name) {
		e.add(b.line, "%.64q cannot be the name of a bucket; use 3 to 63 lower-case letters, digits, dots and hyphens, and begin and end with a letter or digit", name)
		return
	}
	before := len(e.problems)
	b.checkVersioning(e)
	b.checkAnonymous(e, name)
	b.checkRules(e, name)
	for _, s := range settings {
		if text := s.encode(b, ""); text != nil && len(e.problems) == before {
			e.addError(b.at(s.name), s.name, s3api.CheckSetting(name, s.subresource, text))
		}
	}
}

// imply treats a setting as if the file had it in the line of another.
func (s *source) imply(setting, by string) { s.lines[setting] = cmp.Or(s.lines[setting], s.lines[by]) }

func (b *Bucket) checkVersioning(e *FileError) {
	switch text := strings.ToLower(b.Versioning); text {
	case enabled, suspended:
		b.Versioning = text
	case "true":
		b.Versioning = enabled
	case "false":
		b.Versioning = ""
	default:
		if b.has("versioning") {
			e.add(b.at("versioning"), "versioning must be enabled, suspended or false; was %.64q", b.Versioning)
		}
	}
	if r := b.Retention; r != nil && !b.ObjectLock { // it cannot be undone, so it is never implied
		e.add(b.at("retention"), "retention needs objectLock: true")
	} else if r != nil && (!slices.Contains([]string{"governance", "compliance"}, strings.ToLower(r.Mode)) || (r.Days == 0) == (r.Years == 0)) {
		e.add(b.at("retention"), "retention needs the mode governance or compliance, and either days or years")
	}
	for setting, needsIt := range map[string]bool{"objectLock": b.ObjectLock, "replication": len(b.Replication) > 0} {
		if needsIt && b.has("versioning") && b.Versioning != enabled {
			e.add(b.at("versioning"), "%s needs versioning: enabled", setting)
		} else if needsIt {
			b.Versioning = enabled
			b.imply("versioning", setting)
		}
	}
}

func (b *Bucket) checkAnonymous(e *FileError, name string) {
	reads, writes := b.Anonymous == "download" || b.Anonymous == "public", b.Anonymous == "upload" || b.Anonymous == "public"
	switch {
	case !b.has("anonymous"):
	case b.has("policy"):
		e.add(b.at("anonymous"), "anonymous stands for a policy, and the bucket has one; keep one of the two")
	case reads || writes:
		var p anonymous.Policy
		p.Grant(name, "", reads, writes)
		b.Policy = Document(p.Encode())
	case b.Anonymous != "none":
		e.add(b.at("anonymous"), "anonymous must be none, download, upload or public; was %.64q", b.Anonymous)
	}
	b.imply("policy", "anonymous")
}

// checkRules checks each rule by itself, so that an error has its line. It gives the rules IDs, which a store would otherwise draw.
func (b *Bucket) checkRules(e *FileError, name string) {
	check := func(s setting, i int, alone *Bucket, remedy string) {
		if remedy != "" {
			e.add(b.at(s.name, i), "a rule of %s %s", s.name, remedy)
		} else {
			e.addError(b.at(s.name, i), s.name, s3api.CheckSetting(name, s.subresource, s.encode(alone, "")))
		}
	}
	identify := func(id *string, i int) { *id = cmp.Or(strings.TrimSpace(*id), fmt.Sprint("rule-", i+1)) }
	for i := range b.CORS {
		r := &b.CORS[i]
		r.ID = strings.TrimSpace(r.ID)
		trimAll(r.Headers, r.Methods, r.Origins, r.Expose)
		check(corsSetting, i, &Bucket{CORS: []CORSRule{*r}}, when(len(r.Methods) == 0 || len(r.Origins) == 0, "needs methods and origins"))
	}
	for i := range b.Lifecycle {
		r := &b.Lifecycle[i]
		identify(&r.ID, i)
		check(lifecycleSetting, i, &Bucket{Lifecycle: []LifecycleRule{*r}}, r.remedy())
	}
	for i := range b.Notifications {
		r := &b.Notifications[i]
		identify(&r.ID, i)
		trimAll(r.Events)
		r.Target = shortTarget(strings.TrimSpace(r.Target))
		check(notificationsSetting, i, &Bucket{Notifications: []NotificationRule{*r}}, when(r.Target == "" || len(r.Events) == 0, "needs a target and events"))
	}
	for i := range b.Replication {
		r := &b.Replication[i]
		identify(&r.ID, i)
		r.Target = strings.ToLower(r.Target)
		isNamed := r.Target != "" && r.Bucket != "" && !strings.ContainsAny(r.Target+r.Bucket, ":/ ")
		check(replicationSetting, i, &Bucket{Replication: []ReplicationRule{*r}}, when(!isNamed, "needs the name of a target, and that of a bucket there"))
	}
}

func when(condition bool, text string) string { return map[bool]string{true: text}[condition] }

func trimAll(lists ...[]string) {
	for _, list := range lists {
		for i := range list {
			list[i] = strings.TrimSpace(list[i])
		}
	}
}

// remedy describes the errors that a store calls malformed XML.
func (r *LifecycleRule) remedy() string {
	expirations := len(slices.DeleteFunc([]bool{r.ExpireDays > 0, r.ExpireDate != "", r.ExpireDeleteMarkers}, func(has bool) bool { return !has }))
	switch {
	case expirations > 1:
		return "can have only one of expireDays, expireDate and expireDeleteMarkers"
	case r.KeepNoncurrent > 0 && r.NoncurrentDays == 0:
		return "needs noncurrentDays for keepNoncurrent"
	case expirations+r.NoncurrentDays+r.AbortUploadDays == 0:
		return "needs an action: expireDays, noncurrentDays or abortUploadDays from 1, expireDate or expireDeleteMarkers"
	}
	return ""
}
