//go:build linux && !portable

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/host/real/service"
	"apus/impl/lib/usertext"
	"apus/impl/tools/clustercmd"
)

// The agent of a managed node holds the CA's key and can reconfigure every machine, so it runs as a user of its own. It
// owns the configuration directory, and the servers read their files through the group.

// agentUser is the user that the package creates for the agent.
const agentUser = "apus-agent"

var (
	_ clustercmd.Separator    = thisMachine{}
	_ clustercmd.OwnerChecker = thisMachine{}
)

// nodeUsers holds the IDs of a managed node's users. Without an agentUser, both are the servers'.
type nodeUsers struct{ agent, servers, group int }

// lookupNodeUsers reports false unless this process is root and the servers have a user. They otherwise run as whoever starts them.
func lookupNodeUsers() (u nodeUsers, ok bool) {
	servers, err := user.Lookup(defaultUser)
	if err != nil || os.Geteuid() != 0 {
		return u, false
	}
	u.servers, _ = strconv.Atoi(servers.Uid) // IDs are numbers on Linux
	u.group, _ = strconv.Atoi(servers.Gid)
	if u.agent, err = service.LookupUID(agentUser); err != nil {
		u.agent = u.servers
	}
	return u, true
}

func (thisMachine) Grant(dir string, names ...string) error {
	u, ok := lookupNodeUsers()
	if !ok {
		return nil
	}
	root, err := openOwnRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range append(names, ".") {
		if err == nil {
			err = root.Lchown(name, u.servers, u.group)
		}
	}
	return err
}

func (thisMachine) CheckOwner(disks []string) error {
	if u, ok := lookupNodeUsers(); ok {
		return u.checkOwner(disks)
	}
	return nil
}

// checkOwner leaves the repair to the operator, because it takes hours on full disks.
func (u nodeUsers) checkOwner(disks []string) error {
	var example ownedDir
	var foreign []string
	for _, disk := range disks {
		dirs := dataDirs(disk)
		if i := slices.IndexFunc(dirs, func(o ownedDir) bool { return o.uid != u.servers }); i >= 0 {
			example, foreign = dirs[i], append(foreign, usertext.ShellWord(disk))
		}
	}
	if len(foreign) == 0 {
		return nil
	}
	return fmt.Errorf(`%s belongs to UID %d, and the servers run as %s, UID %d; run "chown -RH %s: %s", and repeat this command`,
		example.path, example.uid, defaultUser, u.servers, defaultUser, strings.Join(foreign, " "))
}

// openOwnRoot opens a directory for root. It follows no link of another user, who could choose what root then changes.
func openOwnRoot(dir string) (*os.Root, error) {
	named, err := os.Lstat(path.Clean(dir))
	if err != nil {
		return nil, err
	} else if err := refuseForeignLink(dir, named); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil || !named.IsDir() {
		return root, err
	}
	if opened, err := root.Stat("."); err != nil || !os.SameFile(named, opened) {
		return nil, errors.Join(fmt.Errorf("%s has just been replaced; try again", dir), root.Close())
	}
	return root, nil
}

func refuseForeignLink(name string, info fs.FileInfo) error {
	if st, ok := info.Sys().(*syscall.Stat_t); ok && info.Mode()&fs.ModeSymlink != 0 && st.Uid != 0 {
		return fmt.Errorf(`%s is a symbolic link that root has not made; remove it or, if it is right, run "chown -h root" on it`, name)
	}
	return nil
}

func (thisMachine) Protect(dir string) error {
	if u, ok := lookupNodeUsers(); ok {
		return u.protect(dir)
	}
	return nil
}

