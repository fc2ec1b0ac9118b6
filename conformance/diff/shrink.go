package diff

import (
	"context"
	"strings"
)

// maxShrinkTrials limits the number of runs spent on minimizing one finding.
const maxShrinkTrials = 80

// shrinker minimizes a sequence that shows a difference.
type shrinker struct {
	w          *worker
	ctx        context.Context
	smallest   result
	trialsLeft int
}

// shrink removes requests, headers and parameters as long as the last request shows the same
// difference.
func (w *worker) shrink(ctx context.Context, s Sequence, res result) result {
	z := &shrinker{w: w, ctx: ctx, smallest: res, trialsLeft: maxShrinkTrials}
	z.smallest.sequence = cut(s, len(res.a))
	for i := len(z.smallest.sequence.Requests) - 2; i >= 0; i-- {
		z.try(without(z.smallest.sequence, i))
	}
	z.simplify(func(r *Request) int { return len(r.Header) }, func(r *Request, i int) {
		r.Header = append(append([]Header(nil), r.Header[:i]...), r.Header[i+1:]...)
	})
	z.simplify(func(r *Request) int { return len(parameters(r)) }, func(r *Request, i int) {
		p := parameters(r)
		path, _, _ := strings.Cut(r.Target, "?")
		if p = append(append([]string(nil), p[:i]...), p[i+1:]...); len(p) > 0 {
			path += "?" + strings.Join(p, "&")
		}
		r.Target = path
	})
	one := func(bool) int { return 1 }
	z.simplify(func(r *Request) int { return one(r.Chunked) }, func(r *Request, _ int) { r.Chunked = false })
	z.simplify(func(r *Request) int { return one(r.Body != "") }, func(r *Request, _ int) { r.Body = "" })
	return z.smallest
}

func parameters(r *Request) []string {
	_, query, ok := strings.Cut(r.Target, "?")
	if !ok {
		return nil
	}
	return strings.Split(query, "&")
}

// simplify tries each of the count(r) changes to each request r, from last to first.
func (z *shrinker) simplify(count func(*Request) int, change func(*Request, int)) {
	for i := len(z.smallest.sequence.Requests) - 1; i >= 0; i-- {
		for j := count(&z.smallest.sequence.Requests[i]) - 1; j >= 0; j-- {
			s := cut(z.smallest.sequence, len(z.smallest.sequence.Requests))
			change(&s.Requests[i], j)
			z.try(s)
		}
	}
}

// try runs a smaller sequence and keeps it if it shows the same difference.
func (z *shrinker) try(s Sequence) {
	if z.trialsLeft == 0 || z.ctx.Err() != nil || same(s, z.smallest.sequence) {
		return
	}
	z.trialsLeft--
	res := z.w.runOnBoth(z.ctx, s, slowPause/3)
	if len(res.a) == len(s.Requests) && res.key == z.smallest.key {
		z.smallest = res
	}
}

// same reports whether two sequences are equal in the fields that shrinking changes.
func same(a, b Sequence) bool {
	if len(a.Requests) != len(b.Requests) {
		return false
	}
	for i := range a.Requests {
		x, y := a.Requests[i], b.Requests[i]
		if x.Target != y.Target || x.Body != y.Body || x.Chunked != y.Chunked || len(x.Header) != len(y.Header) {
			return false
		}
	}
	return true
}

// cut returns a copy of s with only its first n requests.
func cut(s Sequence, n int) Sequence {
	s.Requests = append([]Request(nil), s.Requests[:n]...)
	return s
}

func without(s Sequence, i int) Sequence {
	s.Requests = append(append([]Request(nil), s.Requests[:i]...), s.Requests[i+1:]...)
	return s
}
