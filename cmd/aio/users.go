package aio

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/lib/usertext"
	"apus/impl/tools/layout"
)

// User is a user of both APIs.
type User struct {
	// AccessKey is NAME or ACCOUNT:NAME. Users without an account belong to the account "test" and
	// share its buckets. The user name in the Swift API is always ACCOUNT:NAME.
	AccessKey string
	// SecretKey is also the user's key in the Swift API.
	SecretKey string
	// Buckets, if not empty, are the only buckets that the user can access.
	Buckets []string
}

// sharedAccount is the account of users given without one, so that they see the same buckets.
const sharedAccount = "test"

var (
	validKey        = regexp.MustCompile(`^([!-.0-9;-~]+:)?[!-.0-9;-~]+$`) // no slash, which would terminate the key in a signature
	reservedAccount = regexp.MustCompile(`^(\.|AUTH_|SERVICE_).*:`)
	validSecret     = regexp.MustCompile(`^[!-~]+$`)
)

func (u User) validate() error {
	switch {
	case !validKey.MatchString(u.AccessKey):
		return fmt.Errorf("access key %q is invalid%s: it must be printable ASCII without spaces or slashes, with at most one colon between account and user",
			u.AccessKey, usertext.Because(u.AccessKey, `[!-.0-~]`))
	case strings.Contains(u.AccessKey, ",") || reservedAccount.MatchString(u.AccessKey):
		return fmt.Errorf("access key %q would name a tempauth group: remove commas, and begin the account with neither a dot nor a prefix such as AUTH_", u.AccessKey)
	case !validSecret.MatchString(u.SecretKey):
		return fmt.Errorf("the secret of %s cannot be used%s: it must be non-empty printable ASCII without spaces", u.AccessKey, usertext.Because(u.SecretKey, `[!-~]`))
	}
	for _, name := range u.Buckets {
		if err := (Bucket{Name: name}).validate(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) validateUsers() error {
	seen := map[string]bool{}
	for i, u := range c.Users {
		if err := u.validate(); err != nil {
			return &ConfigError{"Users", err}
		}
		if i == 0 && len(u.Buckets) > 0 {
			return invalid("Users", "%s cannot be limited to buckets, because the first user owns them; add another user before it", u.AccessKey)
		}
		name := swiftName(u.tempauth())
		if seen[name] {
			return invalid("Users", "access key %s is given twice; remove one", u.AccessKey)
		}
		seen[name] = true
	}
	return nil
}

func (u User) tempauth() layout.User {
	account, name, found := strings.Cut(u.AccessKey, ":")
	if !found {
		account, name = sharedAccount, u.AccessKey
	}
	var groups []string
	if len(u.Buckets) == 0 {
		groups = []string{".admin"}
	}
	for _, bucket := range u.Buckets {
		groups = append(groups, ".bucket="+bucket)
	}
	return layout.User{Account: account, Name: name, Key: u.SecretKey, Groups: groups}
}

// builtInUsers returns Swift's usual test users and MinIO's default user.
func builtInUsers() []layout.User {
	return append(layout.TestUsers(), User{AccessKey: "minioadmin", SecretKey: "minioadmin"}.tempauth())
}

// tempauthUsers returns c.Users, or else the built-in users.
func (c *Config) tempauthUsers() (users []layout.User) {
	if len(c.Users) == 0 {
		return builtInUsers()
	}
	for _, u := range c.Users {
		users = append(users, u.tempauth())
	}
	return users
}

// mainUsers selects the users whose credentials a Cluster reports, from c.Users or else those in
// the proxy's configuration.
func (c *Config) mainUsers(configured []layout.User) (forSwift, forS3 layout.User) {
	if len(c.Users) > 0 {
		return c.Users[0].tempauth(), c.Users[0].tempauth()
	}
	if len(configured) == 0 {
		configured = c.tempauthUsers()
	}
	prefer := func(name string) layout.User {
		i := slices.IndexFunc(configured, func(u layout.User) bool { return swiftName(u) == name })
		if i < 0 {
			i = slices.IndexFunc(configured, func(u layout.User) bool { return slices.Contains(u.Groups, ".admin") })
		}
		return configured[max(0, i)]
	}
	return prefer("test:tester"), prefer("test:minioadmin")
}

func swiftName(u layout.User) string { return u.Account + ":" + u.Name }

// configuredUsers returns the users in tempauth's options.
func configuredUsers(tempauth *config.Section) (users []layout.User) {
	for _, option := range slices.Concat(tempauth.Prefixed("user_"), tempauth.Prefixed("user64_")) {
		names, words := strings.Split(option, "_"), strings.Fields(tempauth.String(option, ""))
		if len(names) != 3 || len(words) == 0 {
			continue // tempauth reports it
		}
		if names[0] == "user64" {
			names[1], names[2] = decodeName(names[1]), decodeName(names[2])
		}
		users = append(users, layout.User{Account: names[1], Name: names[2], Key: words[0], Groups: words[1:]})
	}
	return users
}

func decodeName(encoded string) string {
	name, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "=")) // tempauth reports an error
	return string(name)
}
