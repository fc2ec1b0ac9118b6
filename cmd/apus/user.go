//go:build linux && !portable

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"apus/impl/db/broker"
	"apus/impl/group"
	"apus/impl/host/real/service"
)

// defaultUser is the user that Swift's daemons run as unless another is configured.
const defaultUser = "swift"

// dropPrivileges switches the process to the user that its daemons configure, after they have
// bound ports that may require root.
func dropPrivileges(ctx context.Context, g *group.Group) error {
	user, err := configuredUser(g)
	if err != nil || os.Geteuid() != 0 && user == "" {
		return err
	}
	if os.Geteuid() != 0 {
		if err := service.DropPrivileges(user); err != nil {
			g.Log.Warn("cannot switch user; the daemons keep their current privileges", "error", err)
		}
		return nil
	}
	chosen := user != ""
	if !chosen {
		user = defaultUser
	}
	uid, err := service.LookupUID(user)
	if err != nil {
		if chosen {
			return err
		}
		warnOfRoot(g)
		return nil
	}
	if why := reasonToStayRoot(chosen, uid, deviceDirs(g)); why != "" {
		if chosen {
			g.Log.Warn("user has no effect yet: "+why, "user", user)
		} else {
			warnOfRoot(g)
		}
		return nil
	}
	for _, d := range g.Daemons {
		if err := d.Bind(ctx); err != nil {
			return fmt.Errorf("%s: %w", d.Name, err)
		}
	}
	return service.DropPrivileges(user)
}

// warnOfRoot logs that the process remains root for lack of the option user. It uses a daemon's
// logger, because the group's ignores log_address.
func warnOfRoot(g *group.Group) {
	if len(g.Daemons) > 0 {
		g.Daemons[0].Log().Warn("running as root because the option user is not set, whereas Swift would switch to the user " + defaultUser +
			"; set it to the owner of the devices, or to root")
	}
}

// configuredUser returns the user that the daemons configure. They must agree, because a process has
// only one.
func configuredUser(g *group.Group) (string, error) {
	user, whose := "", ""
	for _, d := range g.Daemons {
		switch name := d.User(); {
		case name == "" || name == user:
		case user == "":
			user, whose = name, d.Name
		default:
			return "", fmt.Errorf("%s has user = %s, %s has user = %s: daemons in one process must have the same user", whose, user, d.Name, name)
		}
	}
	return user, nil
}

// ownedDir is a directory on a device and its owner.
type ownedDir struct {
	path string
	uid  int
	data bool // true for a directory on the device, false for the device itself
}

// reasonToStayRoot returns why the process cannot drop root, or "". Data written by a daemon
// that ran as root would be inaccessible to any other user. If no user is configured, the
// default user must own the devices.
func reasonToStayRoot(chosen bool, uid int, found []ownedDir) string {
	for _, o := range found {
		if o.data && o.uid == 0 && uid != 0 {
			return fmt.Sprintf("%s was written by root; stop the daemons, change its owner with chown -R, and start them again", o.path)
		}
	}
	if !chosen && (len(found) == 0 || slices.ContainsFunc(found, func(o ownedDir) bool { return o.uid != uid })) {
		return "no user is configured"
	}
	return ""
}

// deviceDirs lists the storage daemons' directories on the devices.
func deviceDirs(g *group.Group) []ownedDir {
	var roots []string
	for _, d := range g.Daemons {
		if dir := d.Devices(); dir != "" && !slices.Contains(roots, dir) {
			roots = append(roots, dir)
		}
	}
	return dirsOnDevices(roots)
}

// dirsOnDevices lists the devices in the given directories, and the storage daemons' directories on them.
func dirsOnDevices(roots []string) (found []ownedDir) {
	for _, root := range roots {
		devices, _ := os.ReadDir(root) // the daemons report this error themselves
		for _, device := range devices {
			dir := filepath.Join(root, device.Name())
			found = slices.Concat(found, ownerOf(dir, false), dataDirs(dir))
		}
	}
	return found
}

