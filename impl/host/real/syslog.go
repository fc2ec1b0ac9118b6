package real

import (
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
)

// LogSockets opens connections to syslog.
type LogSockets struct{}

// IsSocket reports whether a path is a socket.
func (LogSockets) IsSocket(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == fs.ModeSocket
}

// Dial connects to "host:port" by UDP, or to the socket at a path. One Write is one
// line.
func (LogSockets) Dial(addr string) (io.WriteCloser, error) {
	if !strings.HasPrefix(addr, "/") {
		return net.Dial("udp", addr)
	}
	c, err := net.Dial("unixgram", addr)
	if err != nil {
		return net.Dial("unix", addr) // some syslogs want a stream
	}
	return c, nil
}
