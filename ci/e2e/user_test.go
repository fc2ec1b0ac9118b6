package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"apus/ci/harness"
)

// With the option user, a server started by root can listen on a privileged port, and its
// files belong to that user.
func TestUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can become another user")
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	gid, _ := strconv.Atoi(nobody.Gid)
	s := newServer(t, freePort(t, 900))
	if err := os.Chown(filepath.Join(s.dir, "srv/sda1"), uid, gid); err != nil {
		t.Fatal(err)
	}
	s.configure("user = nobody")
	s.start()
	for i := range 2 {
		s.finishUpload(s.beginUpload(fmt.Sprint("o", i)))
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.workers()[0]))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{
			fmt.Sprintf("Uid:\t%d\t%d\t%d\t%d\n", uid, uid, uid, uid), fmt.Sprintf("Gid:\t%d\t%d\t%d\t%d\n", gid, gid, gid, gid),
			fmt.Sprintf("Groups:\t%d \n", gid), "CapEff:\t0000000000000000\n",
		} {
			if !strings.Contains(string(status), line) {
				t.Errorf("the status of the worker has no line %q:\n%s", line, status)
			}
		}
		s.signal(syscall.SIGUSR1) // the new worker must also be able to listen on the privileged port
		s.awaitOutput("a new process has taken over", i+1)
		eventually(t, "one worker", func() bool { return len(s.workers()) == 1 })
	}
	s.signal(syscall.SIGTERM)
	s.awaitExit()
	err = filepath.Walk(filepath.Join(s.dir, "srv/sda1"), func(name string, info os.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != uint32(uid) {
			t.Errorf("%s belongs to user %d", name, info.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// A server does not start with an unknown user. Data written by a server that ran as root
// remains accessible.
func TestUserRefused(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can become another user")
	}
	s := newServer(t, harness.Port(t))
	s.configure("user = nobody-of-that-name")
	out, err := exec.Command(bin(t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf")).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "user = nobody-of-that-name") {
		t.Errorf("%q, %v", out, err)
	}
	s.configure("user = root")
	s.start()
	s.finishUpload(s.beginUpload("o"))
	s.signal(syscall.SIGTERM)
	s.awaitExit()
	s.configure("user = nobody")
	s.start()
	s.awaitOutput("was written by root; stop the daemons, change its owner with chown -R", 1)
	s.finishUpload(s.beginUpload("o2"))
	s.signal(syscall.SIGTERM)
	s.awaitExit()
}
