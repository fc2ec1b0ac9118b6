package iam

import (
	"cmp"
	"slices"
	"time"

	"apus/impl/iam/directory"
	"apus/impl/s3/iamapi"
)

// createUser serves CreateUser. It refuses the name of a tempauth user, since both would be called ACCOUNT:USER.
func (c *call) createUser() (*result, error) {
	if name := c.accountName(c.account.Account) + ":" + c.target.Name.Name; c.fingerprint(name) != "" {
		return nil, iamapi.Errorf("EntityAlreadyExists", "The user %s is defined in the proxy's configuration; choose another name.", name)
	}
	return c.create("AIDA", directory.Record{})
}

// updateUser serves UpdateUser, which changes a user's path or, with the extension Status, disables or enables the
// user. Disabling also ends the tokens of the user's keys for good. A new path changes the ARN, so the caller needs the
// right on the new ARN too.
func (c *call) updateUser() (*result, error) {
	if name := c.params.Get("NewUserName"); name != "" && name != c.params.Get("UserName") {
		return nil, iamapi.Errorf("NotImplemented", "apus cannot rename a user, because keys and policies refer to its name; create the user %.64q instead.", name)
	}
	return c.update(func(r *directory.Record) (err error) {
		if r.Path, err = c.path("NewPath", r.Path); err != nil {
			return err
		}
		for i := 0; c.params.Get("Status") == iamapi.Inactive && i < len(r.Keys); i++ {
			r.Keys[i].Revocations++
		}
		return cmp.Or(c.require(r), c.setStatus(&r.Disabled))
	})
}

// MaxKeys limits the access keys of a user.
const MaxKeys = 2

// newKey returns a new access key, without storing it. It is random and does not expire, unless the client has used the
// extensions AccessKeyId, SecretAccessKey or Expiration.
func (c *call) newKey() (k directory.AccessKey, err error) {
	id, secret, expires := c.params.Get("AccessKeyId"), c.params.Get("SecretAccessKey"), c.params.Get("Expiration")
	k = directory.AccessKey{ID: cmp.Or(id, newID(iamapi.KeyPrefix)), Secret: cmp.Or(secret, newSecret()), Created: c.now()}
	if expires != "" {
		k.Expires, err = time.Parse(time.RFC3339, expires)
		if k.Expires = k.Expires.UTC(); err != nil || !k.Expires.After(k.Created) || k.Expires.Year() > 9999 {
			return k, invalid("Expiration", expires, "a future time such as 2030-01-31T00:00:00Z")
		}
	}
	switch {
	case !iamapi.ValidKey.MatchString(k.ID) || iamapi.IsSessionKey(id):
		return k, invalid("AccessKeyId", id, "3 to 128 letters, digits and _+=.@-, and unlike the key of a session")
	case !iamapi.ValidSecret.MatchString(k.Secret):
		return k, iamapi.Errorf("ValidationError", "SecretAccessKey must be 8 to 128 printable ASCII characters without spaces.")
	}
	err = c.setStatus(&k.Disabled)
	return k, err
}

func (c *call) createKey() (*result, error) {
	k, err := c.newKey()
	if err == nil && c.target.Kind == directory.Account {
		err = c.ensureAccount()
	} else if err == nil && !c.target.Exists() {
		err = c.missing(c.target)
	}
	if err == nil && len(c.target.Keys) >= MaxKeys { // before the key gets a record
		err = tooManyKeys(c.target)
	}
	if err != nil {
		return nil, err
	}
	return c.addKey(k, func(add func(*directory.Record) error) error {
		_, err := c.update(add)
		return err
	})
}

// addKey gives c.target the key k, and returns the result that shows its secret. It first writes the key's own record,
// which only points to the target. It then calls commit, which must apply add to the target's record and store that.
// The key works only after this second write, so a failure in between leaves nothing usable.
func (c *call) addKey(k directory.AccessKey, commit func(add func(*directory.Record) error) error) (*result, error) {
	if err := c.claimKey(k.ID); err != nil {
		return nil, err
	}
	err := commit(func(r *directory.Record) error {
		if findKey(r, k.ID) != nil {
			return keyExists(k.ID)
		} else if len(r.Keys) >= MaxKeys {
			return tooManyKeys(r)
		}
		r.Keys = append(r.Keys, k)
		return nil
	})
	shown := describeKey(c.target, k)
	shown.SecretAccessKey = k.Secret
	return &result{AccessKey: &shown}, err
}

func tooManyKeys(r *directory.Record) error {
	return iamapi.Errorf("LimitExceeded", "The user %s has %d access keys; delete one first.", userName(r), MaxKeys)
}

func keyExists(id string) error {
	return iamapi.Errorf("EntityAlreadyExists", "The access key %s is in use; choose another.", id)
}

// claimTime is how long the record of a key that its holder lacks keeps others from taking the name. The holder may be about to get the key.
const claimTime = time.Minute

// chosenKey is the ID in the record of a key whose name a client has chosen, even if it looks generated.
const chosenKey = "chosen"

