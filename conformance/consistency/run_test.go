package consistency

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/conformance/spec"
	"apus/conformance/target"
)

// runAgainst sends some requests to two endpoints of a fake store. The run ends as after Ctrl-C, at a number of requests, so
// that the machine's speed does not matter. If the store is unreliable, its second endpoint is down from the start of the workload.
func runAgainst(t *testing.T, f *fakeStore, requests int64, change func(*Options)) *Report {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	first, second := httptest.NewServer(f), httptest.NewServer(f)
	defer first.Close()
	defer second.Close()
	o := Defaults()
	o.API, o.Owner, o.Endpoints = "s3", target.User{Name: "a:u", Key: "k"}, []string{first.URL, second.URL}
	o.Keys, o.ErrorPause, o.LargeSize, o.Duration = 2, time.Millisecond, 1000, 10*time.Minute
	if f.unreliable {
		o.Started = func(string) { second.Close() }
	}
	var sent atomic.Int64
	o.Completed = func(op Op) {
		if op.Endpoint == first.URL && sent.Add(1) >= requests {
			cancel()
		}
	}
	change(&o)
	r, err := Run(ctx, o)
	require.NoError(t, err)
	return r
}

func with(features ...Feature) func(*Options) { return func(o *Options) { o.Features = features } }

func TestAcquitsCorrectStore(t *testing.T) {
	for _, features := range [][]Feature{
		nil,
		{Conditional, ConditionalDeletes, Tags, Multipart},
		{Conditional, ConditionalDeletes, Tags, Multipart, Locks},
		{Conditional, ConditionalDeletes, Tags, Multipart, Suspension},
	} {
		t.Run(fmt.Sprint(features), func(t *testing.T) {
			f := newFakeStore("")
			f.unreliable = true
			r := runAgainst(t, f, 2500, with(features...))
			require.Equal(t, spec.Clean, r.Verdict, "%s", r)
			assert.Positive(t, count(r.Operations, func(op Op) bool { return op.Response.Outcome == spec.Indefinite }))
			for body, n := range f.bodies {
				require.Equal(t, 1, n, "the PUT of %.20q was repeated", body)
			}

			dir := t.TempDir()
			require.NoError(t, r.Save(dir))
			saved, err := Load(filepath.Join(dir, "history.json"))
			require.NoError(t, err)
			require.Equal(t, r.Operations, saved.Operations)
			strict, err := Check(saved, CheckOptions{Strict: true, CheckTimeout: 10 * time.Minute})
			require.NoError(t, err)
			assert.Empty(t, strict.Anomalies, "%s", strict)
		})
	}
}

func TestDeletesItsContainer(t *testing.T) {
	for _, change := range []func(*Options){func(o *Options) { o.API = "swift" }, with(Locks, Multipart), with(Suspension)} {
		f := newFakeStore("")
		r := runAgainst(t, f, 200, change)
		assert.Empty(t, r.Anomalies, "%s", r)
		assert.NoError(t, r.CleanupError)
		assert.False(t, f.exists)
		assert.Empty(t, f.uploads)
	}
}

// Each store is convicted although one endpoint is down and some writes are indefinite.
func TestConvictsWrongStores(t *testing.T) {
	for defect, c := range map[string]struct {
		feature Feature
		want    Kind
	}{
		"loses writes":          {"", StaleRead},
		"loses deletions":       {"", StaleRead},
		"drops all objects":     {"", LostWrite},
		"reads stale objects":   {"", StaleRead},
		"corrupts bodies":       {"", CorruptBody},
		"lists stale objects":   {"", WrongListing},
		"lists stale versions":  {Versions, WrongListing},
		"ignores If-Match":      {Conditional, WrongCondition},
		"ignores If-None-Match": {Conditional, WrongCondition},
		"stores refused writes": {Conditional, RefusedWrite},
		"loses tags":            {Tags, StaleRead},
		"ignores legal holds":   {Locks, WrongLock},
		"ignores aborts":        {Multipart, WrongUpload},
		"ignores suspension":    {Suspension, Other},
	} {
		t.Run(defect, func(t *testing.T) {
			f := newFakeStore(defect)
			f.unreliable = true
			r := runAgainst(t, f, 2000, with(c.feature))
			require.Equal(t, spec.Anomalous, r.Verdict, "%s", r)
			assert.True(t, slices.ContainsFunc(r.Anomalies, func(a Anomaly) bool { return a.Kind == c.want }), "%s", r)
			assert.Contains(t, r.String(), "\n=> ")
			if testing.Verbose() {
				t.Log(r)
			}
			require.NoError(t, r.Save(t.TempDir()))
		})
	}
}

func TestUndecided(t *testing.T) {
	fails := func(context.Context) error { return errors.New("no such node") }
	for _, c := range []struct {
		defect string
		change func(*Options)
		want   string
	}{
		{"serves nothing", with(), `only 0 PUTs had the outcome "ok"`},
		{"serves nothing", with(), "only 0 reads could have shown a lost write"},
		{"cannot read one key", with(), `1 of the reads after the workload had no result at any endpoint, such as GetObject "00000/k00"`},
		{"has no conditions", with(Conditional), "unsupported: the store responded with 501"},
		{"", func(o *Options) { o.CheckTimeout = 1 }, "raise --check-timeout"},
		{"", func(o *Options) { o.Faults, o.FaultPause = []Fault{{"stop", fails, fails}}, 1 }, `the fault "stop" has failed: no such node`},
		{"", func(o *Options) { o.Faults, o.FaultPause = []Fault{{"stop", fails, fails}}, 9*time.Minute }, "before this fault could begin"},
	} {
		r := runAgainst(t, newFakeStore(c.defect), 200, c.change)
		assert.Equal(t, spec.Undecided, r.Verdict, c.want)
		assert.Contains(t, r.String(), c.want)
	}
}

