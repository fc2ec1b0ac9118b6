package harness

import (
	"fmt"

	"apus/sim/check"
	"apus/sim/engine"
)

// MaxMessageLength limits the message of a violation, in characters. The detail has the full
// text.
const MaxMessageLength = 300

// AsViolation converts a violation found by package check for use in a report.
func AsViolation(v check.Violation) engine.Violation {
	message := fmt.Sprintf("at %v: %.*s", v.At, MaxMessageLength, v.Text)
	if v.Path != "" {
		message = fmt.Sprintf("%q %s", v.Path, message)
	}
	return engine.Violation{Check: v.Property + "/" + v.Kind, Message: message, Detail: v.Text, Path: v.Path, At: v.At, Ops: v.Ops}
}
