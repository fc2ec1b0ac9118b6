package diff

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"

	"apus/conformance/target"
)

// fakeSwift is a minimal fake endpoint that stores objects and can have an injected bug.
type fakeSwift struct {
	mu      sync.Mutex
	objects map[string]http.Header
	// fault can modify the response to a request.
	fault func(r *http.Request, stored, respHeader http.Header) (status int)
}

func (s *fakeSwift) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/auth/v1.0" {
		w.Header().Set("X-Auth-Token", "AUTH_tk0123456789abcdef0123456789abcdef")
		w.Header().Set("X-Storage-Url", "http://"+r.Host+"/v1/AUTH_test")
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	status, stored := 200, s.objects[r.URL.Path]
	switch {
	case r.Method == "PUT":
		status = 201
		s.objects[r.URL.Path] = r.Header
	case stored == nil:
		status = 404
	case r.Method == "DELETE":
		status = 204
		delete(s.objects, r.URL.Path)
	default:
		w.Header().Set("X-Object-Meta-Color", stored.Get("X-Object-Meta-Color"))
	}
	if s.fault != nil {
		if changed := s.fault(r, stored, w.Header()); changed != 0 {
			status = changed
		}
	}
	w.WriteHeader(status)
}

func endpoint(t *testing.T, fault func(r *http.Request, stored, response http.Header) int) *target.Target {
	t.Helper()
	s := httptest.NewServer(&fakeSwift{objects: map[string]http.Header{}, fault: fault})
	t.Cleanup(s.Close)
	return &target.Target{AuthURL: s.URL + "/auth/v1.0", Owner: target.User{Name: "test:tester", Key: "testing"},
		Client: target.NewClient(), Dial: target.Dial}
}

// numSequences is enough sequences to reach rare states.
const numSequences = 500

func compareFakes(t *testing.T, fault func(r *http.Request, stored, response http.Header) int, table []KnownDifference) (Stats, []*Finding) {
	t.Helper()
	o := Options{Sequences: numSequences, Seed: 1, Match: []string{"object"}, Jobs: 4, MaxFindings: 5, Table: table}
	stats, findings, err := Run(context.Background(), endpoint(t, nil), endpoint(t, fault), o)
	if err != nil {
		t.Fatal(err)
	}
	return stats, findings
}

func TestEqualEndpointsHaveNoFindings(t *testing.T) {
	stats, findings := compareFakes(t, nil, []KnownDifference{})
	if len(findings) != 0 || stats.Clean != numSequences || stats.Sequences != numSequences || stats.Requests < 200 {
		t.Errorf("%d findings, %+v", len(findings), stats)
	}
}

// dropBlue omits the color from GET and HEAD responses for blue objects. Two requests and one
// header are enough to show this bug.
func dropBlue(r *http.Request, stored, respHeader http.Header) int {
	if (r.Method == "HEAD" || r.Method == "GET") && stored != nil && stored.Get("X-Object-Meta-Color") == "blue" {
		respHeader.Del("X-Object-Meta-Color")
	}
	return 0
}

func TestPlantedDifferenceIsFoundAndShrunk(t *testing.T) {
	_, findings := compareFakes(t, dropBlue, []KnownDifference{})
	if len(findings) != 1 {
		t.Fatalf("%d findings", len(findings))
	}
	f := findings[0]
	if f.Key != "header x-object-meta-color only in A, 200" {
		t.Error(f.Key)
	}
	var got []string
	for _, r := range f.Sequence.Requests {
		got = append(got, fmt.Sprint(r.Method, r.Header, r.Body))
	}
	if len(got) != 2 || got[0] != "PUT[{X-Object-Meta-Color blue}]" || got[1] != "GET[]" && got[1] != "HEAD[]" {
		t.Errorf("%q", got)
	}
	if want := []Difference{{"header x-object-meta-color", "blue", ""}}; !reflect.DeepEqual(f.Differences, want) {
		t.Errorf("%+v", f.Differences)
	}
	var b strings.Builder
	if err := f.Print(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"curl -i -X PUT -H 'X-Auth-Token: $OWNER' -H 'X-Object-Meta-Color: blue'", "  2. curl -i -X", "both: 201 Created", "X-Object-Meta-Color: blue"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing in\n%s", want, b.String())
		}
	}
}

