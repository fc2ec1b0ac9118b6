// Package s3fault injects faults into S3 requests, between a client and any store.
//
// A [Rule] is one line of text. It names an effect, whether that comes before or after the store applies the request, and
// the requests that it selects:
//
//	error after PutObject key=log/* p=0.2
//	cut before GetObject,HeadObject bucket=photos nth=3
//	truncate after GetObject bytes=1000
//
// An [Injector] decides which requests meet which faults, and records them. [Injector.RoundTrip] is the only code that
// carries out an effect. Experiments call it from an HTTP client, [Injector.Filter] from the proxy server of "apus aio",
// and [Proxy] in front of another store. [Control] lets a test change the rules over HTTP.
//
// docs/start/faults.md describes the rules for users.
package s3fault

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"apus/faults/internal/line"
	"apus/impl/s3/s3err"
)

// Effect is what a client notices of a fault.
type Effect string

// The effects.
const (
	Error    Effect = "error"    // the response is an S3 error
	Cut      Effect = "cut"      // the connection closes without a response
	Timeout  Effect = "timeout"  // there is no response, until the client gives up
	Delay    Effect = "delay"    // the request or its response is late
	Truncate Effect = "truncate" // the connection closes in the middle of the request's or the response's body
)

var effects = []Effect{Error, Cut, Timeout, Delay, Truncate}

// Rule selects requests and gives them a fault. Create rules with [Parse].
type Rule struct {
	Effect Effect
	// After means that the store gets the complete request, and that the fault hits its response.
	After bool

	// Operations are names from Amazon's API reference, patterns for them, "reads" or "writes".
	Operations []string
	// Bucket and Key are patterns, in which * stands for any text and ? for one character. They may be empty.
	Bucket, Key string
	// First and Last select matches by their number, counted from 1. They are 0 for all matches.
	First, Last int
	// P is the probability that a selected request meets the fault.
	P float64
	// MaxInARow, unless it is 0, spares a request after so many failed attempts in a row.
	MaxInARow int

	Code  s3err.Code    // of Error; empty for InternalError
	For   time.Duration // of Delay and Timeout; 0 for defaultTimeout
	Bytes int64         // that pass before Truncate; halfOfTheBody by default
}

const (
	// defaultTimeout exceeds the 60 seconds for which boto3 waits for a response.
	defaultTimeout = 2 * time.Minute
	halfOfTheBody  = -1
)

// codes are the errors that mean "try again". SDKs retry the first four by themselves.
var codes = []s3err.Code{
	s3err.InternalError, s3err.ServiceUnavailable, s3err.SlowDown, s3err.RequestTimeout,
	s3err.ConditionalRequestConflict, s3err.OperationAborted,
}

// String returns the rule as a line that [Parse] turns into an equal rule.
func (r Rule) String() string {
	words := []string{string(r.Effect), r.when(), strings.Join(r.Operations, ",")}
	for _, a := range arguments {
		if value := a.format(&r); value != "" {
			words = append(words, a.name+"="+line.Quote(value))
		}
	}
	return strings.Join(words, " ")
}

func (r Rule) when() string {
	if r.After {
		return "after"
	}
	return "before"
}

// ErrNoRules is the error of [Parse] for a text that is empty or has only comments.
var ErrNoRules = errors.New(`there are no rules; write lines such as "error after PutObject p=0.2"`)

// Parse parses a text in which each line is a rule or the name [Rough]. It reports all invalid lines together.
func Parse(text string) ([]Rule, error) {
	lines, err := line.Parse(text, "", parseLine)
	if err == nil && len(lines) == 0 {
		return nil, ErrNoRules
	}
	return slices.Concat(lines...), err
}

func parseLine(words []line.Word) ([]Rule, error) {
	switch {
	case !words[0].Is(Rough):
		r, err := parseRule(words)
		return []Rule{r}, err
	case len(words) > 1:
		return nil, fmt.Errorf("%s has no arguments; write it on a line of its own", Rough)
	}
	return Parse(roughRules)
}

// LooksLikeRule reports whether a line seems to be meant as a rule or as [Rough], even if it is invalid.
func LooksLikeRule(text string) bool {
	words := append(strings.Fields(text), "", "")
	return slices.Contains(effects, Effect(words[0])) || words[0] == Rough || words[1] == "before" || words[1] == "after"
}

const example = `as in "error after PutObject p=0.2"`

