package config

import (
	"path"
	"slices"
	"strings"
)

// TLSMode says which connections to storage servers use mutual TLS. A cluster changes it one step at a time, because
// nodes whose modes differ by more cannot all reach each other.
type TLSMode int

// The modes, in the order in which a cluster turns TLS on.
const (
	TLSOff     TLSMode = iota
	TLSAccept          // servers accept both kinds of connection, and clients use plain ones
	TLSConnect         // servers accept both, and clients use TLS
	TLSRequire         // servers accept only TLS
)

var tlsModes = [...]string{"off", "accept", "connect", "require"}

func (m TLSMode) String() string { return tlsModes[m] }

// NodeTLSSection is the section of swift.conf that configures TLS between nodes.
const NodeTLSSection = "node-tls"

// NodeTLS is the content of NodeTLSSection. The file names are absolute.
type NodeTLS struct {
	Mode          TLSMode
	CA, Cert, Key string
	// Members, if not empty, names the file with the fingerprints of the only keys that are accepted.
	Members string
}

// ReadNodeTLS interprets only NodeTLSSection of swift.conf.
func ReadNodeTLS(loaded *File) (NodeTLS, error) {
	f := loaded.Plain()
	c := readNodeTLS(f)
	return c, f.Err()
}

func readNodeTLS(f *File) NodeTLS {
	s := f.Section(NodeTLSSection)
	mode := slices.Index(tlsModes[:], strings.TrimSpace(s.String("mode", "off")))
	if mode < 0 {
		s.Fail("mode", "must be off, accept, connect or require")
	}
	file := func(name string) string {
		if name = strings.TrimSpace(name); name == "" || path.IsAbs(name) {
			return name
		}
		return path.Join(path.Dir(f.Path), name)
	}
	c := NodeTLS{
		Mode: TLSMode(max(mode, 0)), CA: file(s.String("ca_file", "tls/ca.pem")), Cert: file(s.String("cert_file", "tls/node.pem")),
		Key: file(s.String("key_file", "")), Members: file(s.String("members_file", "")),
	}
	if c.Key == "" {
		c.Key = c.Cert
	}
	return c
}
