// Package ringbuilder implements swift-ring-builder, which creates builder files, adds,
// changes and removes devices, rebalances, and writes ring files. Its arguments, tables and
// exit codes match Swift's tool, because scripts depend on them.
package ringbuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/ring/builder"
	"apus/impl/tools"
)

// Exit codes.
const (
	exitOK = iota
	exitWarning
	exitError
)

// lockTimeout is how long RunSafe waits for the lock.
const lockTimeout = 15 * time.Second

// session holds the state of one invocation.
type session struct {
	h   *host.Host
	std tools.Std

	builderFile, ringFile string // as printed
	command               string
	args                  []string // after the command
	b                     *builder.Builder
	dir                   *deviceIndex // index of b's devices; built on first use
}

func (s *session) devices() *deviceIndex {
	if s.dir == nil {
		s.dir = newDeviceIndex(s.b)
	}
	return s.dir
}

// Run runs swift-ring-builder.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	return run(ctx, h, args, std, false)
}

// RunSafe is like Run, but locks the builder file's directory, as swift-ring-builder-safe
// does, so that concurrent invocations are serialized.
func RunSafe(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	return run(ctx, h, args, std, true)
}

func run(ctx context.Context, h *host.Host, args []string, std tools.Std, safe bool) int {
	s := &session{h: h, std: std, command: "default"}
	if len(args) == 0 || len(args) == 1 && (args[0] == "--help" || args[0] == "-h") {
		return s.help()
	}
	s.setFiles(args[0])
	if len(args) > 1 {
		s.command, s.args = args[1], args[2:]
	}
	if s.builderFile != args[0] && s.command != "write_builder" && s.command != "version" {
		s.linef("Note: using %s instead of %s as builder file", s.builderFile, args[0])
	}
	if !safe {
		return s.execute()
	}
	// Another process may change the builder, so read it under the lock.
	unlock, err := s.lock(ctx)
	if errors.Is(err, host.ErrWouldBlock) {
		s.linef("Ring/builder dir currently locked.")
		return exitError
	}
	if err != nil {
		return s.systemError(err)
	}
	defer unlock()
	return s.execute()
}

func (s *session) execute() int {
	if code := s.load(); code != exitOK {
		return code
	}
	if err := s.makeBackupDir(); err != nil {
		return s.systemError(err)
	}
	do := commands()[s.command]
	if do == nil {
		s.linef("Unknown command: %s", s.command)
		return exitError
	}
	return do(s)
}

func commands() map[string]func(*session) int {
	return map[string]func(*session) int{
		"default": (*session).show, "create": (*session).create, "version": (*session).version,
		"search": (*session).search, "list_parts": (*session).listParts, "add": (*session).add,
		"remove": (*session).remove, "set_weight": (*session).setWeight, "set_region": (*session).setRegion,
		"set_zone": (*session).setZone, "set_info": (*session).setInfo, "rebalance": (*session).rebalance,
		"dispersion": (*session).dispersion, "validate": (*session).validate,
		"write_ring": (*session).writeRing, "write_builder": (*session).writeBuilder,
		"pretend_min_part_hours_passed":    (*session).pretendMinPartHoursPassed,
		"set_min_part_hours":               (*session).setMinPartHours,
		"set_replicas":                     (*session).setReplicas,
		"set_overload":                     (*session).setOverload,
		"prepare_increase_partition_power": (*session).prepareIncrease,
		"increase_partition_power":         (*session).increase,
		"cancel_increase_partition_power":  (*session).cancelIncrease,
		"finish_increase_partition_power":  (*session).finishIncrease,
	}
}

// setFiles derives the builder and ring file names from either of them.
func (s *session) setFiles(name string) {
	if base, ok := strings.CutSuffix(name, ".ring.gz"); ok {
		s.builderFile, s.ringFile = base+".builder", name
		return
	}
	s.builderFile, s.ringFile = name, strings.TrimSuffix(name, ".builder")+".ring.gz"
}

// load reads the builder file. Commands that create one do not require it.
func (s *session) load() int {
	b, err := builder.Load(s.h.FS, s.h.Clock.Now, s.std.Abs(s.builderFile))
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case err == nil:
		s.b = b
	case missing || errors.Is(err, fs.ErrPermission):
		switch s.command {
		case "create", "write_builder", "version":
			return exitOK
		}
		if missing {
			s.linef("Ring Builder file does not exist: %s", s.builderFile)
		} else {
			s.linef("Ring Builder file cannot be accessed: %s", s.builderFile)
		}
		return exitError
	default:
		s.linef("Ring Builder file is invalid: %s", s.builderFile)
		s.warn("%s", errorText(err))
		return exitError
	}
	return exitOK
}

// linef prints a line to standard output.
func (s *session) linef(format string, args ...any) {
	fmt.Fprintf(s.std.Out, format+"\n", args...)
}

// warn prints a line to standard error.
func (s *session) warn(format string, args ...any) {
	fmt.Fprintf(s.std.Err, format+"\n", args...)
}

// fail prints why a command failed and returns exitError.
func (s *session) fail(err error) int {
	s.linef("%s", errorText(err))
	return exitError
}

// systemError reports an error of the environment, such as a full disk.
func (s *session) systemError(err error) int {
	s.warn("swift-ring-builder: %v", err)
	return exitError
}

// usageError reports invalid options, or prints the help if it was requested.
func (s *session) usageError(err error) int {
	if errors.Is(err, pflag.ErrHelp) {
		s.usage(s.command, false)
		return exitOK
	}
	s.warn("Usage: %s\n\nswift-ring-builder: error: %v", strings.SplitN(usages()[s.command], "\n", 2)[0], err)
	return exitError
}

func (s *session) backupPath(name string) string {
	return path.Join(s.backupDir(), fmt.Sprintf("%d.%s", s.h.Clock.Now().Unix(), path.Base(name)))
}

func (s *session) backupDir() string {
	return path.Join(path.Dir(s.std.Abs(s.builderFile)), "backups")
}

func (s *session) makeBackupDir() error {
	dir := s.backupDir()
	if err := s.h.FS.Mkdir(dir, 0o777); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return s.h.FS.SyncDir(path.Dir(dir))
}

// save writes the builder file and returns the exit code.
func (s *session) save() int {
	if err := s.b.Save(s.h.FS, s.std.Abs(s.builderFile)); err != nil {
		return s.systemError(err)
	}
	return exitOK
}

// lock takes the lock of the builder file's directory.
func (s *session) lock(ctx context.Context) (unlock func(), err error) {
	name := path.Join(path.Dir(s.std.Abs(s.builderFile)), ".lock")
	f, err := host.LockFile(ctx, s.h.FS, name, 0o644, lockTimeout)
	if err != nil {
		return nil, err
	}
	return func() { _ = f.Close() }, nil // closing unlocks; nothing was written
}
