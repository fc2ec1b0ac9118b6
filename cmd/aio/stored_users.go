package aio

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"apus/impl/tools/layout"
)

const (
	tempauthSection = "[filter:tempauth]"
	// givenUsersComment precedes the option names of the users that came from Config.Users. The other users are the operator's.
	givenUsersComment = "# The next --user replaces:"
)

// saveUsers removes the users that c replaces from the directory, so that no later run accepts them.
// Unless a container supplies the users at every start, it also stores the new ones.
func (c *Config) saveUsers() error {
	if len(c.Users) == 0 && !c.Reconfigure {
		return nil
	}
	conf := c.etc(proxyConf)
	old, err := readText(conf)
	if err != nil {
		return err
	}
	text, ok := c.replaceUsers(string(old))
	if !ok {
		return invalid("Users", "%s has no section %s; add the users to its auth filter, or use another directory", conf, tempauthSection)
	}
	if text == string(old) {
		return nil
	}
	return replaceFile(conf, text)
}

// replaceUsers returns the proxy's configuration for saveUsers, and false if it has no section for users.
func (c *Config) replaceUsers(conf string) (string, bool) {
	lines := sectionLines(conf, tempauthSection)
	stored := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !isUserOption(line) })
	wanted := userOptions(c.tempauthUsers())
	if c.Reconfigure { // a volume gains no secret, and an encrypted one keeps none
		wanted = slices.DeleteFunc(wanted, func(line string) bool { return c.EncryptionKey != "" || !slices.Contains(stored, line) })
	}
	edit := sectionEdit{section: tempauthSection, remove: []string{givenUsersComment}}
	comment := givenUsersComment
	for _, line := range wanted {
		comment += " " + layout.OptionName(line)
	}
	edit.set = slices.Concat([]string{"access_key_account = " + sharedAccount, comment}, wanted)

	revokes := false
	for _, line := range stored {
		isOverwritten := slices.ContainsFunc(wanted, func(w string) bool {
			return layout.OptionName(w) == layout.OptionName(line)
		})
		if !slices.Contains(wanted, line) && (isOverwritten || isReplaceable(line, lines)) {
			edit.remove, revokes = append(edit.remove, line), true
		}
	}
	for _, line := range lines {
		if revokes && strings.HasPrefix(line, "fernet_key_") { // new keys end the tokens of those users
			edit.set = append(edit.set, layout.OptionName(line)+" = "+randomText(base64.URLEncoding.EncodeToString))
		}
	}
	return edit.apply(conf)
}

// isReplaceable reports whether a user in tempauth's section is built in or came from Config.Users.
func isReplaceable(user string, section []string) bool {
	if hasBuiltInSecret(user) {
		return true
	}
	for _, line := range section {
		if names, ok := strings.CutPrefix(line, givenUsersComment); ok {
			return slices.Contains(strings.Fields(names), layout.OptionName(user))
		}
	}
	// Without the comment, a directory that has the built-in administrator was created without Config.Users,
	// so the operator has added the others. In any other directory, they may all have come from there.
	return !slices.Contains(section, layout.TestUsers()[0].Option())
}

// hasBuiltInSecret reports whether an option of tempauth defines a built-in user with its published secret.
func hasBuiltInSecret(option string) bool {
	_, value, _ := strings.Cut(option, "=")
	secret, _, _ := strings.Cut(strings.TrimSpace(value), " ")
	return slices.ContainsFunc(builtInUsers(), func(u layout.User) bool {
		return layout.OptionName(u.Option()) == layout.OptionName(option) && u.Key == secret
	})
}

// usesBuiltInKeys reports whether a proxy's configuration admits a built-in user with its published secret.
func usesBuiltInKeys(conf string) bool {
	return slices.ContainsFunc(sectionLines(conf, tempauthSection), hasBuiltInSecret)
}

// HasBuiltInKeys reports whether a cluster's directory has a default user with its default secret, which anyone can know.
// The error matches [io/fs.ErrNotExist] if dir holds no cluster.
func HasBuiltInKeys(dir string) (bool, error) {
	if _, err := readState(dir); err != nil {
		return false, err
	}
	c := Config{Dir: dir}
	conf, err := readText(c.etc(proxyConf))
	return usesBuiltInKeys(string(conf)), err
}

// HasBuiltInKeys reports whether the cluster admits a default user with its default secret, which anyone can know.
func (c *Cluster) HasBuiltInKeys() bool { return c.front.browsers != nil }

// checkHasUsers refuses a configuration from which saveUsers has removed every user.
func (c *Config) checkHasUsers(conf string) error {
	lines := sectionLines(conf, tempauthSection)
	if slices.Contains(lines, givenUsersComment) && !slices.ContainsFunc(lines, isUserOption) {
		return &ConfigError{"Users", fmt.Errorf("%s stores no users, because a container has supplied them; name one", c.Dir)}
	}
	return nil
}

func userOptions(users []layout.User) (options []string) {
	for _, u := range users {
		options = append(options, u.Option())
	}
	return options
}

func isUserOption(line string) bool {
	return strings.HasPrefix(line, "user_") || strings.HasPrefix(line, "user64_")
}

// sectionLines returns the lines of one section of a configuration file. section is in brackets.
func sectionLines(conf, section string) (lines []string) {
	inside := false
	for line := range strings.Lines(conf) {
		if strings.HasPrefix(line, "[") {
			inside = strings.HasPrefix(line, section)
		} else if inside {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}
