package heartbeat

import (
	"net/http"

	"apus/impl/lib/panics"
	"apus/impl/swift"
)

// Deletions accumulates the results of deletes.
type Deletions struct {
	deleted, notFound int
	failures          []Failure
	serverError       bool // a delete failed with a 5xx
}

// Record records the status of the deletion of name.
func (d *Deletions) Record(name string, status int) {
	switch {
	case status/100 == 2:
		d.deleted++
	case status == http.StatusNotFound:
		d.notFound++
	default:
		d.serverError = d.serverError || status >= 500
		d.Fail(name, StatusLine(status))
	}
}

// Fail records a deletion that was not attempted.
func (d *Deletions) Fail(name, reason string) {
	d.failures = append(d.failures, Failure{swift.QuotePath(name), reason})
}

// Failures returns the number of failed deletions.
func (d *Deletions) Failures() int { return len(d.failures) }

// Complete returns the report after all deletions were attempted.
func (d *Deletions) Complete(format string) []byte {
	switch {
	case d.serverError:
		return d.Stop(format, http.StatusBadGateway, "")
	case d.failures != nil:
		return d.Stop(format, http.StatusBadRequest, "")
	case d.deleted+d.notFound == 0:
		return d.Stop(format, http.StatusBadRequest, "Invalid bulk delete.")
	}
	return d.Stop(format, http.StatusOK, "")
}

// Stop returns a report with the given status and explanation, for example when the remaining
// deletions are skipped.
func (d *Deletions) Stop(format string, status int, explanation string) []byte {
	return Report{
		Values: map[string]any{
			"Response Status": StatusLine(status), "Response Body": explanation,
			"Number Deleted": d.deleted, "Number Not Found": d.notFound,
		},
		Failures: d.failures,
	}.Encode(format, "delete")
}

// BareType returns the Content-Type of a bulk report, without a charset. If the client accepts
// no format, the report is text labeled as HTML.
func BareType(format string) string {
	if format == "" {
		return "text/html; charset=UTF-8"
	}
	return format
}

// Each calls do concurrently for all items and returns the results in the order of the items.
// The caller must limit the number of items. If a call panics, Each waits for the others and
// then panics in the caller's goroutine, where the server recovers.
func Each[T, R any](items []T, do func(T) R) []R {
	results := make([]R, len(items))
	var workers panics.WaitGroup
	for i, item := range items {
		workers.Go(func() { results[i] = do(item) })
	}
	workers.Wait()
	return results
}
