package config

import (
	"regexp"
	"strings"
)

// redact returns an option's value for use in errors and warnings, which are logged. Secrets
// are omitted.
func redact(option, text string) string {
	if text == "" || !isSecret(strings.ToLower(option)) || placeholder.MatchString(text) {
		return userInfo.ReplaceAllString(text, "://(secret)@")
	}
	return "(secret)"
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
func redactName(name string) string { return base64Secret.ReplaceAllString(name, "(secret)") }

// redactLine truncates a line before its value.
func redactLine(line string) string {
	line = strip(line)
	at := strings.IndexAny(line, "=: \t")
	if strings.HasPrefix(line, "[") || at < 0 {
		return redactName(line)
	}
	return redactName(line[:at]) + " …"
}