// protect takes each directory from the servers before it looks into it, so that they cannot swap a file for a link meanwhile.
func (u nodeUsers) protect(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	own := func(name string, uid int, file, directory fs.FileMode) {
		info, failed := root.Lstat(name)
		if failed == nil && info.IsDir() {
			file = directory
		}
		if failed == nil && info.Mode()&fs.ModeSymlink == 0 {
			failed = errors.Join(root.Lchown(name, uid, u.group), root.Chmod(name, file))
		} else if failed == nil {
			failed = refuseForeignLink(path.Join(dir, name), info)
		}
		if !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	top, err := root.Stat(".")
	if err != nil {
		return err
	}
	own(".", u.agent, 0, top.Mode().Perm()&^0o022|0o750)
	own(agent.StateDir, u.agent, 0o600, 0o750)
	own(agent.TLSDir, u.agent, 0o600, 0o750)
	own(agent.AuthorityFile, 0, 0o600, 0o700) // from a release or a backup
	if err != nil {
		return err
	}
	for name, mode := range u.filesOfServers(root) {
		own(name, u.agent, mode&^0o022|0o040, 0o750)
	}
	shared := agent.ServersAccess()
	failed := fs.WalkDir(root.FS(), agent.StateDir, func(name string, _ fs.DirEntry, failed error) error {
		if name != agent.StateDir && shared[name] == agent.Private {
			own(name, u.agent, 0o600, 0o700)
		}
		if errors.Is(failed, fs.ErrNotExist) { // the machine is about to become a node
			return nil
		}
		return failed
	})
	for name, access := range shared {
		if access == agent.Readable {
			own(name, u.agent, 0o640, 0o700)
			continue
		}
		if f, failed := root.OpenFile(name, os.O_CREATE|os.O_EXCL, 0o644); failed == nil { // otherwise it exists
			_ = f.Close() // it has no content
		}
		own(name, u.servers, 0o644, 0o700)
	}
	if path.Clean(dir) != cluster.DefaultDir { // the daemons then keep their statistics here
		_ = root.Mkdir("recon", 0o755) // it may exist
		own("recon", u.servers, 0o644, 0o755)
	}
	return errors.Join(err, failed)
}

// filesOfServers returns the configuration files and rings that belong to the servers' user, with their permissions.
func (u nodeUsers) filesOfServers(root *os.Root) map[string]fs.FileMode {
	files := map[string]fs.FileMode{}
	for _, pattern := range []string{"*.conf", "*.ring.gz"} {
		names, _ := fs.Glob(root.FS(), pattern) // the pattern is valid
		for _, name := range names {
			if info, err := root.Lstat(name); err == nil && info.Mode().IsRegular() && int(info.Sys().(*syscall.Stat_t).Uid) == u.servers {
				files[name] = info.Mode().Perm()
			}
		}
	}
	return files
}

// BecomeOwner also takes over the directory of an earlier release, which belongs to the servers' user.
func (thisMachine) BecomeOwner(dir string) error {
	var st syscall.Stat_t
	if err := syscall.Stat(dir, &st); err != nil || os.Geteuid() != 0 {
		return err
	}
	if u, ok := lookupNodeUsers(); ok && slices.Contains([]int{0, u.agent, u.servers}, int(st.Uid)) {
		if err := u.protect(dir); err != nil {
			return fmt.Errorf("cannot give %s to the agent's user: %w", dir, err)
		}
		return u.becomeAgent()
	} else if st.Uid == 0 {
		return nil
	}
	owner, err := user.LookupId(strconv.Itoa(int(st.Uid)))
	if err != nil {
		return fmt.Errorf("%s belongs to UID %d; run this command with that UID: %w", dir, st.Uid, err)
	}
	return service.DropPrivileges(owner.Username)
}

// becomeAgent gives up root for good. The saved user ID is the servers', which lets asServers work without a capability.
// That allows the servers to send signals to the agent, but not to trace it.
func (u nodeUsers) becomeAgent() error {
	groups := []int{u.group}
	if servers, err := user.LookupId(strconv.Itoa(u.servers)); err == nil {
		ids, _ := servers.GroupIds() // such as ssl-cert, for a key that the agent checks
		for _, id := range ids {
			if gid, err := strconv.Atoi(id); err == nil {
				groups = append(groups, gid)
			}
		}
	}
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setresgid(u.group, u.group, u.group), syscall.Setresuid(u.agent, u.agent, u.servers)); err != nil {
		return fmt.Errorf("cannot switch to the agent's user: %w", err)
	}
	return nil
}

func (thisMachine) AgentFS(fsys host.FS) host.FS {
	if servers, err := service.LookupUID(defaultUser); err == nil && servers != os.Geteuid() {
		return agentFS{fsys, servers}
	}
	return fsys
}

// agentFS repeats an operation with the rights of the servers' user if the agent's do not suffice. The agent needs
// those to probe a disk, and to check a configuration that names a private file of the servers.
type agentFS struct {
	host.FS
	servers int
}

func asServers[T any](uid int, do func() (T, error)) (T, error) {
	if result, err := do(); !errors.Is(err, fs.ErrPermission) {
		return result, err
	}
	runtime.LockOSThread() // the file-system user ID belongs to a thread
	defer runtime.UnlockOSThread()
	_ = syscall.Setfsuid(uid) // if it has no effect, the operation fails again
	defer func() { _ = syscall.Setfsuid(os.Geteuid()) }()
	return do()
}

func (a agentFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := asServers(a.servers, func() (host.File, error) { return a.FS.OpenFile(name, flag, perm) })
	if err != nil {
		return nil, err
	}
	return agentFile{f, a.servers}, nil
}

func (a agentFS) Stat(name string) (fs.FileInfo, error) {
	return asServers(a.servers, func() (fs.FileInfo, error) { return a.FS.Stat(name) })
}

func (a agentFS) ReadDir(name string) ([]fs.DirEntry, error) {
	return asServers(a.servers, func() ([]fs.DirEntry, error) { return a.FS.ReadDir(name) })
}

func (a agentFS) StatFS(name string) (host.StatFS, error) {
	return asServers(a.servers, func() (host.StatFS, error) { return a.FS.StatFS(name) })
}

func (a agentFS) IsMount(name string) (bool, error) {
	return asServers(a.servers, func() (bool, error) { return a.FS.IsMount(name) })
}

func (a agentFS) Remove(name string) error {
	_, err := asServers(a.servers, func() (any, error) { return nil, a.FS.Remove(name) })
	return err
}

type agentFile struct {
	host.File
	servers int
}

func (f agentFile) SetXattr(name string, value []byte) error {
	_, err := asServers(f.servers, func() (any, error) { return nil, f.File.SetXattr(name, value) })
	return err
}
