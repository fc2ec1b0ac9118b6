package entrypoint

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"
)

const (
	// clusterDir is the cluster's directory within the first drive. No bucket can have this name.
	clusterDir = ".apus"
	// minioDir is the directory that MinIO creates on each of its drives.
	minioDir  = ".minio.sys"
	maxDrives = 1024
)

var (
	errDistributed = errors.New("several containers cannot form one store; run one container with a local directory")
	ellipsis       = regexp.MustCompile(`^(.*?)\{(\d{1,9})\.\.\.(\d{1,9})\}(.*)$`)
	bucketName     = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
)

// storeIn puts the cluster on the first drive, unless MinIO has written to any.
func (t *translation) storeIn(patterns []string) (err error) {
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
	if len(drives) > 1 {
		t.warn("all data is kept in %s, the first of %d drives", drives[0], len(drives))
	}
	t.out.Dir, t.out.Drives, t.out.UsesFiles = path.Join(drives[0], clusterDir), len(drives), true
	return t.addBuckets(drives[0])
}

// appendDrives appends the directories that a pattern such as /data{1...4} stands for.
func appendDrives(drives []string, pattern string) (_ []string, err error) {
	m := ellipsis.FindStringSubmatch(pattern)
	switch {
	case strings.Contains(pattern, "://"):
		return nil, errDistributed
	case len(drives) == maxDrives:
		return nil, fmt.Errorf("there are more than %d drives; use one directory", maxDrives)
	case pattern == "", m == nil && strings.Contains(pattern, "..."):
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
		t.add("--bucket", e.Name())
		dir := path.Join(drive, e.Name())
		if files, _ := fs.ReadDir(t.in.Root, t.inRoot(dir)); len(files) > 0 {
			t.warn("the files in %s are not served as objects; upload them through the S3 API", dir)
		}
	}
	return nil
}

// onVolume reports whether dir, or a parent other than the root, is a mount point.
func (t *translation) onVolume(dir string) bool {
	mounts, _ := fs.ReadFile(t.in.Root, "proc/self/mounts") // without it, no volume is known
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 1 && strings.HasPrefix(dir+"/", fields[1]+"/") {
			return true
		}
	}
	return false
}