func TestFaultsAreEndedAndReported(t *testing.T) {
	mark := filepath.Join(t.TempDir(), "down")
	r := runAgainst(t, newFakeStore(""), 1<<62, func(o *Options) {
		fault := ShellFault("touch '"+mark+"'", "rm '"+mark+"'")
		o.Faults, o.FaultPause, o.FaultDuration, o.Duration = []Fault{fault}, 1, 300*time.Millisecond, 400*time.Millisecond
	})
	require.NotEmpty(t, r.Faults)
	for _, o := range r.Faults {
		assert.Empty(t, o.Error)
	}
	assert.NoFileExists(t, mark)
	assert.Contains(t, r.String(), `"touch '`)
	page, err := r.HTML()
	require.NoError(t, err)
	assert.Contains(t, string(page), `"Tag":"faults"`)
}

func TestDockerCommands(t *testing.T) {
	const inspected = `{"NetworkSettings": {"Networks": {"n": {"Aliases": ["a"], "IPAMConfig": {"IPv4Address": "10.0.0.2"}}}}}`
	var c dockerContainer
	require.NoError(t, json.Unmarshal([]byte(inspected), &c))
	begin, end, err := c.commands("node", "partition")
	require.NoError(t, err)
	assert.Equal(t, "[[network disconnect -- n node]] [[network connect --alias=a --ip=10.0.0.2 -- n node]]", fmt.Sprint(begin, end))
	_, err = DockerFaults(t.Context(), "node", []string{"melt"})
	assert.ErrorContains(t, err, `no fault "melt"`)
	c.HostConfig.AutoRemove = true
	_, _, err = c.commands("node", "kill")
	assert.ErrorContains(t, err, "--rm")
}

func TestHistoryPageShowsMarkupAsText(t *testing.T) {
	put := Op{Request: spec.Request{Kind: spec.Put, Key: "p/k", ETag: "<b>"}, Return: 1}
	put.Response = spec.Response{Outcome: spec.OK, VersionID: spec.Null}
	r, err := Check(&History{Operations: []Op{put}, Faults: []Outage{{Fault: "<b>"}}}, CheckOptions{CheckTimeout: time.Minute})
	require.NoError(t, err)
	page, err := r.HTML()
	require.NoError(t, err)
	for _, field := range []string{"StateDescription", "Metadata", "Details"} {
		value := regexp.MustCompile(`"` + field + `":"[^,]*`).Find(page)
		require.Contains(t, string(value), `\u0026lt;b\u0026gt;`, field)
	}
}

func TestStoreThatStopsWriting(t *testing.T) {
	for lastSuccess, want := range map[time.Duration]bool{10: true, 60: false} {
		r := &Report{History: &History{}}
		for at := range time.Duration(100) {
			op := Op{Call: at, Return: at, Request: spec.Request{Kind: spec.Put}, Response: spec.Response{Outcome: spec.Indefinite}}
			if at <= lastSuccess {
				op.Response.Outcome = spec.OK
			}
			r.Operations = append(r.Operations, op)
		}
		assert.Equal(t, want, r.stoppedWriting(), lastSuccess)
	}
}

func TestBadHistories(t *testing.T) {
	for text, want := range map[string]string{
		`{}`:                                  "no operations",
		"\ufeff" + `{"operations": []}`:       "no operations",
		`{"operations": [{"method": "PUT"}]}`: `"method"`,
		`{"operations": [{"request": {"kind": "Rename"}}]}`:      `operation 1: the kind "Rename" is unknown`,
		`{"operations": [{"request": {"kind": "GetObject"}}]}`:   `the outcome "" is unknown`,
		`{"operations": [{"request": {"kind": "GetObject"}, "ca`: "unexpected EOF",
	} {
		name := filepath.Join(t.TempDir(), "history.json")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o666))
		h, err := Load(name)
		if err == nil {
			_, err = Check(h, CheckOptions{CheckTimeout: time.Minute})
		}
		assert.ErrorContains(t, err, want)
	}
}

func TestBadOptions(t *testing.T) {
	for want, change := range map[string]func(*Options){
		`--api is "nfs"`:           func(o *Options) { o.API = "nfs" },
		"--endpoint is missing":    func(o *Options) { o.Endpoints = nil },
		`--endpoint is "x/y"`:      func(o *Options) { o.Endpoints = []string{"x/y"} },
		"--clients is 0":           func(o *Options) { o.Clients = 0 },
		"--keys is 101":            func(o *Options) { o.Keys = 101 },
		"--duration is 0s":         func(o *Options) { o.Duration = 0 },
		"give --api s3":            with(Conditional),
		"--locks and --suspension": func(o *Options) { o.API, o.Features = "s3", []Feature{Locks, Suspension} },
		"give at least 36s":        func(o *Options) { o.Faults = make([]Fault, 6) },
	} {
		o := Defaults()
		o.Endpoints = []string{"http://127.0.0.1:8080"}
		change(&o)
		assert.ErrorContains(t, o.Validate(), want)
	}
}
