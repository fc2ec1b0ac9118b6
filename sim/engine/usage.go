package engine

import "strings"

// UsageError reports that a job has an invalid option or duration. It says nothing about the code
// under test, so a [Farm] returns it as an error instead of a failed [Result].
type UsageError string

func (e UsageError) Error() string { return string(e) }

// Usage converts an error to a [UsageError] of one line. It returns nil for nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return UsageError(strings.ReplaceAll(err.Error(), "\n", "; "))
}
