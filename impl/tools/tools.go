// Package tools contains code shared by the operator tools. Each tool is implemented in a
// subpackage; cmd/apus only dispatches to them.
package tools

import (
	"context"
	"io"
	"path"

	"apus/impl/host"
)

// Std is the working directory and the standard streams of a tool.
type Std struct {
	Dir      string // working directory, absolute
	In       io.Reader
	Out, Err io.Writer
	// SwitchUser, if not nil, implements BecomeOwner.
	SwitchUser func(database string) error
}

// BecomeOwner switches a tool that runs as root to the owner of a database, because the servers
// could not use the lock, pending and journal files that root would leave. The tool must read
// its other files first.
func (s Std) BecomeOwner(database string) error {
	if s.SwitchUser == nil {
		return nil
	}
	return s.SwitchUser(s.Abs(database))
}

// Abs returns the absolute form of a file name given on the command line.
func (s Std) Abs(name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(s.Dir, name)
}

// Tool runs one tool with the arguments after its name and returns its exit code. It does not
// close the streams in std.
type Tool func(ctx context.Context, h *host.Host, args []string, std Std) int
