package e2e

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"apus/ci/harness"
)

// SIGUSR1 replaces the worker with a new process. The server's PID stays the same, no
// connection is refused, and requests in progress succeed.
func TestReload(t *testing.T) {
	s := newServer(t, harness.Port(t))
	s.start()
	first := s.workers()
	stop := s.startClients(4)
	slow := s.beginUpload("slow")
	for i := range 3 {
		s.signal(syscall.SIGUSR1)
		s.awaitOutput("a new process has taken over", i+1)
	}
	before := s.workers()
	s.signal(syscall.SIGUSR1)
	eventually(t, "the next worker is starting", func() bool {
		return slices.ContainsFunc(s.workers(), func(w int) bool { return !slices.Contains(before, w) })
	})
	s.signal(syscall.SIGUSR1) // while that worker is starting
	s.awaitOutput("a new process has taken over", 5)
	time.Sleep(50 * time.Millisecond)
	s.finishUpload(slow)
	if n := stop(); n < 10 {
		t.Errorf("only %d requests completed during the reloads", n)
	}
	eventually(t, "only one worker is left, and not the first", func() bool {
		now := s.workers()
		return len(now) == 1 && now[0] != first[0]
	})
	s.signal(syscall.SIGTERM)
	s.awaitExit()
}

// A reload with an invalid configuration leaves the server running unchanged.
func TestFailedReload(t *testing.T) {
	s := newServer(t, harness.Port(t))
	s.startNotifying()
	worker := s.workers()
	s.configure("backlog = many")
	if out, err := exec.Command(bin(t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf"), "--test-config").CombinedOutput(); err == nil || !strings.Contains(string(out), "backlog") {
		t.Errorf("--test-config printed %q, %v", out, err)
	}
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: fmt.Sprintf("@swift-notifications\x00%d", s.process.PID()), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s.signal(syscall.SIGUSR1)
	s.awaitOutput("reload failed; the old process keeps running", 1)
	for _, want := range []string{"RELOADING=1", "STATUS=reload failed: "} { // the notifications that swift-reload receives
		text := make([]byte, 1000)
		_ = l.SetReadDeadline(time.Now().Add(startTimeout))
		if n, err := l.Read(text); err != nil || !strings.HasPrefix(string(text[:n]), want) {
			t.Errorf("notification is %q, %v; want %s", text[:n], err, want)
		}
	}
	if now := s.workers(); len(now) != 1 || now[0] != worker[0] {
		t.Errorf("worker %v was replaced by %v", worker, now)
	}
	s.configure("")
	if out, err := exec.Command(bin(t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf"), "-t").CombinedOutput(); err != nil {
		t.Errorf("--test-config: %s %v", out, err)
	}
	s.signal(syscall.SIGUSR1)
	s.awaitOutput("a new process has taken over", 1)
	s.signal(syscall.SIGTERM)
	s.awaitExit()
}

// On SIGHUP the server exits immediately, so that the next one can start, while requests in
// progress run to completion.
func TestHangup(t *testing.T) {
	s := newServer(t, harness.Port(t))
	s.configure(fmt.Sprintf("prometheus_port = %d", harness.Port(t)))
	s.start()
	slow := s.beginUpload("slow")
	s.signal(syscall.SIGHUP)
	s.awaitExit()
	if c, err := net.Dial("tcp", s.addr); err == nil {
		c.Close()
		t.Error("the port still accepts connections")
	}
	s.start()
	s.finishUpload(slow)
	s.signal(syscall.SIGTERM)
	s.awaitExit()
}

// A killed server leaves no worker behind.
func TestKilled(t *testing.T) {
	s := newServer(t, harness.Port(t))
	s.start()
	worker := s.workers()
	s.signal(syscall.SIGKILL)
	eventually(t, "the worker has exited", func() bool {
		_, err := os.Stat(fmt.Sprint("/proc/", worker[0]))
		return os.IsNotExist(err)
	})
}

// Some out-of-memory daemons send SIGTERM to the largest process of a machine. The server
// keeps serving, even while the terminated worker finishes a request.
func TestAWorkerIsTerminated(t *testing.T) {
	s := newServer(t, harness.Port(t))
	s.startNotifying()
	slow := s.beginUpload("slow")
	if err := syscall.Kill(s.workers()[0], syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	s.awaitOutput("a new process has taken over", 1)
	s.finishUpload(s.beginUpload("next"))
	s.finishUpload(slow)
	eventually(t, "the old worker has exited", func() bool { return len(s.workers()) == 1 })
	s.signal(syscall.SIGTERM)
	s.awaitExit()
}

// A worker that dies is replaced, and no connection is refused.
func TestAWorkerDies(t *testing.T) {
	s := newServer(t, harness.Port(t))
	expectNotification := s.startNotifying()
	for i := range 3 {
		worker := s.workers()
		if len(worker) != 1 {
			t.Fatalf("the workers are %v", worker)
		}
		if err := syscall.Kill(worker[0], syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		s.awaitOutput("the server process died; starting a new one", i+1)
		s.finishUpload(s.beginUpload(strconv.Itoa(i)))
		expectNotification("READY=1") // otherwise the supervisor would treat the next death as a failed start
	}
	s.signal(syscall.SIGTERM)
	s.awaitExit()
}

// startNotifying starts the server and waits for its READY=1 notification to the service
// manager. The returned function waits for the next notification and checks its prefix.
func (s *server) startNotifying() (expect func(want string)) {
	s.t.Helper()
	socket := filepath.Join(s.dir, "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = l.Close() })
	expect = func(want string) {
		s.t.Helper()
		b := make([]byte, 1000)
		_ = l.SetReadDeadline(time.Now().Add(startTimeout))
		if n, err := l.Read(b); err != nil || !strings.HasPrefix(string(b[:n]), want) {
			s.t.Fatalf("notification is %q, %v; want %s", b[:n], err, want)
		}
	}
	s.start("NOTIFY_SOCKET=" + socket)
	expect("READY=1")
	return expect
}

// The server notifies the service manager when it is ready, reloading and stopping.
func TestNotify(t *testing.T) {
	s := newServer(t, harness.Port(t))
	expectNotification := s.startNotifying()
	s.signal(syscall.SIGUSR1)
	expectNotification("RELOADING=1\nMONOTONIC_USEC=")
	expectNotification("READY=1")
	s.signal(syscall.SIGTERM)
	expectNotification("STOPPING=1")
	s.awaitExit()
}

// A server closes its standard output and error once it accepts connections. swift-init waits
// for that.
func TestOutputClosesWhenReady(t *testing.T) {
	s := newServer(t, harness.Port(t))
	socket := filepath.Join(s.dir, "log")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s.configure("log_address = " + socket)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	cmd := exec.Command(bin(t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf"))
	cmd.Stdout, cmd.Stderr = w, w
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Error(err)
		}
	}()
	w.Close()
	_ = r.SetReadDeadline(time.Now().Add(startTimeout))
	if text, err := io.ReadAll(r); err != nil || len(text) > 0 {
		t.Errorf("the output is %q, %v", text, err)
	}
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatalf("the server does not accept connections yet: %v", err)
	}
	c.Close()
}

// A server's log reaches syslog in Swift's format.
func TestSyslog(t *testing.T) {
	s := newServer(t, harness.Port(t))
	socket := filepath.Join(s.dir, "log")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	lines := make(chan string, 100)
	go func() {
		defer close(lines)
		b := make([]byte, 10000)
		for {
			n, err := l.Read(b)
			if err != nil {
				return
			}
			lines <- string(b[:n])
		}
	}()
	s.configure("log_address = " + socket + "\nlog_facility = LOG_LOCAL3")
	s.start()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "GET /sda1/0/a/c/o HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(c); err != nil {
		t.Fatal(err)
	}
	for {
		select {
		case line := <-lines:
			if strings.Contains(line, "GET") {
				if !strings.HasPrefix(line, "<158>object-server: 127.0.0.1 - - [") || !strings.Contains(line, `"GET /sda1/0/a/c/o" 404`) || !strings.HasSuffix(line, "\x00") {
					t.Errorf("the access line is %q", line)
				}
				s.signal(syscall.SIGTERM)
				s.awaitExit()
				return
			}
		case <-time.After(startTimeout):
			t.Fatal("no access log line arrived")
		}
	}
}
