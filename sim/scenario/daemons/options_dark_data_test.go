package daemons

import (
	"fmt"
	"net/http"
	"net/url"
	"path"
	"time"

	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

const darkDataGrace = 1000 * time.Second // grace_age of these cases

// darkDataObjects holds objects that are in no listing, and others that only appear to be dark
// data.
type darkDataObjects struct {
	dark, young  []swift.Path
	listed, lost []swift.Path
}

// allowReservedNames lets storage nodes accept reserved names.
var allowReservedNames = harness.Header{"X-Backend-Allow-Reserved-Names": "true"}

// putDarkData stores the objects on all nodes.
func (r *optionTest) putDarkData() darkDataObjects {
	const versions = "\x00versions\x00c"
	s := darkDataObjects{
		dark:   []swift.Path{objectPath("c", "dark"), objectPath(versions, "\x00dark\x001")},
		young:  []swift.Path{objectPath("c", "young")},
		listed: []swift.Path{objectPath("c", "listed"), objectPath(versions, "\x00listed\x001"), objectPath("c", "one-listing")},
		lost:   []swift.Path{objectPath("never-made", "o")},
	}
	for _, c := range []string{"c", versions} {
		r.send(http.MethodPut, "container", objectPath(c, ""), harness.MergeHeaders(harness.PolicyHeader(0, r.ago(5000)), allowReservedNames))
	}
	at := r.before(0)
	for _, p := range append(append(append([]swift.Path{}, s.dark...), s.listed...), s.lost...) {
		r.store(p, at, 10)
	}
	time.Sleep(darkDataGrace + 2*time.Second) // container servers report their time in whole seconds
	r.store(s.young[0], r.before(darkDataGrace-5*time.Second), 10)
	row := harness.MergeHeaders(harness.MergeHeaders(harness.PolicyHeader(0, at), allowReservedNames), harness.Header{"X-Size": "10", "X-Etag": swift.EmptyMD5, "X-Content-Type": "text/plain"})
	r.send(http.MethodPut, "container", s.listed[0], row)
	r.send(http.MethodPut, "container", s.listed[1], row)
	r.send(http.MethodPut, "container", s.listed[2], row, r.rng.IntN(3))
	return s
}

// testDarkData checks that the watcher applies the action to dark data and to nothing else.
func (r *optionTest) testDarkData(action string) {
	s := r.putDarkData()
	options := []string{
		"watchers = swift#dark_data", "action = " + action, fmt.Sprintf("grace_age = %d", int(darkDataGrace.Seconds())), "zero_byte_files_per_second = 50",
	}
	up := r.kill(fmt.Sprintf("node%d/container", 1+r.rng.IntN(3)))
	r.runOnce(0, options...)
	r.must(len(r.logTimes("total unknown")) == 1 && len(r.logTimes(" dark 0")) == 1, "objects were classified as dark while a container server was down")
	r.expectDarkAction(append(s.dark, s.listed...), "") // none may be touched
	up()

	r.runOnce(0, options...)
	total := fmt.Sprintf("total unknown %d ok %d dark %d", len(s.lost), len(s.listed)+len(s.young), len(s.dark))
	r.must(len(r.logTimes(total)) == 1, "the log lacks %q", total)
	for _, p := range s.dark {
		requests := r.requests(http.MethodGet, "prefix="+url.QueryEscape(p.Object)+"&")
		r.must(len(requests) == 3, "container servers were queried %d times for %q, want all 3", len(requests), p.Object)
	}
	for _, p := range s.young {
		r.must(len(r.requests(http.MethodGet, url.QueryEscape(p.Object))) == 0, "container servers were queried for %s, which is younger than grace_age", p)
	}
	r.expectDarkAction(append(append(s.young, s.listed...), s.lost...), "")
	r.expectDarkAction(s.dark, action)
}

// expectDarkAction checks that the action was applied to the objects on the first node. An
// empty action means none.
func (r *optionTest) expectDarkAction(all []swift.Path, action string) {
	for _, p := range all {
		quarantine := path.Join(harness.FirstDevicePath, "quarantined/objects", path.Base(r.dir(p)))
		stays, kept := r.has(0, r.dir(p)), r.has(0, quarantine)
		reported := len(r.logTimes("reporting dark data "+p.String())) == 1
		r.must(stays == (action == "" || action == "log"), "%q exists: %t, want the opposite", p, stays)
		r.must(kept == (action == "quarantine"), "%q is in quarantine: %t, want the opposite", p, kept)
		r.must(reported == (action == "log"), "%q was reported: %t, want the opposite", p, reported)
	}
}
