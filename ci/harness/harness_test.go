package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// timeout is never reached by a test that passes.
	timeout = time.Minute
	// shortTimeout is for waits that must time out.
	shortTimeout = 50 * time.Millisecond
)

// TestMain lets the test binary act as a program for the tests to start. See self.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || strings.HasPrefix(os.Args[1], "-") {
		m.Run()
		return
	}
	result, err := act(os.Args[1], os.Args[2])
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println(result)
	time.Sleep(time.Hour)
	runtime.KeepAlive(result)
}

// self returns the command line of a program that calls act, prints the result and sleeps.
func self(t *testing.T, action, arg string) []string {
	program, err := os.Executable()
	require.NoError(t, err)
	return []string{program, action, arg}
}

func act(action, arg string) (any, error) {
	switch action {
	case "listen":
		return net.Listen("tcp", arg)
	case "start":
		p, err := Start(exec.Command("sleep", arg))
		if err != nil {
			return nil, err
		}
		return p.PID(), nil
	case "reserve":
		port, _ := strconv.Atoi(arg)
		return reserve(port)
	}
	return nil, errors.New("unknown action")
}

func shell(script string) *exec.Cmd { return exec.Command("sh", "-c", script) }

func start(t *testing.T, args ...string) *Process {
	t.Helper()
	p, err := Start(exec.Command(args[0], args[1:]...))
	require.NoError(t, err)
	p.KillAfter(t)
	return p
}

// firstLine waits for the first line of the output.
func firstLine(t *testing.T, p *Process) string {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(p.Output(), "\n") }, timeout, time.Millisecond)
	line, _, _ := strings.Cut(p.Output(), "\n")
	return line
}

func printedPID(t *testing.T, p *Process) int {
	t.Helper()
	pid, err := strconv.Atoi(firstLine(t, p))
	require.NoError(t, err)
	return pid
}

// The states of a process in /proc/PID/stat.
const sleeping, stopped, dead = "S", "T", "Z"

func awaitState(t *testing.T, pid int, want string) {
	t.Helper()
	require.Eventually(t, func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return want == dead
		}
		return strings.Contains(string(stat), ") "+want+" ")
	}, timeout, time.Millisecond, "process %d is not in the state %s", pid, want)
}

func TestOutputAndExitStatus(t *testing.T) {
	p := start(t, "sh", "-c", "echo out; echo err >&2; exit 3")
	require.EqualError(t, p.Wait(), "exit status 3")
	require.EqualError(t, p.WaitWithin(timeout), "exit status 3")
	require.Equal(t, "out\nerr\n", p.Output())
	require.ErrorIs(t, p.Signal(syscall.SIGTERM), os.ErrProcessDone)
}

