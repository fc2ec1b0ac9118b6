package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"apus/cmd/version"
	"apus/sim/engine"
)

// Files in the output directory of run.
const (
	manifestName = "manifest.json"
	resultsName  = "results.jsonl"
)

// runState says whether and how an invocation of run ended.
type runState string

const (
	stateRunning     runState = "running" // also if the process was killed or had an I/O error
	stateInterrupted runState = "interrupted"
	stateStopped     runState = "stopped" // by --stop-after or --fail-fast
	stateFinished    runState = "finished"
)

// manifest describes the invocation of run that wrote an output directory.
type manifest struct {
	Commit      string            `json:"commit"`
	Engine      string            `json:"engine"`
	Scenario    string            `json:"scenario"`
	For         time.Duration     `json:"for,omitempty"`
	Order       engine.Order      `json:"order,omitempty"`
	Limit       time.Duration     `json:"limit"`                  // for replay commands
	Options     map[string]string `json:"options,omitempty"`      // long values are replaced by a digest
	OptionFiles map[string]string `json:"option_files,omitempty"` // for replay commands
	Shard       shard             `json:"shard"`
	First       uint64            `json:"first"`
	Seeds       uint64            `json:"seeds"` // of all shards; 0 if only time limits the campaign
	State       runState          `json:"state"`
	Results     int               `json:"results"` // lines of results.jsonl when the run ended
	Wall        time.Duration     `json:"wall"`

	dir string
}

// maxOptionLength is the length of the longest option value that a manifest contains verbatim.
const maxOptionLength = 40

// saveManifest atomically writes the manifest of the run.
func (r *seedRun) saveManifest(state runState) error {
	m := manifest{
		Commit: version.Commit(), Engine: engine.Engine, Scenario: r.s.scenario, For: r.s.virtual, Order: r.s.order, Limit: r.s.limit,
		Options: map[string]string{}, OptionFiles: r.s.options.files, Shard: r.shard, First: r.first, Seeds: r.seeds,
		State: state, Results: r.sum.seeds, Wall: time.Since(r.sum.begun),
	}
	for name, value := range r.s.options.values {
		if len(value) > maxOptionLength {
			value = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value)))
		}
		m.Options[name] = value
	}
	encoded, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	name := filepath.Join(r.s.out, manifestName)
	if err := os.WriteFile(name+".new", append(encoded, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}

func loadManifest(dir string) (*manifest, error) {
	name := filepath.Join(dir, manifestName)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no %s; give the --out directories of apus-sim run", dir, manifestName)
	}
	if err != nil {
		return nil, err
	}
	m := &manifest{dir: dir, Limit: defaultLimit}
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if m.Shard.count == 0 {
		return nil, fmt.Errorf("%s names no shard; give the --out directories of apus-sim run", name)
	}
	return m, nil
}

// end returns the seed after the campaign's last one, or 0 if there is no last one.
func (m *manifest) end() uint64 {
	if m.Seeds == 0 {
		return 0
	}
	return m.First + m.Seeds
}

// expects reports whether the run can have produced a result for the job.
func (m *manifest) expects(job engine.Job) bool {
	return job.Scenario == m.Scenario && m.Shard.owns(job.Seed) && job.Seed >= m.First && (m.end() == 0 || job.Seed < m.end())
}

// identity returns the name and value of each property that the shards of a campaign share.
func (m *manifest) identity() [][2]string {
	var options []string
	for _, name := range slices.Sorted(maps.Keys(m.Options)) {
		options = append(options, fmt.Sprintf("%s=%q", name, m.Options[name]))
	}
	last := "none"
	if m.end() != 0 {
		last = fmt.Sprint(m.end() - 1)
	}
	return [][2]string{
		{"commit", m.Commit}, {"engine", m.Engine}, {"--scenario", m.Scenario}, {"--for", m.For.String()}, {"--order", m.Order.String()},
		{"options", orNone(strings.Join(options, " "))}, {"shard count", fmt.Sprint(m.Shard.count)}, {"last seed", last},
	}
}

// checkSameCampaign returns an error if other belongs to a different campaign.
func (m *manifest) checkSameCampaign(other *manifest) error {
	theirs := other.identity()
	for i, ours := range m.identity() {
		if ours != theirs[i] {
			return fmt.Errorf("%s has %s %s, but %s has %s; merge only the shards of one campaign", other.dir, ours[0], theirs[i][1], m.dir, ours[1])
		}
	}
	return nil
}
