// Package composite combines the rings of several builders into one, as swift-ring-composer
// does. Each builder places its replicas in its own regions, and the composite ring has the
// replicas of all of them.
//
// # Composite builder file
//
// A JSON object that records the ring's components, so that the next ring is composed from
// later versions of the same builders in the same order: "components" (a list of objects with
// a builder's "version", "replicas" and "id"), "component_builder_files" (from id to builder
// file), "version" (the number of times the ring was composed), "saved_path" (its own path)
// and "serialization_version" (1).
package composite

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"apus/impl/host"
	"apus/impl/lib/pyjson"
	"apus/impl/ring/builder"
	"apus/impl/swift"
)

// Component is the recorded state of one builder.
type Component struct {
	ID       string
	Version  int64
	Replicas float64
	File     string // absolute
}

// Composite is the recorded state of a composite ring. The zero value has never been composed.
type Composite struct {
	Version    int64
	Components []Component
}

// Of returns the Component for a builder.
func Of(b *builder.Builder, file string) Component {
	return Component{ID: b.ID(), Version: b.Version(), Replicas: b.Replicas(), File: file}
}

// maxFile is far more than any composite needs.
const maxFile = 16 << 20

// Load reads a composite builder file. An invalid file is an error of kind Corrupt.
func Load(fs host.FS, name string) (*Composite, error) {
	const op = "composite.Load"
	text, err := host.ReadText(fs, name, maxFile)
	if err != nil {
		return nil, swift.E(op, name, swift.Other, err)
	}
	c, err := parse(text)
	if err != nil {
		return nil, swift.E(op, name, swift.Corrupt, fmt.Errorf("not a composite builder file: %w", err))
	}
	return c, nil
}

func parse(text []byte) (*Composite, error) {
	var file struct {
		Version    *int64 `json:"version"`
		Components []struct {
			ID       string   `json:"id"`
			Version  *int64   `json:"version"`
			Replicas *float64 `json:"replicas"`
		} `json:"components"`
		Files map[string]string `json:"component_builder_files"`
	}
	if err := json.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	if file.Version == nil || file.Components == nil || file.Files == nil {
		return nil, errors.New("it lacks version, components or component_builder_files")
	}
	c := &Composite{Version: *file.Version}
	for i, one := range file.Components {
		name := file.Files[one.ID]
		if one.Version == nil || one.Replicas == nil || name == "" {
			return nil, fmt.Errorf("component %d lacks version, replicas or a builder file", i)
		}
		c.Components = append(c.Components, Component{ID: one.ID, Version: *one.Version, Replicas: *one.Replicas, File: name})
	}
	return c, nil
}

// Save atomically writes the composite builder file.
func (c *Composite) Save(fs host.FS, name string) error {
	b := []byte(`{"components": [`)
	for i, one := range c.Components {
		b = fmt.Appendf(appendSeparator(b, i), `{"version": %d, "replicas": `, one.Version)
		b = pyjson.AppendString(append(pyjson.AppendFloat(b, one.Replicas), `, "id": `...), one.ID)
		b = append(b, '}')
	}
	b = append(b, `], "component_builder_files": {`...)
	for i, one := range c.Components {
		b = appendFile(appendSeparator(b, i), one.ID, one.File)
	}
	b = fmt.Appendf(b, `}, "version": %d, "saved_path": `, c.Version)
	b = append(pyjson.AppendString(b, name), `, "serialization_version": 1}`...)
	if err := host.ReplaceFile(fs, name, b); err != nil {
		return swift.E("composite.Save", name, swift.Other, err)
	}
	return nil
}

// Text returns the output of swift-ring-composer show: indented JSON with sorted keys.
func (c *Composite) Text() string {
	files := map[string]string{}
	for _, one := range c.Components {
		files[one.ID] = one.File
	}
	b := []byte(`{"component_builder_files": {`)
	for i, id := range slices.Sorted(maps.Keys(files)) {
		b = appendFile(appendSeparator(b, i), id, files[id])
	}
	b = append(b, `}, "components": [`...)
	for i, one := range c.Components {
		b = pyjson.AppendString(append(appendSeparator(b, i), `{"id": `...), one.ID)
		b = pyjson.AppendFloat(append(b, `, "replicas": `...), one.Replicas)
		b = fmt.Appendf(b, `, "version": %d}`, one.Version)
	}
	b = fmt.Appendf(b, `], "version": %d}`, c.Version)
	var out bytes.Buffer
	_ = json.Indent(&out, b, "", "    ") // b is valid JSON
	return out.String()
}

func appendSeparator(b []byte, i int) []byte {
	if i == 0 {
		return b
	}
	return append(b, ", "...)
}

func appendFile(b []byte, id, file string) []byte {
	return pyjson.AppendString(append(pyjson.AppendString(b, id), ": "...), file)
}