// claimKey writes the record of the access key id, which names c.target as its holder. A name that the client has
// chosen may have a record for another holder. claimKey takes that over only if the other holder lacks the key, and the
// record is at least claimTime old.
func (c *call) claimKey(id string) error {
	name, holder := directory.Name{Kind: directory.Key, Name: id}, cacheKey(c.target.Name)
	if id != c.params.Get("AccessKeyId") { // it is new and random
		return c.store.InsertKey(c.ctx, &directory.Record{Name: name, ID: id, Holder: holder, Created: c.now()})
	}
	_, err := c.write(name, func(r *directory.Record) error {
		if r.Exists() && r.Holder != holder {
			if held, err := c.holds(r.Holder, id); err != nil {
				return err
			} else if held || c.now().Sub(r.Created) < claimTime {
				return keyExists(id)
			}
		}
		r.ID, r.Holder, r.Created = chosenKey, holder, c.now()
		return nil
	})
	return err
}

// holds reports whether the user holder has the access key id. The users of a deleted account keep their records, but
// hold no keys.
func (c *call) holds(holder directory.Name, id string) (bool, error) {
	r, err := c.store.Get(c.ctx, holder)
	if err != nil || findKey(r, id) == nil || r.Kind == directory.Account {
		return findKey(r, id) != nil, err
	}
	account, err := c.store.Get(c.ctx, accountRecord(r.Account))
	return account.Generation == r.Epoch, err
}

// releaseKey cleans up after a key has been removed from its user, by deleting the key's own record. If a client has
// chosen the key's name, the record stays, because another request may be creating that key again. Errors are ignored,
// since the record alone gives no right.
func (c *call) releaseKey(id string) {
	if !iamapi.IsGenerated(id) {
		return
	}
	_, _ = c.write(directory.Name{Kind: directory.Key, Name: id}, func(r *directory.Record) error {
		if r.ID != chosenKey {
			r.Delete()
		}
		return nil
	})
}

func describeKey(holder *directory.Record, k directory.AccessKey) iamapi.AccessKey {
	out := iamapi.AccessKey{UserName: userName(holder), AccessKeyID: k.ID, Status: status(k.Disabled), CreateDate: k.Created}
	if !k.Expires.IsZero() {
		out.Expiration = &k.Expires
	}
	return out
}

// listKeys serves ListAccessKeys. With the extension SecretDigest, a client can find out whether a key has a certain
// secret, without either side sending it; see iamapi.SecretDigest.
func (c *call) listKeys() (*result, error) {
	var keys []iamapi.AccessKey
	for _, k := range c.target.Keys {
		shown := describeKey(c.target, k)
		shown.HasSecret = sameSecret(c.params.Get("SecretDigest"), iamapi.SecretDigest(k.ID, k.Secret))
		keys = append(keys, shown)
	}
	keys, out, err := pageOf(c, keys, func(k iamapi.AccessKey) string { return k.AccessKeyID })
	out.AccessKeyMetadata = iamapi.ListOf(keys)
	return out, err
}

// changeKey applies change to the target's key that the parameter AccessKeyId names. It keeps root from disabling or
// deleting its last active key that does not expire, which would lock the account out. An administrator in tempauth or
// Keystone may do so.
func (c *call) changeKey(change func(*directory.Record, *directory.AccessKey) error) (*result, error) {
	lasts := func(k directory.AccessKey) bool { return !k.Disabled && k.Expires.IsZero() }
	return c.update(func(r *directory.Record) error {
		k, had := findKey(r, c.params.Get("AccessKeyId")), slices.ContainsFunc(r.Keys, lasts)
		if k == nil {
			return iamapi.Errorf("NoSuchEntity", "The user %s has no access key %.64q.", userName(r), c.params.Get("AccessKeyId"))
		} else if err := change(r, k); err != nil {
			return err
		}
		if r.Kind == directory.Account && c.caller.Rights != nil && had && !slices.ContainsFunc(r.Keys, lasts) {
			return iamapi.Errorf("DeleteConflict", "This is the last key of root that does not expire, so the account would be locked out. Create another first.")
		}
		return nil
	})
}

// updateKey serves UpdateAccessKey. Disabling a key also ends its sessions and Swift tokens for good.
func (c *call) updateKey() (*result, error) {
	if c.params.Get("Status") == "" {
		return nil, invalid("Status", "", "Active or Inactive")
	}
	return c.changeKey(func(_ *directory.Record, k *directory.AccessKey) error {
		if c.params.Get("Status") == iamapi.Inactive {
			k.Revocations++
		}
		return c.setStatus(&k.Disabled)
	})
}

func (c *call) deleteKey() (*result, error) {
	id := c.params.Get("AccessKeyId")
	_, err := c.changeKey(func(r *directory.Record, _ *directory.AccessKey) error {
		r.Keys = slices.DeleteFunc(r.Keys, func(k directory.AccessKey) bool { return k.ID == id })
		return nil
	})
	if err == nil {
		c.releaseKey(id)
	}
	return nil, err
}