func parseRule(words []line.Word) (r Rule, err error) {
	r = Rule{Effect: Effect(words[0].Text), P: 1, Bytes: halfOfTheBody}
	switch {
	case words[0].Is("mild"), words[0].Is("at"):
		return r, fmt.Errorf("%q begins faults of machines, which only apus aio has; give rules for requests, %s", words[0].Text, example)
	case words[0].Name != "" || !slices.Contains(effects, r.Effect):
		return r, fmt.Errorf("%q is not an effect; begin a rule with one of %s, %s", words[0].Text, list(effects), example)
	case len(words) < 2 || !words[1].Is("before") && !words[1].Is("after"):
		return r, fmt.Errorf(`"before" or "after" must follow %q, %s`, r.Effect, example)
	case len(words) < 3 || words[2].Name != "":
		return r, fmt.Errorf("the operations must follow %q, %s; * selects all", words[1].Text, example)
	}
	r.After, r.Operations = words[1].Is("after"), strings.Split(words[2].Text, ",")
	for _, name := range r.Operations {
		if err := checkOperation(name); err != nil {
			return r, err
		}
	}
	given := map[string]bool{}
	for _, w := range words[3:] {
		if given[w.Name] {
			return r, fmt.Errorf("%s=%s: the argument was given already; give it once", w.Name, line.Quote(w.Text))
		}
		given[w.Name] = true
		if err := r.setArgument(w); err != nil {
			return r, err
		}
	}
	if r.Effect == Delay && r.For == 0 {
		return r, errors.New("a delay needs its duration; add for example for=2s")
	}
	for _, name := range r.Operations {
		if err := r.checkCanFire(name); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (r *Rule) setArgument(w line.Word) error {
	if w.Name == "" {
		return fmt.Errorf("%q is not an argument; write name=value, and separate operations by commas without spaces", w.Text)
	}
	if !utf8.ValidString(w.Text) {
		return fmt.Errorf("%s=%s: the value is not UTF-8; save the rules as UTF-8", w.Name, line.Quote(w.Text))
	}
	var names []string
	for _, a := range arguments {
		if a.only != nil && !slices.Contains(a.only, r.Effect) {
			continue
		}
		if a.name != w.Name {
			names = append(names, a.name)
			continue
		}
		if !a.parse(r, w.Text) {
			return fmt.Errorf("%s=%s: the value must be %s", w.Name, line.Quote(w.Text), a.valid)
		}
		return nil
	}
	return fmt.Errorf("%s=%s: %s has no such argument; it has %s", w.Name, line.Quote(w.Text), r.Effect, list(names))
}

// argument is a name=value of a rule.
type argument struct {
	name   string
	only   []Effect // the effects that have it; nil for all
	valid  string   // describes the valid values
	parse  func(r *Rule, value string) (ok bool)
	format func(r *Rule) string // empty for the default
}

var arguments = []argument{
	{
		name: "bucket", valid: "a name, or a pattern such as test-*",
		parse: func(r *Rule, value string) bool {
			r.Bucket = value
			return value != "" && !strings.Contains(value, "/")
		},
		format: func(r *Rule) string { return r.Bucket },
	}, {
		name: "key", valid: "a key, or a pattern such as log/*",
		parse:  func(r *Rule, value string) bool { r.Key = value; return value != "" },
		format: func(r *Rule) string { return r.Key },
	}, {
		name: "nth", valid: "a number from 1, or a range such as 2-4", parse: parseNth, format: formatNth,
	}, {
		name: "p", valid: "a probability above 0 and at most 1, such as 0.2",
		parse: func(r *Rule, value string) bool {
			p, err := strconv.ParseFloat(value, 64)
			r.P = p
			return err == nil && p > 0 && p <= 1
		},
		format: func(r *Rule) string { return formatUnless(r.P, 1) },
	}, {
		name: "max-in-a-row", only: []Effect{Error, Cut, Timeout, Truncate}, valid: "a number from 1",
		parse: func(r *Rule, value string) bool {
			n, err := strconv.Atoi(value)
			r.MaxInARow = n
			return err == nil && n > 0
		},
		format: func(r *Rule) string { return formatUnless(r.MaxInARow, 0) },
	}, {
		name: "code", only: []Effect{Error}, valid: "one of " + list(codes),
		parse:  func(r *Rule, value string) bool { r.Code = s3err.Code(value); return slices.Contains(codes, r.Code) },
		format: func(r *Rule) string { return string(r.Code) },
	}, {
		name: "for", only: []Effect{Delay, Timeout}, valid: "a positive duration, such as 2s or 300ms",
		parse: func(r *Rule, value string) bool {
			d, err := time.ParseDuration(value)
			r.For = d
			return err == nil && d > 0
		},
		format: func(r *Rule) string { return formatUnless(r.For, 0) },
	}, {
		name: "bytes", only: []Effect{Truncate}, valid: "a number from 0",
		parse: func(r *Rule, value string) bool {
			n, err := strconv.ParseInt(value, 10, 64)
			r.Bytes = n
			return err == nil && n >= 0
		},
		format: func(r *Rule) string { return formatUnless(r.Bytes, halfOfTheBody) },
	},
}

func parseNth(r *Rule, value string) bool {
	first, last, isRange := strings.Cut(value, "-")
	if !isRange {
		last = first
	}
	var firstErr, lastErr error
	r.First, firstErr = strconv.Atoi(first)
	r.Last, lastErr = strconv.Atoi(last)
	return errors.Join(firstErr, lastErr) == nil && r.First >= 1 && r.Last >= r.First
}

func formatNth(r *Rule) string {
	if r.First == r.Last {
		return formatUnless(r.First, 0)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

func formatUnless[T comparable](value, standard T) string {
	if value == standard {
		return ""
	}
	return fmt.Sprint(value)
}

func list[T ~string](all []T) string {
	texts := make([]string, len(all))
	for i, one := range all {
		texts[i] = string(one)
	}
	return strings.Join(texts, ", ")
}

// Rough is the name of the built-in rules. Of three attempts at a request, at least one meets no failure.
const Rough = "rough"

const roughRules = `
error after writes p=0.08 max-in-a-row=2
cut after writes p=0.08 max-in-a-row=2
error before * p=0.12 max-in-a-row=2 code=ServiceUnavailable
error before * p=0.04 max-in-a-row=2 code=SlowDown
error before * p=0.04 max-in-a-row=2
cut before * p=0.08 max-in-a-row=2
truncate before writes p=0.05 max-in-a-row=2
truncate after reads p=0.08 max-in-a-row=2
delay after * p=0.03 for=1.5s
`
