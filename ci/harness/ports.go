package harness

import (
	"fmt"
	"net"
	"os"
	"sync"
)

// The range is below the kernel's ephemeral ports, so that no outgoing connection takes a port
// between its allocation and its use.
const (
	firstPort = 22000
	portCount = 1000
)

var ports struct {
	sync.Mutex
	tried int
	// reservations keeps the sockets reachable, because the garbage collector would close them.
	reservations []net.Listener
}

// ReservePort returns a port that is free on every address. No other call on this machine returns
// the same port while this process runs, so a server may close its port and listen on it again.
func ReservePort() (int, error) {
	ports.Lock()
	defer ports.Unlock()
	offset := os.Getpid() * 37 // so that concurrent processes try different ports first
	for range portCount {
		port := firstPort + (offset+ports.tried)%portCount
		ports.tried++
		if reservation, err := reserve(port); err == nil {
			ports.reservations = append(ports.reservations, reservation)
			return port, nil
		}
	}
	return 0, fmt.Errorf("every port from %d to %d is taken", firstPort, firstPort+portCount-1)
}

// reserve checks that a port is free, and returns an abstract Unix socket that is named after it.
// Only one process can hold that name, and the kernel releases it when the process exits.
func reserve(port int) (net.Listener, error) {
	reservation, err := net.Listen("unix", fmt.Sprint("@apus-interop-port-", port))
	if err != nil {
		return nil, err
	}
	probe, err := net.Listen("tcp", fmt.Sprint(":", port))
	if err != nil {
		_ = reservation.Close() // it has no connections
		return nil, err
	}
	_ = probe.Close() // likewise
	return reservation, nil
}
