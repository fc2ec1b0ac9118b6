package fanout

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"apus/impl/web"
)

// Agreed is the answer to a HEAD that most primaries give: alike in whether the thing is there, and in
// all headers whose names begin with one of the prefixes. Without such a majority it is 503.
//
// Any one node may have missed a change, and the one with the newest timestamp may have missed the last
// but one. What most say has no acknowledged change before it, so that it can be a reason to delete.
func (f *Fanout) Agreed(ctx context.Context, r GetRequest, prefixes []string) *web.Response {
	r.Method, r.Nodes.Method = http.MethodHead, http.MethodHead
	var primaries []*Node
	for len(primaries) < r.Nodes.Replicas() {
		node, ok := r.Nodes.Next()
		if !ok || node.Handoff {
			break
		}
		primaries = append(primaries, node)
	}
	answers := make([]*web.Response, len(primaries))
	var asked sync.WaitGroup
	for i, node := range primaries {
		asked.Go(func() {
			if answers[i] = f.Ask(ctx, &r, node, r.Header); answers[i] != nil {
				answers[i].Discard()
			}
		})
	}
	asked.Wait()
	votes := map[string]int{}
	for _, a := range answers {
		if a == nil || !a.OK() && a.Status != http.StatusNotFound {
			continue
		}
		says := opinion(a, prefixes)
		if votes[says]++; votes[says] > r.Nodes.Replicas()/2 {
			return &web.Response{Status: a.Status, Header: a.Header, Body: http.NoBody, ContentLength: a.ContentLength}
		}
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// opinion is what an answer has to have in common with others.
func opinion(a *web.Response, prefixes []string) string {
	if !a.OK() {
		return "absent"
	}
	var lines []string
	for name, values := range a.Header {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			lines = append(lines, fmt.Sprintf("%s: %q", name, values))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
