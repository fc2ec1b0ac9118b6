package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

// server is an object server run by "apus object-server".
type server struct {
	t       *testing.T
	dir     string // holds the device srv/sda1
	addr    string
	process *harness.Process
	out     *harness.Buffer // shared by the processes of all starts
}

// newServer writes a configuration that other users can read.
func newServer(t *testing.T, port int) *server {
	t.Helper()
	dir, err := os.MkdirTemp("", "apus-e2e")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &server{t: t, dir: dir, addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), out: &harness.Buffer{}}
	for _, d := range []string{"", "srv", "srv/sda1"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	s.write("swift.conf", "[swift-hash]\nswift_hash_path_suffix = x\n")
	s.configure("")
	return s
}

func (s *server) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// configure sets options of [DEFAULT].
func (s *server) configure(options string) {
	s.t.Helper()
	ip, port, _ := net.SplitHostPort(s.addr)
	s.write("object-server.conf", fmt.Sprintf("[DEFAULT]\nbind_ip = %s\nbind_port = %s\nswift_dir = %s\ndevices = %s/srv\nmount_check = false\n%s\n",
		ip, port, s.dir, s.dir, options)+"[pipeline:main]\npipeline = healthcheck object-server\n[filter:healthcheck]\nuse = egg:swift#healthcheck\n"+
		"[app:object-server]\nuse = egg:swift#object\n")
}

// start starts the server and waits until it accepts connections.
func (s *server) start(env ...string) {
	s.t.Helper()
	cmd := exec.Command(bin(s.t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf"))
	cmd.Env = append(os.Environ(), env...)
	s.run(cmd)
}

// run starts cmd as the server and waits until it accepts connections.
func (s *server) run(cmd *exec.Cmd) {
	s.t.Helper()
	cmd.Stderr = s.out
	cmd.WaitDelay = time.Second // a worker that is still running also holds the pipe
	var err error
	s.process, err = harness.Start(cmd)
	require.NoError(s.t, err)
	s.process.KillAfter(s.t)
	awaitListener(s.t, s.process, s.addr)
}

func (s *server) signal(sig syscall.Signal) {
	s.t.Helper()
	if err := s.process.Signal(sig); err != nil {
		s.t.Fatal(err)
	}
}

// awaitExit expects the command to exit successfully.
func (s *server) awaitExit() {
	s.t.Helper()
	if err := s.process.WaitWithin(startTimeout); !errors.Is(err, exec.ErrWaitDelay) {
		require.NoError(s.t, err)
	}
}

// awaitOutput waits until text appears count times in the output.
func (s *server) awaitOutput(text string, count int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprintf("%d times %q in the output", count, text), func() bool { return strings.Count(s.out.String(), text) >= count })
}

// workers returns the PIDs of the command's child processes.
func (s *server) workers() []int {
	s.t.Helper()
	return children(s.t, s.process.PID())
}

// children returns the PIDs of the children of a process.
func children(t *testing.T, parent int) []int {
	t.Helper()
	pids, err := harness.Children(parent)
	require.NoError(t, err)
	return pids
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for begun := time.Now(); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > startTimeout {
			t.Fatalf("timed out after %v waiting for: %s", startTimeout, what)
		}
	}
}

// freePort returns the first unused port at or above first. It is for privileged ports, which harness.Port does not return.
func freePort(t *testing.T, first int) int {
	t.Helper()
	for port := first; port < first+100; port++ {
		if ln, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			ln.Close()
			return port
		}
	}
	t.Fatalf("no port from %d on is free", first)
	return 0
}

// upload is a PUT in progress.
type upload struct {
	net.Conn
	in *bufio.Reader
}

const halfBody = "12345"

// beginUpload starts a PUT and sends half of the body after 100 Continue.
func (s *server) beginUpload(name string) *upload {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	u := &upload{c, bufio.NewReader(c)}
	_, err = fmt.Fprintf(c, "PUT /sda1/0/a/c/%s HTTP/1.1\r\nHost: h\r\nX-Timestamp: 1700000000.00000\r\n"+
		"Content-Type: text/plain\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n", name)
	if err != nil {
		s.t.Fatal(err)
	}
	if resp, err := http.ReadResponse(u.in, nil); err != nil || resp.StatusCode != http.StatusContinue {
		s.t.Fatalf("expected 100 Continue, got %v, %v", resp, err)
	}
	if _, err := io.WriteString(c, halfBody); err != nil {
		s.t.Fatal(err)
	}
	return u
}

// finishUpload sends the other half of the body and expects 201 Created.
func (s *server) finishUpload(u *upload) {
	s.t.Helper()
	if _, err := io.WriteString(u, halfBody); err != nil {
		s.t.Fatal(err)
	}
	resp, err := http.ReadResponse(u.in, nil)
	if err != nil || resp.StatusCode != http.StatusCreated {
		s.t.Fatalf("the upload in progress ended with %v, %v", resp, err)
	}
	u.Close()
}

// startClients starts clients that send requests continuously on keep-alive connections. The
// returned function stops them and returns the number of requests. No request may fail.
func (s *server) startClients(count int) (stop func() int) {
	var running sync.WaitGroup
	done := make(chan struct{})
	requests := make([]int, count)
	for i := range count {
		running.Go(func() {
			for {
				n, err := s.pollHealthcheck(done)
				requests[i] += n
				if err != nil {
					s.t.Errorf("client %d, after %d responses: %v", i, requests[i], err)
					return
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	return func() (sum int) {
		close(done)
		running.Wait()
		for _, n := range requests {
			sum += n
		}
		return sum
	}
}

// pollHealthcheck sends requests on one connection until the server announces that it will
// close it, or done is closed.
func (s *server) pollHealthcheck(done <-chan struct{}) (responses int, err error) {
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	in := bufio.NewReader(c)
	for {
		select {
		case <-done:
			return responses, nil
		case <-time.After(time.Millisecond):
		}
		if _, err := io.WriteString(c, "GET /healthcheck HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
			return responses, err
		}
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return responses, err
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			return responses, fmt.Errorf("%s, %w", resp.Status, err)
		}
		if responses++; resp.Close {
			return responses, nil
		}
	}
}
