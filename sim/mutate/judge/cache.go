package judge

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// record is the cached result of one run.
type record struct {
	Detector string `json:"witness"`
	State    string `json:"state"`            // hash of the detector's sources
	Mutant   string `json:"mutant,omitempty"` // empty for a baseline run
	result
	// Missed reports that the run has not reached the mutant.
	Missed bool `json:"missed,omitempty"`
	// Reached lists the mutants that a baseline run reached.
	Reached []string `json:"reached,omitempty"`
}

// runKey identifies the inputs of a run.
type runKey struct{ detector, state, mutant string }

// resultCache stores finished runs, so that an interrupted command can resume.
type resultCache struct {
	mu struct {
		sync.Mutex
		file *os.File
		runs map[runKey]record
	}
}

func openResultCache(name string) (*resultCache, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	k := &resultCache{}
	k.mu.file, k.mu.runs = file, map[runKey]record{}
	for d := json.NewDecoder(file); ; {
		var r record
		err := d.Decode(&r)
		if errors.Is(err, io.EOF) {
			return k, nil
		}
		if err != nil {
			file.Close()
			return nil, fmt.Errorf("%s: %w; remove it to start over", name, err)
		}
		k.mu.runs[runKey{r.Detector, r.State, r.Mutant}] = r
	}
}

func (k *resultCache) get(w *detector, mutant string) (record, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	r, ok := k.mu.runs[runKey{w.name, w.state, mutant}]
	return r, ok
}

// forget ignores a result until the cache is opened again.
func (k *resultCache) forget(w *detector, mutant string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.mu.runs, runKey{w.name, w.state, mutant})
}

func (k *resultCache) put(r record) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.runs[runKey{r.Detector, r.State, r.Mutant}] = r
	_, err = k.mu.file.Write(append(line, '\n'))
	return err
}

func (k *resultCache) close() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.file.Close()
}