func TestMissingProgram(t *testing.T) {
	_, err := Start(exec.Command(filepath.Join(t.TempDir(), "missing")))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestLogIsAppended(t *testing.T) {
	log := filepath.Join(t.TempDir(), "new", "log")
	for _, want := range []string{"out\nerr\n", "out\nerr\nout\nerr\n"} {
		p, err := StartLogged(shell("echo out; echo err >&2"), log)
		require.NoError(t, err)
		require.NoError(t, p.Wait())
		require.Equal(t, want, p.Output())
	}
}

func TestErrorsAndTail(t *testing.T) {
	p := start(t, "printf", `INFO a\n indented\nTraceback\n  File b\nINFO c\nERROR d\n#012e\n`)
	require.NoError(t, p.Wait())
	require.Equal(t, "Traceback\n  File b\nERROR d\n#012e\n", p.Errors())

	p = start(t, "seq", "-f", "ERROR %g", "1000")
	require.NoError(t, p.Wait())
	require.Equal(t, maxErrorLines, strings.Count(p.Errors(), "\n"))
	require.Len(t, p.Tail(), 4<<10)
	require.True(t, strings.HasSuffix(p.Tail(), "ERROR 1000\n"))
}

func TestStop(t *testing.T) {
	p := start(t, "sh", "-c", "trap 'exit 0' TERM; echo ready; while :; do sleep 0.01; done")
	firstLine(t, p)
	require.NoError(t, p.StopWithin(timeout))
}

func TestStopKillsAfterTimeout(t *testing.T) {
	p := start(t, "sh", "-c", "trap '' TERM; echo ready; exec sleep 3600")
	firstLine(t, p)
	require.ErrorContains(t, p.StopWithin(shortTimeout), "has not exited")
	require.EqualError(t, p.Wait(), "signal: killed")
}

func TestWorkerInItsOwnGroup(t *testing.T) {
	p := start(t, "sh", "-c", "setsid sh -c 'echo $$; exec sleep 3600' & wait")
	worker := printedPID(t, p)
	require.Equal(t, []int{p.PID(), worker}, p.PIDs())

	require.NoError(t, p.SignalGroup(syscall.SIGSTOP))
	awaitState(t, p.PID(), stopped)
	awaitState(t, worker, sleeping)
	p.SignalTree(syscall.SIGSTOP)
	awaitState(t, worker, stopped)

	p.Kill()
	awaitState(t, worker, dead)
	_, err := Children(p.PID())
	require.Error(t, err)
}

func TestKillReachesOrphansInTheGroup(t *testing.T) {
	p := start(t, "sh", "-c", "sleep 3600 >/dev/null 2>&1 & echo $!")
	orphan := printedPID(t, p)
	require.NoError(t, p.Wait())
	awaitState(t, orphan, sleeping)
	p.Kill()
	awaitState(t, orphan, dead)
}

func TestProcessDiesWithItsParent(t *testing.T) {
	parent := start(t, self(t, "start", "3600")...)
	child := printedPID(t, parent)
	require.NoError(t, parent.Signal(syscall.SIGKILL))
	awaitState(t, child, dead)
}

func TestProcessOutlivesTheCallersThread(t *testing.T) {
	var p *Process
	var err error
	thread := make(chan int)
	go func() {
		runtime.LockOSThread() // the thread exits with this goroutine
		p, err = Start(exec.Command("sleep", "3600"))
		thread <- syscall.Gettid()
	}()
	tid := <-thread
	require.NoError(t, err)
	p.KillAfter(t)
	if tid != os.Getpid() { // Go never ends the main thread
		awaitState(t, tid, dead)
	}
	require.ErrorContains(t, p.WaitWithin(shortTimeout), "has not exited")
}

func TestServe(t *testing.T) {
	addr := fmt.Sprint("127.0.0.1:", Port(t))
	var p *Process
	t.Run("serving", func(t *testing.T) {
		p = Serve(t, addr, self(t, "listen", addr)...)
		conn, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	})
	require.EqualError(t, p.WaitWithin(timeout), "signal: killed")
}

func TestServerExitsEarly(t *testing.T) {
	addr := fmt.Sprint("127.0.0.1:", Port(t))
	_, err := StartServer(t.Context(), filepath.Join(t.TempDir(), "log"), addr, "sh", "-c", "echo bad option; exit 2")
	require.ErrorContains(t, err, "sh exited (exit status 2)")
	require.ErrorContains(t, err, "bad option")
}

func TestAwaitGivesUp(t *testing.T) {
	p := start(t, "sleep", "3600")
	errBusy := errors.New("busy")
	busy := func() error { return errBusy }

	err := p.Await(t.Context(), shortTimeout, busy)
	require.ErrorIs(t, err, errBusy)
	require.ErrorContains(t, err, "timed out after 50ms")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, p.Await(ctx, timeout, busy), context.Canceled)
}

func TestStartAIO(t *testing.T) {
	script := `echo warning >&2; printf '{"auth":'; sleep 0.1; echo '"url","environment":{"A":"b"}}'; exec sleep 3600`
	a, err := StartAIO(shell(script), timeout)
	require.NoError(t, err)
	a.Process.KillAfter(t)
	require.Equal(t, "url", a.Auth)
	require.Equal(t, map[string]string{"A": "b"}, a.Environment)
	require.Equal(t, "warning", firstLine(t, a.Process))
}

func TestStartAIOFails(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		timeout      time.Duration
		want         string
	}{
		{"exit", "echo no such flag >&2; exit 2", timeout, "no such flag"},
		{"not JSON", "echo hello; exec sleep 3600", timeout, `printed "hello"`},
		{"no output", "exec sleep 3600", shortTimeout, "timed out"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cmd := shell(tt.script)
			_, err := StartAIO(cmd, tt.timeout)
			require.ErrorContains(t, err, tt.want)
			require.NotNil(t, cmd.ProcessState, "the process is still running")
		})
	}
}

func TestPortStaysReserved(t *testing.T) {
	port := Port(t)
	require.NotEqual(t, port, Port(t))
	runtime.GC()
	other := start(t, self(t, "reserve", strconv.Itoa(port))...)
	require.Contains(t, firstLine(t, other), "address already in use")
}

func TestPortInUseIsNotReserved(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	require.NoError(t, err)
	defer listener.Close()
	_, err = reserve(listener.Addr().(*net.TCPAddr).Port)
	require.ErrorIs(t, err, syscall.EADDRINUSE)
}

func TestBuildReportsTheCompilersOutput(t *testing.T) {
	require.ErrorContains(t, Build(t.TempDir(), t.TempDir()), "go.mod")
}
