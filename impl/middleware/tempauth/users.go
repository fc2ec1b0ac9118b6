package tempauth

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"apus/impl/access"
	"apus/impl/config"
	"apus/impl/swift"
)

type user struct {
	account, name string
	key           [sha256.Size]byte // hashed, so that comparison time does not depend on the length
	secret        string            // the plain key, with which S3 clients sign
	groups        []string
	url           string
	allGroups     string // see settings.groupsOf
	fingerprint   string // changes with the name, the key or the groups
	identity      *access.Identity
}

// id returns "account:user".
func (u *user) id() string { return u.account + ":" + u.name }

// storageAccount returns the account in the user's storage URL.
func (u *user) storageAccount() string { return u.url[strings.LastIndexByte(u.url, '/')+1:] }

// checkKey compares the key in constant time. It returns false for a nil user.
func (u *user) checkKey(key string) bool {
	got, want := sha256.Sum256([]byte(key)), [sha256.Size]byte{}
	if u != nil {
		want = u.key
	}
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1 && u != nil
}

func readUsers(opts *config.Section, prefix string) map[string]*user {
	users := map[string]*user{}
	for _, key := range append(opts.Prefixed("user_"), opts.Prefixed("user64_")...) {
		kind, names, _ := strings.Cut(key, "_")
		account, name, ok := strings.Cut(names, "_")
		if !ok || strings.Contains(name, "_") {
			opts.Fail(key, "the option name must be user_<account>_<user>, or user64_ with base64 names if they contain underscores")
			continue
		}
		if kind == "user64" {
			var ok1, ok2 bool
			account, ok1 = decode64(account)
			name, ok2 = decode64(name)
			if !ok1 || !ok2 {
				opts.Fail(key, "the account and user in the option name must be base64 without padding")
				continue
			}
		}
		u := parseUser(account, name, opts.String(key, ""), prefix)
		if u == nil {
			opts.Fail(key, "must begin with the user's key")
			continue
		}
		if err := checkLimit(u); err != nil {
			opts.Fail(key, err.Error())
			continue
		}
		users[u.id()] = u
	}
	return users
}

func parseUser(account, name, value, prefix string) *user {
	words := strings.Fields(value)
	if len(words) == 0 {
		return nil
	}
	u := &user{account: account, name: name, key: sha256.Sum256([]byte(words[0])), secret: words[0], groups: words[1:]}
	if n := len(u.groups); n > 0 && (strings.Contains(u.groups[n-1], "://") || strings.Contains(u.groups[n-1], "$HOST")) {
		u.url, u.groups = u.groups[n-1], u.groups[:n-1]
	} else {
		u.url = "$HOST/v1/" + prefix + swift.QuotePath(account)
	}
	return u
}

func decode64(s string) (string, bool) {
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(s, "="))
	return string(b), err == nil
}

// groupsOf returns the groups of the requests of u: the account, "account:user" and the
// configured groups, with .admin replaced by the accounts that the user administers, and with
// the account added to each bucket.
func (s *settings) groupsOf(u *user) string {
	groups := []string{u.account, u.id()}
	admin := false
	for _, g := range u.groups {
		if g == ".admin" {
			admin = true
		} else if bucket, ok := strings.CutPrefix(g, bucketGroup); ok {
			groups = append(groups, bucketGroup+swift.Unquote(u.storageAccount())+"/"+bucket)
		} else {
			groups = append(groups, g)
		}
	}
	if admin {
		for _, p := range s.prefixes {
			if p != "" {
				groups = append(groups, p+u.account)
			}
		}
		if id := u.storageAccount(); !contains(groups, id) {
			groups = append(groups, id)
		}
	}
	return strings.Join(groups, ",")
}

// Fingerprint implements middleware.ConfiguredUsers.
func (s *settings) Fingerprint(id string) string {
	if u := s.users[id]; u != nil {
		return u.fingerprint
	}
	return ""
}

func fingerprintOf(u *user) string {
	sum := sha256.Sum256([]byte(u.secret + " " + u.allGroups))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}
