package entrypoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/lib/usertext"
)

const (
	// clusterDir is the cluster's directory within each drive. No bucket can have this name.
	clusterDir = ".apus"
	// minioDir is the directory that MinIO creates on each of its drives.
	minioDir = ".minio.sys"
	// stateFile marks the directory of a cluster.
	stateFile = "aio.json"
	maxDrives = 1024
)

var (
	errDistributed = errors.New("several containers cannot form one store; run one container with a local directory")
	ellipsis       = regexp.MustCompile(`^(.*?)\{(\d{1,9})\.\.\.(\d{1,9})\}(.*)$`)
	bucketName     = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
)

// storeIn puts the cluster on the drives, unless that would hide the data of any. overridden has the
// drives on the command line, if a variable replaces them.
func (t *translation) storeIn(patterns, overridden []string) (err error) {
	var drives []string
	for _, pattern := range patterns {
		if drives, err = appendDrives(drives, pattern); err != nil {
			return fmt.Errorf("drive %q: %w", pattern, err)
		}
	}
	if len(drives) == 0 {
		return errors.New("no directory is given; " + usage)
	}
	for _, dir := range drives {
		if t.exists(path.Join(dir, minioDir)) {
			return fmt.Errorf("%s was written by MinIO (it contains %s), whose format apus cannot read. Nothing was changed. "+
				"Use an empty directory or a new volume, and copy the objects through the S3 API, for example with rclone sync", dir, minioDir)
		}
	}
	drives = t.withoutDuplicates(drives)
	var replaced []string
	for _, pattern := range overridden {
		more, _ := appendDrives(nil, pattern) // an invalid one has no data
		replaced = append(replaced, more...)
	}
	if err := t.checkOtherStores(drives, replaced); err != nil {
		return err
	}
	used, err := t.lastingDrives(drives)
	if err != nil {
		return err
	}
	t.out.Dir, t.out.UsesFiles = path.Join(used[0], clusterDir), true
	for _, drive := range used[1:] {
		t.out.Drives = append(t.out.Drives, path.Join(drive, clusterDir))
	}
	err = t.addBuckets(drives[0])
	for _, drive := range drives[1:] {
		if err := t.addBuckets(drive); err != nil {
			t.warn("%v", err)
		}
	}
	return err
}

func (t *translation) withoutDuplicates(drives []string) (unique []string) {
	for _, dir := range drives {
		if !slices.ContainsFunc(unique, func(other string) bool { return t.inRoot(other) == t.inRoot(dir) }) {
			unique = append(unique, dir)
		}
	}
	return unique
}

// lastingDrives refuses to mix volumes with directories of the container itself, whose replicas would vanish with it.
// A store that is on its first drive alone stays there.
func (t *translation) lastingDrives(drives []string) ([]string, error) {
	isOnVolume := func(dir string) bool { return t.onVolume(path.Join("/", t.inRoot(dir))) }
	i := slices.IndexFunc(drives, func(dir string) bool { return !isOnVolume(dir) })
	if i < 0 || !slices.ContainsFunc(drives, isOnVolume) || !t.hasLayeredRoot() {
		return drives, nil
	}
	err := fmt.Errorf("the drive %s is not on a volume, so its replicas would be lost with the container; give each drive a volume", drives[i])
	if !t.hasStore(drives[0]) || t.isSpread(drives[0]) {
		return nil, err
	}
	t.warn("all data is kept in %s: %v", drives[0], err)
	return drives[:1], nil
}

func (t *translation) hasStore(drive string) bool {
	return t.exists(path.Join(drive, clusterDir, stateFile))
}

// isSpread reports whether a drive belongs to a store that has several. apus aio checks that they fit together.
func (t *translation) isSpread(drive string) bool {
	var state struct {
		Drives any `json:"drives"`
	}
	text, _ := t.readText(path.Join(drive, clusterDir, stateFile)) // apus aio reports an error
	return json.Unmarshal([]byte(text), &state) == nil && state.Drives != nil
}

