package config

import (
	"regexp"
	"strings"
)

// redact returns an option's value for use in errors and warnings, which are logged. Secrets
// are omitted.
func redact(option, text string) string {
	if text == "" || !isSecret(strings.ToLower(option)) || placeholder.MatchString(text) {
		return userInfo.ReplaceAllString(redactContinuation(text), "://(secret)@")
	}
	return "(secret)"
}

// redactContinuation omits secrets from the continuation lines of a value. An option that is
// indented by mistake becomes such a line.
func redactContinuation(text string) string {
	lines := strings.Split(text, "\n")
	for i := 1; i < len(lines); i++ {
		lines[i] = redactName(lines[i])
	}
	return strings.Join(lines, "\n")
}

// userInfo matches the user and password in a URL.
var userInfo = regexp.MustCompile(`://.*@`)

// placeholder matches an unfilled template placeholder, which is not a secret.
var placeholder = regexp.MustCompile(`^%[A-Z0-9_]+%$`)

func isSecret(option string) bool {
	for _, prefix := range []string{"user_", "user64_", "fernet_key_", "swift_hash_path_"} {
		if strings.HasPrefix(option, prefix) {
			return true
		}
	}
	for _, suffix := range []string{"key", "key2", "_salt", "token"} {
		if strings.HasSuffix(option, suffix) {
			return true
		}
	}
	if option == "url" || option == "transport_url" { // the URL of a message broker has its password
		return true
	}
	return strings.Contains(option, "secret") || strings.Contains(option, "password")
}

// base64Secret matches the encoding of 30 or more bytes.
var base64Secret = regexp.MustCompile(`[A-Za-z0-9+/]{40,}`)

// redactName returns an option's name for use in errors and warnings. A secret becomes part of a name
// if it is on a line of its own or lacks the equals sign, because the line is then split at its padding.
// Whatever follows the name of a secret option is omitted too.
func redactName(name string) string {
	for _, word := range nameWord.FindAllStringIndex(name, -1) {
		if end := word[1]; end < len(name) && isSecret(strings.ToLower(name[word[0]:end])) {
			name = name[:end] + " …"
			break
		}
	}
	return base64Secret.ReplaceAllString(name, "(secret)")
}

// nameWord matches a word that could be an option's name.
var nameWord = regexp.MustCompile(`[^=:\s]+`)

// redactLine truncates a line before its value.
func redactLine(line string) string {
	line = strip(line)
	at := strings.IndexAny(line, "=: \t")
	if strings.HasPrefix(line, "[") || at < 0 {
		return redactName(line)
	}
	return redactName(line[:at]) + " …"
}
