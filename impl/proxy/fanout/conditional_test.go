package fanout

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/event"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/impl/web"
)

// voter is a node that implements the voting protocol and stores nothing. It responds to
// accept requests with a scripted status.
type voter struct {
	mu       sync.Mutex
	memory   *caspaxos.VoterState
	state    caspaxos.State
	accept   int // status
	accepted []string
}

func (v *voter) serve(_ *storage, w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(r.Body)
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case err != nil:
	case r.Method == caspaxos.MethodVote:
		var a caspaxos.Request
		if json.Unmarshal(text, &a) != nil {
			w.WriteHeader(400)
			return
		}
		_ = json.NewEncoder(w).Encode(v.memory.Handle(&a, "o", v.state, v.state.Time))
	case r.Method == caspaxos.MethodAccept:
		v.accepted = append(v.accepted, string(text))
		w.WriteHeader(v.accept)
	default:
		w.WriteHeader(400)
	}
}

func TestConditional(t *testing.T) {
	existing := caspaxos.State{Time: swift.NewTimestamp(500, 0), Exists: true, ETag: "e"}
	for name, test := range map[string]struct {
		method string
		state  caspaxos.State
		accept [3]int
		others map[int]func(*storage, http.ResponseWriter, *http.Request) // nodes that do not vote
		want   int
		bodies int // nodes that receive the complete write
	}{
		"all":                                   {accept: [3]int{201, 201, 201}, want: 201, bodies: 3},
		"one node rejects":                      {accept: [3]int{201, 201, 409}, want: 201, bodies: 3},
		"a minority has it":                     {accept: [3]int{201, 409, 409}, want: 503, bodies: 3},
		"one may have it":                       {accept: [3]int{500, 409, 409}, want: 503, bodies: 3},
		"all nodes reject":                      {accept: [3]int{409, 409, 409}, want: 409, bodies: 3},
		"ETag mismatch":                         {accept: [3]int{422, 422, 422}, want: 422, bodies: 3},
		"the condition fails":                   {state: existing, want: 412},
		"Python Swift node":                     {others: map[int]func(*storage, http.ResponseWriter, *http.Request){1: status(405)}, want: 501},
		"initial configuration needs all nodes": {others: map[int]func(*storage, http.ResponseWriter, *http.Request){1: status(507)}, want: 503},
		"no quorum":                             {others: map[int]func(*storage, http.ResponseWriter, *http.Request){1: hang, 2: status(503)}, want: 503},
		"deletion":                              {method: "DELETE", accept: [3]int{204, 204, 204}, want: 204, bodies: 3},
		"deletion rejected by all":              {method: "DELETE", accept: [3]int{409, 409, 409}, want: 409, bodies: 3},
		"deletion with unknown outcome":         {method: "DELETE", accept: [3]int{409, 409, 503}, want: 503, bodies: 3},
		"deletion with one failure":             {method: "DELETE", accept: [3]int{204, 503, 204}, want: 204, bodies: 3},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, w *cluster) {
				var voters []*voter
				for i := range 3 {
					v := &voter{memory: caspaxos.NewVoterState(), state: test.state, accept: test.accept[i]}
					voters = append(voters, v)
					w.nodes[i].script = v.serve
					if script := test.others[i]; script != nil {
						w.nodes[i].script = script
					}
				}
				method := "PUT"
				if test.method != "" {
					method = test.method
				}
				ticks, failures := int64(1000), new(web.Failures)
				a, _, err := w.f.Conditional(t.Context(), ConditionalRequest{
					Method: method, Entity: "/a/c/o", Headers: []http.Header{{}, {}, {}}, Ring: w.ring,
					Holds: func(s caspaxos.State) bool { return !s.Exists }, Now: func() swift.Timestamp { ticks++; return swift.NewTimestamp(ticks, 0) },
					Body: strings.NewReader("the body"), Length: 8, MaxSize: 100, Failures: failures,
				})
				require.NoError(t, err)
				require.Equal(t, test.want, a.Status)
				if test.others != nil && test.want == 503 {
					require.NotZero(t, failures.Load())
				}
				if test.want == 409 {
					require.Equal(t, ConditionConflict, a.get(swift.BackendCondition))
				}
				got := 0
				for _, v := range voters {
					v.mu.Lock()
					for _, body := range v.accepted {
						if method == "DELETE" || strings.Contains(body, "the body") && strings.Contains(body, caspaxos.HeaderBallot) {
							got++
						}
					}
					v.mu.Unlock()
				}
				require.Equal(t, test.bodies, got)
				for i := 3; i < 6; i++ {
					require.Zero(t, w.nodes[i].requests(), "handoffs never vote")
				}
			})
		})
	}
}

// Each backend request of a conditional write is recorded with the object's path and the
// transaction ID.
func TestConditionalIsRecorded(t *testing.T) {
	for method, accept := range map[string]int{"PUT": 201, "DELETE": 204} {
		run(t, func(t *testing.T, w *cluster) {
			var mu sync.Mutex
			var got []event.Backend
			w.f = New(w.f.client, Config{}, &event.Sink{Backend: func(e event.Backend) {
				mu.Lock()
				defer mu.Unlock()
				got = append(got, e)
			}})
			for i := range 3 {
				w.nodes[i].script = (&voter{memory: caspaxos.NewVoterState(), accept: accept}).serve
			}
			ticks := int64(1000)
			_, _, err := w.f.Conditional(t.Context(), ConditionalRequest{
				Method: method, Entity: "/a/c/o", TxnID: "tx1", Headers: []http.Header{{}, {}, {}}, Ring: w.ring,
				Holds: func(caspaxos.State) bool { return true }, Now: func() swift.Timestamp { ticks++; return swift.NewTimestamp(ticks, 0) },
				Body: strings.NewReader("the body"), Length: 8, MaxSize: 100,
			})
			require.NoError(t, err)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			accepted := 0
			for _, e := range got {
				require.Equal(t, "/a/c/o", e.Path, "%+v", e)
				require.Equal(t, "tx1", e.TxnID, "%+v", e)
				if e.Status == accept {
					accepted++
				}
			}
			require.Equal(t, 3, accepted, method)
		})
	}
}
