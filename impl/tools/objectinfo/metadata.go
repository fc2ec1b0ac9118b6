package objectinfo

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/tools"
)

// classes lists the classes of metadata in output order. The last matches all other keys.
var classes = [...]struct{ title, prefix string }{
	{"System Metadata:", "x-object-sysmeta-"},
	{"Transient System Metadata:", "x-object-transient-sysmeta-"},
	{"User Metadata:", "x-object-meta-"},
	{"Other Metadata:", ""},
}

// printMetadata prints md and returns the object's path, or nil if md has none.
func (t *tool) printMetadata(md map[string]string) (*swift.Path, error) {
	p, err := t.printName(pop(md, "name"))
	if err != nil {
		return nil, err
	}
	if ct := pop(md, "Content-Type"); ct != "" {
		t.linef("Content-Type: %s", ct)
	} else {
		t.linef("Content-Type: Not found in metadata")
	}
	if err := t.printTimestamp(pop(md, "X-Timestamp")); err != nil {
		return nil, err
	}
	sections := t.classify(md)
	for i, c := range classes {
		t.linef("%s", c.title)
		t.printSection(sections[i])
	}
	t.printCrypto("Data crypto details", sections[0][atrest.BodyMetaHeader])
	t.printCrypto("Metadata crypto details", sections[1][atrest.UserMetaHeader])
	return p, nil
}

func (t *tool) printName(stored string) (*swift.Path, error) {
	if stored == "" {
		t.linef("Path: Not found in metadata")
		return nil, nil
	}
	p, err := swift.ParsePath(stored)
	if err != nil || !p.IsObject() {
		return nil, swift.E(name, "", swift.Corrupt, fmt.Errorf("Path is invalid for object %s", tools.Repr(stored)))
	}
	t.linef("Path: %s", stored)
	t.linef("  Account: %s", p.Account)
	t.linef("  Container: %s", p.Container)
	t.linef("  Object: %s", p.Object)
	t.linef("  Object hash: %s", t.swift.Hasher.Hash(p))
	return &p, nil
}

func (t *tool) printTimestamp(stored string) error {
	if stored == "" {
		t.linef("Timestamp: Not found in metadata")
		return nil
	}
	ts, err := swift.ParseTimestamp(stored)
	if err != nil {
		return err
	}
	if ts.IsZero() {
		t.linef("Timestamp: Not found in metadata")
	} else {
		t.linef("Timestamp: %s (%s)", ts.ISO(), ts.Internal())
	}
	return nil
}

// classify sorts md into classes.
func (t *tool) classify(md map[string]string) (out [len(classes)]map[string]string) {
	for i := range out {
		out[i] = map[string]string{}
	}
	for k, v := range md {
		for i, c := range classes {
			if c.prefix == "" {
				out[i][k] = v
			} else if len(k) > len(c.prefix) && strings.EqualFold(k[:len(c.prefix)], c.prefix) {
				if t.dropPrefixes {
					k = k[len(c.prefix):]
				}
				out[i][k] = v
				break
			}
		}
	}
	return out
}

func (t *tool) printSection(items map[string]string) {
	if len(items) == 0 {
		t.linef("  No metadata found")
		return
	}
	for _, k := range slices.Sorted(maps.Keys(items)) {
		t.linef("  %s: %s", k, items[k])
	}
}

// printCrypto prints the encryption details, if there are any.
func (t *tool) printCrypto(label, stored string) {
	if stored == "" {
		return
	}
	text, err := url.QueryUnescape(stored)
	var v any
	if err == nil {
		err = json.Unmarshal([]byte(text), &v)
	}
	var b bytes.Buffer
	if err == nil {
		e := json.NewEncoder(&b)
		e.SetEscapeHTML(false)
		e.SetIndent("", "  ")
		err = e.Encode(v)
	}
	if err != nil {
		t.linef("%s: cannot be read: %v", label, err)
		return
	}
	t.linef("%s: %s", label, strings.TrimSuffix(b.String(), "\n"))
}