// checkOtherStores refuses to create a store if any drive has another, which would appear to
// be lost. If the drives have their store already, it only warns.
func (t *translation) checkOtherStores(drives, replaced []string) error {
	isSpread := slices.ContainsFunc(drives, t.isSpread)
	isNew := !isSpread && !t.hasStore(drives[0])
	for _, dir := range slices.Concat(drives, replaced) {
		if isSpread && slices.Contains(drives, dir) {
			continue
		}
		switch err := t.findUnservedStore(dir, drives[0]); {
		case err == nil:
		case isNew:
			return fmt.Errorf("%w. Nothing was changed", err)
		default:
			t.warn("%v", err)
		}
	}
	return nil
}

// findUnservedStore returns an error if a drive may hold a store that is not the one of the first drive.
func (t *translation) findUnservedStore(drive, first string) error {
	if t.exists(path.Join(drive, stateFile)) {
		return fmt.Errorf("%s is a directory of apus aio (it contains %s), which is not served from there; move its contents into %s", drive, stateFile, path.Join(first, clusterDir))
	}
	if t.inRoot(drive) == t.inRoot(first) {
		return nil
	}
	switch entries, err := fs.ReadDir(t.in.Root, t.inRoot(path.Join(drive, clusterDir))); {
	case len(entries) > 0:
		return fmt.Errorf("%s holds a store (it contains %s), which %s is no part of; name %[1]s first, or leave it out", drive, clusterDir, first)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("cannot tell whether %s holds a store (%w); make it readable, or leave it out", drive, err)
	}
	return nil
}

// appendDrives appends the directories that a pattern such as /data{1...4} stands for.
func appendDrives(drives []string, pattern string) (_ []string, err error) {
	m := ellipsis.FindStringSubmatch(pattern)
	switch {
	case strings.Contains(pattern, "://"):
		return nil, errDistributed
	case len(drives) == maxDrives:
		return nil, fmt.Errorf("there are more than %d drives; use one directory", maxDrives)
	case !utf8.ValidString(pattern):
		return nil, fmt.Errorf("it cannot be used%s; use a name in UTF-8", usertext.Because(pattern, `(?s).`))
	case m == nil && strings.Contains(pattern, "..."):
		return nil, errors.New(`"..." is allowed only in a range such as /data{1...4}`)
	case pattern == "":
		return nil, errors.New("use a directory such as /data or a range such as /data{1...4}")
	case m == nil:
		return append(drives, pattern), nil
	}
	first, _ := strconv.Atoi(m[2]) // at most nine digits
	last, _ := strconv.Atoi(m[3])
	if first > last {
		return nil, errors.New("the range must be ascending, such as {1...4}")
	}
	for i := first; i <= last && err == nil; i++ {
		drives, err = appendDrives(drives, fmt.Sprintf("%s%0*d%s", m[1], len(m[2]), i, m[4]))
	}
	return drives, err
}

// addBuckets adds a bucket for each subdirectory of a drive that is named like one.
func (t *translation) addBuckets(drive string) error {
	entries, err := fs.ReadDir(t.in.Root, t.inRoot(drive))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read the directory %s: %w", drive, err)
	}
	for _, e := range entries {
		if !e.IsDir() || !bucketName.MatchString(e.Name()) {
			continue
		}
		if !slices.Contains(t.out.Args, e.Name()) { // other drives may have it too
			t.add("--bucket", e.Name())
		}
		dir := path.Join(drive, e.Name())
		if files, _ := fs.ReadDir(t.in.Root, t.inRoot(dir)); len(files) > 0 {
			t.warn("the files in %s are not served as objects; upload them through the S3 API", dir)
		}
	}
	return nil
}

// onVolume reports whether dir, or a parent other than the root, is a mount point.
func (t *translation) onVolume(dir string) bool {
	for mountPoint := range t.mounts() {
		if strings.HasPrefix(dir+"/", mountPoint+"/") {
			return true
		}
	}
	return false
}

// hasLayeredRoot reports whether the root file system is of a type that engines use for a container's own files.
func (t *translation) hasLayeredRoot() bool {
	return slices.Contains([]string{"overlay", "fuse.fuse-overlayfs", "aufs", "btrfs", "zfs"}, t.mounts()["/"])
}

// mounts returns the types of the file systems by mount point.
func (t *translation) mounts() map[string]string {
	types := map[string]string{}
	table, _ := fs.ReadFile(t.in.Root, "proc/self/mounts") // without it, no volume is known
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 2 {
			types[strings.ReplaceAll(fields[1], `\040`, " ")] = fields[2]
		}
	}
	return types
}
