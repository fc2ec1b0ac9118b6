// Package servers contains backend requests for a node's account, container and object
// servers, as proxies and daemons send them, and Python Swift's responses to them. The node
// under test must have one device named [Device], rings with partition power [PartPower] and
// one replica, the hash suffix [HashSuffix] and the policies [Policies], and must never
// reclaim tombstones.
//
// Send all of [Writes] in order first, then [Reads], which change nothing.
//
// # Adding a request
//
// The lists have the requests of proxies, daemons and operators, including invalid ones.
// golden.jsonl holds Python Swift's responses. Do not edit it; regenerate it after you change a
// list:
//
//	ci/interop/install
//	ci/interop/run go test ./ci/interop -run TestExchange -golden
//	go test ./conformance/servers
//
// Where apus responds differently on purpose, differences.go gives the reason and the golden file
// has both responses. "apus-sim run --scenario backend-api" checks the apus servers against it.
package servers

import (
	"cmp"
	"crypto/md5" //nolint:gosec // the ring's own hash
	"encoding/binary"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// The required configuration of the node under test.
const (
	Device     = "d1"
	PartPower  = 6
	HashSuffix = "interop"
)

// Policies returns the names of the storage policies by index; the first is the default.
func Policies() []string { return []string{"gold", "silver"} }

// Request is one request to a storage server of a node.
type Request struct {
	Server string // "account", "container" or "object"
	Method string
	Path   string // "/AUTH_a/c/o"; query after "?"
	Header string // one "Name: value" per line; {account}, {container} and {nobody} expand to the addresses in [Node]
	Body   string
	// URI, if set, is requested verbatim instead of Path with a device and partition.
	URI string
	// Large requires a file system that can store the maximum metadata that Swift allows.
	Large bool
}

func (r Request) String() string {
	text := fmt.Sprintf("%s %s %s [%s]", r.Server, r.Method, r.Path+r.URI, strings.Join(strings.Fields(r.Header), " "))
	if r.Body != "" {
		text += " " + abbreviate(r.Body)
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// Node holds the addresses of a node's servers.
type Node struct {
	Account, Container, Object string
	Nobody                     string // an address at which no server listens
	Device                     string // device name, if it differs from [Device]
}

// Addr returns the address of the named server.
func (n Node) Addr(server string) string {
	return map[string]string{"account": n.Account, "container": n.Container, "object": n.Object}[server]
}

func (n Node) expandAddrs(header string) string {
	return strings.NewReplacer("{account}", n.Account, "{container}", n.Container, "{nobody}", n.Nobody).Replace(header)
}

// Partition returns the partition of a path ("/AUTH_a/c/o"), which is the same in all of the
// node's rings.
func Partition(path string) uint32 {
	sum := md5.Sum([]byte(path + HashSuffix)) //nolint:gosec // the ring's own hash
	return binary.BigEndian.Uint32(sum[:4]) >> (32 - PartPower)
}

// uri returns the request URI. The partition is that of the account, container or object whose
// database or file the request addresses.
func (r Request) uri(device string) string {
	if r.URI != "" {
		return r.URI
	}
	path, query, _ := strings.Cut(r.Path, "?")
	owner := path // a row's path extends the path of its database
	if depth := map[string]int{"container": 3, "account": 2}[r.Server]; depth > 0 && strings.Count(path, "/") >= depth {
		owner = strings.Join(strings.SplitN(path, "/", depth+1)[:depth], "/")
	}
	u := url.URL{Path: fmt.Sprintf("/%s/%d%s", cmp.Or(device, Device), Partition(owner), path), RawQuery: query}
	return u.RequestURI()
}

// Writes returns the requests that populate an empty node. Databases come first, so that
// object updates find their containers.
func Writes() []Request {
	return append(Basics(), Edges()...)
}

// Edges returns the part of Writes with borderline or invalid requests. They are sent after
// Basics.
func Edges() []Request {
	return slices.Concat(containerEdges(), accountEdges(), objectEdges(), oddPaths("PUT", "POST", "DELETE"))
}

// Basics returns the part of Writes that creates accounts, containers and objects in every
// possible state.
func Basics() []Request {
	first := Request{Server: "account", Method: "PUT", Path: "/AUTH_a", Header: "X-Timestamp: " + Stamp(0)}
	return slices.Concat([]Request{first}, containerWrites(), accountWrites(), ObjectWrites(true))
}

// Reads returns requests for everything that Writes created, and for resources that do not
// exist.
func Reads() []Request {
	return slices.Concat(objectReads(), DatabaseReads(), objectEdgeReads(), containerEdgeReads(), accountEdgeReads(), invalidRequests())
}

// DatabaseReads returns the GET and HEAD requests for accounts and containers.
func DatabaseReads() []Request { return append(containerReads(), accountReads()...) }

// Stamp returns the i-th write timestamp. It is far in the past, so that objects with a short
// expiry have expired.
func Stamp(i int) string { return fmt.Sprintf("%d.%05d", 1700000000+i, i) }

// Script collects requests and gives each a later timestamp than the one before.
type Script struct {
	Requests []Request
	Clock    int
}

// Add appends a request at the next timestamp.
func (s *Script) Add(server, method, path, body string, header ...string) {
	s.Clock++
	s.At(s.Clock, server, method, path, body, header...)
}

// At appends a request with the timestamp Stamp(clock).
func (s *Script) At(clock int, server, method, path, body string, header ...string) {
	s.Raw(server, method, path, body, append(lastOfEach(header), "X-Timestamp: "+Stamp(clock))...)
}

// Raw appends a request with only the given headers.
func (s *Script) Raw(server, method, path, body string, header ...string) {
	s.Requests = append(s.Requests, Request{Server: server, Method: method, Path: path, Header: strings.Join(header, "\n"), Body: body})
}

// lastOfEach keeps the last header of each name.
func lastOfEach(header []string) (out []string) {
	at := map[string]int{}
	for _, h := range header {
		name, _, _ := strings.Cut(h, ":")
		if i, ok := at[name]; ok {
			out[i] = h
			continue
		}
		at[name] = len(out)
		out = append(out, h)
	}
	return out
}

// readRequest returns a request that changes nothing.
func readRequest(server, method, path string, header ...string) Request {
	return Request{Server: server, Method: method, Path: path, Header: strings.Join(header, "\n")}
}