// dataDirs lists the storage daemons' directories on a device.
func dataDirs(device string) (found []ownedDir) {
	for _, name := range []string{"accounts", "containers", "objects*", "async_pending*", "tmp*", "redo_log", "update_slots", "ballast"} {
		paths, _ := filepath.Glob(filepath.Join(escapeGlob(device), name)) // the pattern is valid
		for _, p := range paths {
			found = append(found, ownerOf(p, true)...)
		}
	}
	return found
}

// becomeDataOwner switches a tool that runs as root to the user who owns the data on the devices.
// The servers could not use the lock files and database journals that root would leave.
func becomeDataOwner(roots []string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	uid, err := dataOwner(dirsOnDevices(roots))
	if err != nil || uid == 0 {
		return err
	}
	u, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return fmt.Errorf("the devices belong to UID %d; run this command with that UID: %w", uid, err)
	}
	return service.DropPrivileges(u.Username)
}

// becomeDatabaseOwner implements tools.Std.BecomeOwner.
func becomeDatabaseOwner(file string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	uid, gid := databaseOwner(file)
	if uid == 0 {
		return nil
	}
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return service.DropPrivileges(u.Username)
	}
	// In a container, the UID often has no name.
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("%s belongs to UID %d; run this command with that UID: %w", file, uid, err)
	}
	return nil
}

// databaseOwner returns the owner of a database's directory. It returns root for a copy that no
// server uses: the file has another owner, or is below a directory that the owner cannot search.
// It also returns root if the container servers run as root.
func databaseOwner(file string) (uid, gid int) {
	dir := filepath.Dir(file)
	var owner, st syscall.Stat_t
	if syscall.Stat(dir, &owner) != nil || syscall.Stat(file, &st) == nil && st.Uid != owner.Uid || rootOwnsLog(file) {
		return 0, 0
	}
	groups := []string{fmt.Sprint(owner.Gid)}
	if u, err := user.LookupId(fmt.Sprint(owner.Uid)); err == nil {
		groups, _ = u.GroupIds() // on error, only the primary group counts
		groups = append(groups, u.Gid)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if syscall.Stat(dir, &st) != nil || st.Uid == owner.Uid {
			continue
		}
		search := uint32(syscall.S_IXOTH)
		if slices.Contains(groups, fmt.Sprint(st.Gid)) {
			search = syscall.S_IXGRP
		}
		if st.Mode&search == 0 {
			return 0, 0
		}
	}
	return int(owner.Uid), int(owner.Gid)
}

// rootOwnsLog reports whether file is a container database on a device whose write-ahead log only
// root can open.
func rootOwnsLog(file string) bool {
	device := broker.DeviceOf(file)
	if !strings.HasPrefix(file, filepath.Join(device, "containers")+"/") {
		return false
	}
	dir := filepath.Join(device, "redo_log_containers")
	files, _ := filepath.Glob(filepath.Join(escapeGlob(dir), "*")) // the pattern is valid
	return slices.ContainsFunc(append(files, dir), func(name string) bool {
		var st syscall.Stat_t
		return syscall.Stat(name, &st) == nil && st.Uid == 0
	})
}

// becomeUserOrDataOwner switches a tool to the given user or, if there is none, to the owner of the data.
func becomeUserOrDataOwner(name, root string) error {
	if name != "" {
		return service.DropPrivileges(name)
	}
	return becomeDataOwner([]string{root})
}

// dataOwner returns the user that the servers must run as to use all of the directories.
func dataOwner(found []ownedDir) (uid int, err error) {
	for _, o := range found {
		switch {
		case o.uid == 0 && o.data:
			return 0, nil
		case o.uid == 0 || o.uid == uid: // the mount point of an absent device belongs to root
		case uid == 0:
			uid = o.uid
		default:
			err = fmt.Errorf("%s belongs to UID %d and other data to UID %d; run this command as the servers' user", o.path, o.uid, uid)
		}
	}
	return uid, err
}

// escapeGlob escapes the glob metacharacters in path.
func escapeGlob(path string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}

func ownerOf(path string, data bool) []ownedDir {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return nil
	}
	return []ownedDir{{path, int(info.Sys().(*syscall.Stat_t).Uid), data}}
}