func TestExplainedDifferencesAreCounted(t *testing.T) {
	table := []KnownDifference{{"color", "blue is no color", func(_ *Request, d Difference, _, _ *Response) bool {
		return d.Field == "header x-object-meta-color" && d.B == ""
	}}}
	stats, findings := compareFakes(t, dropBlue, table)
	if len(findings) != 0 || stats.Clean != numSequences || stats.Explained["color"] == 0 {
		t.Errorf("%d findings, %+v", len(findings), stats)
	}
}

// A request that one endpoint's HTTP server rejected changed nothing there, whatever status
// the other endpoint returned.
func TestDivergedEndpointsAreNotCompared(t *testing.T) {
	byServer := newResponse(400, "x")
	byPipeline := func(status int) *Response {
		return newResponse(status, "x", "X-Trans-Id", "tx0123456789abcdef01234-0123456789")
	}
	s := Sequence{Requests: []Request{
		{Method: "PUT", Target: "/v1/a/c", Header: []Header{{"X-(A)", "x"}}}, {Method: "DELETE", Target: "/v1/a/c"},
	}}
	for _, tt := range []struct {
		name string
		b    *Response
		want int // number of responses compared
	}{
		{"both servers", newResponse(400, ""), 2}, {"one server", byPipeline(400), 1}, {"another status", byPipeline(201), 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := &runner{o: Options{Table: KnownDifferences()}}
			gone := byPipeline(404)
			res := r.compareResponses(s, []*Response{byServer, gone}, []*Response{tt.b, gone})
			if len(res.a) != tt.want || len(res.differences) > 0 || len(res.explained) == 0 {
				t.Errorf("%+v", res)
			}
		})
	}
}

// A rejected request can leave behind a version that no symlink refers to.
func TestOrphanedVersionEndsComparison(t *testing.T) {
	s := Sequence{Requests: []Request{
		{Method: "PUT", Target: "/v1/a/c/l", Body: "body", Header: []Header{{"X-Symlink-Target", "c/o"}, {"X-Delete-At", "-5"}}}, {Method: "GET", Target: "/v1/a/c"},
	}}
	r := &runner{o: Options{Table: KnownDifferences()}}
	res := r.compareResponses(s, []*Response{newResponse(400, "Symlink requests require a zero byte body"), newResponse(200, "", "X-Container-Bytes-Used", "0")},
		[]*Response{newResponse(400, "X-Delete-At in past"), newResponse(200, "", "X-Container-Bytes-Used", "4")})
	if len(res.a) != 1 || len(res.differences) > 0 || len(res.explained) == 0 {
		t.Errorf("%+v", res)
	}
}

// A deleted account would give identical responses on both endpoints.
func TestRunFailsIfContainersCannotBeCreated(t *testing.T) {
	gone := func(r *http.Request, _, _ http.Header) int {
		if r.Method == "PUT" && strings.Count(r.URL.Path, "/") == 3 {
			return 404
		}
		return 0
	}
	o := Options{Sequences: 100, Seed: 1, Match: []string{"object"}, Jobs: 2, Table: []KnownDifference{}}
	stats, _, err := Run(context.Background(), endpoint(t, gone), endpoint(t, gone), o)
	if err == nil || !strings.Contains(err.Error(), "cannot create a container") || stats.Clean > 0 {
		t.Errorf("%+v, %v", stats, err)
	}
}

