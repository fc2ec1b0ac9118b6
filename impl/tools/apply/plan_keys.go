package apply

import (
	"cmp"
	"slices"
	"strings"

	"apus/impl/iam"
	"apus/impl/s3/iamapi"
)

// planKeys changes the keys that work in t, which comes first, and the others in last. A secret cannot be recovered, so only pruning
// removes a key that works. It does so after adding the new keys, if there are any and they do not need its place.
func (t *task) planKeys(last *task, want, have *User) {
	now := t.iam.Clock.Now()
	var added, old []string
	for _, id := range sortedKeys(want.Keys) {
		if k := have.Keys[id]; k != nil && (k.Disabled || k.Expires.hasPassed(now)) {
			last.planKey(id, want.Keys[id], k)
		} else if k != nil {
			t.planKey(id, want.Keys[id], k)
		} else if !want.Keys[id].Expires.hasPassed(now) {
			added = append(added, id)
		}
	}
	excess := len(have.Keys) + len(added) - iam.MaxKeys
	unlisted := without(sortedKeys(have.Keys), sortedKeys(want.Keys))
	expired := slices.DeleteFunc(slices.Clone(unlisted), func(id string) bool { return !have.Keys[id].Expires.hasPassed(now) })
	for _, id := range append(expired, without(unlisted, expired)...) {
		switch {
		case excess > 0 && (t.prune || slices.Contains(expired, id)), t.prune && len(added) == 0:
			t.step(Remove, "keys "+id, t.call("DeleteAccessKey", "AccessKeyId", id))
			excess--
		case t.prune:
			old = append(old, id)
		default:
			t.plan.Unlisted = append(t.plan.Unlisted, "key "+id)
		}
	}
	if excess > 0 {
		t.add(want.at("keys"), "the user %s can have %d keys, and has %s; use --prune, or delete one", t.name, iam.MaxKeys, strings.Join(sortedKeys(have.Keys), " and "))
	}
	for _, id := range added {
		last.planKey(id, want.Keys[id], nil)
	}
	for _, id := range old {
		last.step(Remove, "keys "+id, t.call("DeleteAccessKey", "AccessKeyId", id))
	}
}

func (t *task) planKey(id string, want, have *Key) {
	manages := func(setting string) bool { return have == nil || t.prune || want.has(setting) }
	expires, disabled := want.Expires, want.Disabled
	if !manages("expires") {
		expires = have.Expires
	}
	if !manages("disabled") {
		disabled = have.Disabled
	}
	status := cmp.Or(when(disabled, iamapi.Inactive), iamapi.Active)
	create := t.call("CreateAccessKey",
		"AccessKeyId", id, "SecretAccessKey", want.Secret.text, "Expiration", string(expires), "Status", status)
	setStatus := t.call("UpdateAccessKey", "AccessKeyId", id, "Status", status)
	if disabled { // during a rolling upgrade, a proxy may ignore the status of a new key
		create = sequence(create, setStatus)
	}
	switch holder := t.keyHolders[id]; {
	case holder != "" && !strings.EqualFold(holder, t.name):
		t.add(want.line, "the user %s has the key %s; remove it there, and give it to %q a minute later", holder, id, t.name)
	case expires.hasPassed(t.iam.Clock.Now()): // IAM cannot create such a key
		if have != nil && expires != have.Expires {
			t.step(Remove, "keys "+id+" (expired)", t.call("DeleteAccessKey", "AccessKeyId", id))
		}
	case have == nil:
		t.step(Create, "keys "+id+when(want.Secret.text == "", " (unusable until the file gives its secret)"), create).
			show(nil, want)
	case expires != have.Expires && want.Secret.text == "":
		t.add(want.at("expires"), "the key %s must be created again to change when it expires; give its secret", id)
	case expires != have.Expires || have.hasOtherSecret:
		changed := cmp.Or(when(have.hasOtherSecret, "secret"), "expires")
		t.step(Update, "keys "+id+" ("+changed+")", sequence(t.call("DeleteAccessKey", "AccessKeyId", id), create)).
			show(have, Key{Secret: want.Secret, Expires: expires, Disabled: disabled})
	case disabled != have.Disabled:
		t.step(Update, "keys "+id+" ("+cmp.Or(when(disabled, "disabled"), "enabled")+")", setStatus)
	}
}
