// Package usertext puts names and paths that users have chosen into printed commands and messages.
package usertext

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// ShellQuote returns text in single quotes, as one word of a POSIX shell.
func ShellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// ShellWord is like ShellQuote, but omits unnecessary quotes.
func ShellWord(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=:,./@%"
	if text != "" && strings.Trim(text, plain) == "" {
		return text
	}
	return ShellQuote(text)
}

// Because returns a clause for a refusal, such as ` because it contains "%"`. It names the first character
// that is invalid UTF-8 or outside a character class such as `[\w-]`, and is empty if there is none.
func Because(text, class string) string {
	allowed := regexp.MustCompile(class)
	for char := range strings.SplitSeq(text, "") {
		if !utf8.ValidString(char) || !allowed.MatchString(char) {
			return fmt.Sprintf(" because it contains %q", char)
		}
	}
	return ""
}