func TestRequestsForOthersAreWithheld(t *testing.T) {
	onlyOwn := func(r *http.Request, _, _ http.Header) int {
		if r.Method == "DELETE" && strings.Count(strings.TrimRight(r.URL.Path, "/"), "/") == 2 && strings.Contains(r.URL.Path, "AUTH_test") {
			t.Errorf("DELETE %s", r.URL)
		}
		return 0
	}
	o := Options{Sequences: 100, Seed: 1, Match: []string{"bulk"}, Jobs: 4, Table: []KnownDifference{}}
	stats, findings, err := Run(t.Context(), endpoint(t, onlyOwn), endpoint(t, onlyOwn), o)
	if err != nil || len(findings) > 0 || stats.Withheld == 0 {
		t.Errorf("%+v, %d findings, %v", stats, len(findings), err)
	}
}

func TestTransientDifferencesAreUnsteady(t *testing.T) {
	// The first GET of a stored object returns 404, as if the write were delayed.
	early := map[string]bool{}
	fault := func(r *http.Request, stored, _ http.Header) int {
		if r.Method != "GET" || stored == nil || len(early) > 0 {
			return 0
		}
		early[r.URL.Path] = true
		return 404
	}
	stats, findings := compareFakes(t, fault, []KnownDifference{})
	if len(findings) != 0 || stats.Unsteady != 1 {
		t.Errorf("%d findings, %+v", len(findings), stats)
	}
}

func TestRunEndsWithTooManyFindings(t *testing.T) {
	o := Options{Sequences: 1000, Seed: 1, Match: []string{"object"}, Jobs: 1, MaxFindings: 1, Table: []KnownDifference{}}
	stats, findings, err := Run(context.Background(), endpoint(t, nil), endpoint(t, func(r *http.Request, _, _ http.Header) int {
		if strings.Count(r.URL.Path, "/") == 3 {
			return 0 // container requests succeed
		}
		return 503
	}), o)
	if err != nil || len(findings) != 1 || stats.Sequences > 2 {
		t.Error(stats, len(findings), err)
	}
}

func TestRunStartsAtFirst(t *testing.T) {
	var numbers []int
	o := Options{Sequences: 1000, First: 732, Seed: 1, Match: []string{"object"}, MaxFindings: 1, Table: []KnownDifference{},
		Found: func(f *Finding) { numbers = append(numbers, f.Sequence.Number) }}
	all := func(r *http.Request, _, response http.Header) int {
		if strings.Count(r.URL.Path, "/") > 3 {
			response.Set("X-Odd", "x")
		}
		return 0
	}
	if _, _, err := Run(context.Background(), endpoint(t, nil), endpoint(t, all), o); err != nil || len(numbers) != 1 || numbers[0] != 732 {
		t.Error(numbers, err)
	}
}

func TestGenerateIsDeterministic(t *testing.T) {
	seen := map[string]bool{}
	for n := range 200 {
		a, b := Generate(7, n, nil), Generate(7, n, nil)
		if !reflect.DeepEqual(a, b) {
			t.Fatalf("sequence %d differs when generated twice", n)
		}
		seen[fmt.Sprint(a)] = true
		if len(a.Requests) == 0 || len(a.Requests) > 16 {
			t.Errorf("sequence %d has %d requests", n, len(a.Requests))
		}
	}
	if len(seen) < 195 {
		t.Errorf("only %d of 200 sequences are different", len(seen))
	}
	if reflect.DeepEqual(Generate(7, 1, nil), Generate(8, 1, nil)) {
		t.Error("different seeds generate the same sequence")
	}
	if s := Generate(1, 1, []string{"none"}); len(s.Requests) != 0 {
		t.Error("a pattern that matches no theme generates requests")
	}
	if s := Generate(1, 1, []string{"slo"}); s.Theme != "slo" {
		t.Error(s.Theme)
	}
}

func TestEveryThemeGeneratesRequests(t *testing.T) {
	for _, name := range Themes() {
		methods := map[string]bool{}
		for n := range 60 {
			for _, r := range Generate(3, n, []string{name}).Requests {
				methods[r.Method] = true
				if r.Feature == "" || r.Target == "" {
					t.Fatalf("%s: %+v", name, r)
				}
			}
		}
		if len(methods) < 2 {
			t.Errorf("%s generates only %v", name, methods)
		}
	}
}
