package reference

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Violation is a response that no state of the model explains.
type Violation struct {
	// Kind says how the response differs: malformed, unavailable, unauthorized, refused, missing, resurrected,
	// accepted, status, content, listing, garbage or attribute.
	Kind     string
	Record   *Record
	Expected []Result
	// Difference says how a listing differs from the most similar one that the model permits.
	Difference []string
	States     []*Bucket // before the round
}

// maxShown limits the alternatives in a message.
const maxShown = 3

func (v *Violation) Error() string {
	var want []string
	for _, r := range v.Expected {
		if text := r.String(); len(want) < maxShown && !slices.Contains(want, text) {
			want = append(want, text)
		}
	}
	switch {
	case v.Kind == "malformed":
		return fmt.Sprintf("%v: the response is not valid in any state", v.Record)
	case v.Kind == "unavailable":
		return fmt.Sprintf("%v, although no fault explains the failure", v.Record)
	case len(v.Difference) > 0:
		return fmt.Sprintf("the listing %s: %v", strings.Join(v.Difference, ", and "), v.Record)
	case want == nil:
		return fmt.Sprintf("%v, which contradicts an acknowledged write", v.Record)
	}
	return fmt.Sprintf("%v; expected %s", v.Record, strings.Join(want, ", or "))
}

// difference describes the entries that are not in the longest common subsequence of two listings.
func (l *Listing) difference(got *Listing) (edits []string) {
	a, b := l.Entries, got.Entries
	common := make([][]int, len(a)+1) // of a[i:] and b[j:]
	for i := len(a); i >= 0; i-- {
		common[i] = make([]int, len(b)+1)
		for j := len(b) - 1; j >= 0 && i < len(a); j-- {
			if common[i][j] = max(common[i+1][j], common[i][j+1]); a[i].matches(b[j]) {
				common[i][j] = max(common[i][j], common[i+1][j+1]+1)
			}
		}
	}
	for i, j := 0, 0; i < len(a) || j < len(b); {
		switch {
		case i < len(a) && common[i][j] == common[i+1][j]:
			edits, i = append(edits, fmt.Sprint("lacks ", a[i])), i+1
		case i == len(a) || common[i][j] == common[i][j+1]:
			edits, j = append(edits, fmt.Sprint("has the unexpected entry ", b[j])), j+1
		default:
			i, j = i+1, j+1
		}
	}
	return edits
}

func (v *Violation) classify() string {
	got := v.Record.Result
	all := func(codes ...int) bool {
		return !slices.ContainsFunc(v.Expected, func(r Result) bool { return !slices.Contains(codes, class(r.Status)) })
	}
	sameStatus := slices.ContainsFunc(v.Expected, func(r Result) bool { return class(r.Status) == class(got.Status) })
	switch {
	case v.Record.Kind == ListStoredParts:
		return "garbage"
	case sameStatus && got.Listing != nil:
		return "listing"
	case sameStatus && got.Body != nil && !slices.ContainsFunc(v.Expected, func(r Result) bool { return r.Body != nil && *r.Body == *got.Body }):
		return "content"
	case sameStatus:
		return "attribute"
	case got.OK() && all(http.StatusForbidden, http.StatusNotFound) && !all(http.StatusNotFound):
		return "unauthorized"
	case got.OK() && v.Record.Kind.Reads() && len(v.Expected) > 0 && all(http.StatusNotFound):
		return "resurrected"
	case got.OK():
		return "accepted"
	case got.Status == http.StatusNotFound && all(http.StatusOK, http.StatusPartialContent):
		return "missing"
	case all(http.StatusOK, http.StatusPartialContent):
		return "refused"
	}
	return "status"
}
