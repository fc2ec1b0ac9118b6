package engine

import "time"

// Report is the result of a scenario run.
type Report struct {
	Requests int64 `json:"requests"` // client requests that completed or were aborted
	Events   int64 `json:"events"`   // traced events
	Checks   int64 `json:"checks"`   // individual checks performed

	Workload Workload `json:"workload,omitzero"`

	VirtualTime time.Duration     `json:"virtual_time"`
	Faults      map[string]int    `json:"faults,omitempty"` // fired, by kind
	Violations  []Violation       `json:"violations,omitempty"`
	TraceHash   string            `json:"trace_hash"`
	Marks       map[string]int    `json:"marks,omitempty"` // coverage marks reached
	Artifacts   map[string][]byte `json:"artifacts,omitempty"`

	// Judge, if set, is called after the bubble has ended, for checks that need real time: a
	// search with a wall-clock limit cannot run while the clock stands still.
	Judge func(*Report) `json:"-"`
}

// Workload counts what the clients of a run did under the reference model, and what was left out because the model could not follow.
type Workload struct {
	Cases      int64 `json:"cases"`       // small cases
	FaultCases int64 `json:"fault_cases"` // those of them with a fault and a repair
	Races      int64 `json:"races"`       // rounds in which requests overlapped
	Writes     int64 `json:"writes"`      // drawn
	Withheld   int64 `json:"withheld"`    // writes that were not sent
	Responses  int64 `json:"responses"`
	Unchecked  int64 `json:"unchecked"` // responses that the model did not check
}

// Add adds the counts of another run.
func (w *Workload) Add(o Workload) {
	w.Cases += o.Cases
	w.FaultCases += o.FaultCases
	w.Races += o.Races
	w.Writes += o.Writes
	w.Withheld += o.Withheld
	w.Responses += o.Responses
	w.Unchecked += o.Unchecked
}

// Violation is one property that did not hold.
type Violation struct {
	Check   string `json:"check"`            // which property
	Message string `json:"message"`          // one line
	Detail  string `json:"detail,omitempty"` // supporting details

	Path string        `json:"path,omitempty"` // the subject: an object, or the holder of a leaked resource
	At   time.Duration `json:"at,omitempty"`   // virtual time at which it was observed, if known
	Ops  []int         `json:"ops,omitempty"`  // the requests that prove it, by number in the history
}
