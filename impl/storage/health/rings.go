package health

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"maps"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/ring"
)

// RingID identifies a ring by its content, whatever the format of its file.
type RingID struct {
	Version int64  `json:"version"`
	Digest  string `json:"digest"` // of the devices and their partitions; empty if the file cannot be read
}

// ReadRingID identifies the ring in a file. It returns nil if there is no such file.
func ReadRingID(fsys host.FS, file string) *RingID {
	r, err := ring.Load(fsys, file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return &RingID{}
	}
	id := ringID(r)
	return &id
}

func ringID(r *ring.Ring) RingID {
	sum, b := fnv.New64a(), make([]byte, 0, 64)
	fmt.Fprintln(sum, r.PartPower(), r.Info().NextPartPower)
	for _, d := range r.Devices() {
		fmt.Fprintln(sum, identity(d))
	}
	for p := range uint32(r.Partitions()) {
		b = b[:0]
		for _, d := range r.Primaries(p) {
			b = binary.BigEndian.AppendUint32(b, uint32(d.ID))
		}
		sum.Write(b)
	}
	return RingID{r.Info().Version, fmt.Sprintf("%016x", sum.Sum64())}
}

// otherRings returns the nodes whose ring is not r, each with a description of its own.
func (r *Ring) otherRings() (nodes []string) {
	own := ringID(r.Ring)
	for _, addr := range slices.Sorted(maps.Keys(r.Nodes)) {
		switch id := r.Nodes[addr].Ring; {
		case id == nil || *id == own:
		case id.Digest == "":
			nodes = append(nodes, addr+" (unreadable)")
		case id.Version == own.Version:
			nodes = append(nodes, fmt.Sprintf("%s (version %d, with other content)", addr, id.Version))
		default:
			nodes = append(nodes, fmt.Sprintf("%s (version %d)", addr, id.Version))
		}
	}
	return nodes
}

// proxyTimeout is how long after its last request a proxy is assumed to be running with the same rings.
const proxyTimeout = 5 * time.Minute

// ringFindings reports the nodes and proxies whose ring is not r.
func (r *Ring) ringFindings(proxies []Proxy) (out []Finding) {
	own := r.Ring.Info().Version
	if nodes := r.otherRings(); len(nodes) > 0 {
		out = append(out, Finding{
			Kind: RingsDiffer, Ring: r.Name, Nodes: nodes, Text: fmt.Sprintf("some nodes have another ring than this machine, which has version %d", own),
			Remedy: "Copy the newest " + r.Name + ".ring.gz to all nodes and proxies, and to this machine.",
		})
	}
	var active, idle []string
	for _, p := range proxies {
		version, known := p.Rings[r.Name]
		if !known || version == own {
			continue
		}
		text := fmt.Sprintf("%s (version %d, %v ago)", p.Addr, version, p.age().Round(time.Second))
		// A request from before the proxy could have loaded the ring says little about its ring now.
		if p.age() > min(proxyTimeout, r.Age-ring.ReloadInterval) {
			idle = append(idle, text)
		} else {
			active = append(active, text)
		}
	}
	if len(active) > 0 {
		out = append(out, Finding{
			Kind: ProxyRingsDiffer, Ring: r.Name, Nodes: active, Text: fmt.Sprintf("some proxies use another ring than this machine, which has version %d", own),
			Remedy: "Copy the newest " + r.Name + ".ring.gz to them and to this machine. A proxy loads it within 15 seconds, and reports that with its next request.",
		})
	}
	if len(idle) > 0 {
		out = append(out, Finding{
			Kind: ProxyRingsDiffer, Ring: r.Name, Nodes: idle, Warning: true, Text: fmt.Sprintf("some proxies have not yet reported version %d of the ring", own),
			Remedy: "None, if they have the newest " + r.Name + ".ring.gz. A proxy loads it within 15 seconds, and reports that with its next request.",
		})
	}
	return out
}
