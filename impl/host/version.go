package host

// Version identifies a state of a file or directory. If two calls of FS.Stat report the same version, the
// name refers to the same file, and between the calls no entry of the directory has been added, removed or
// replaced, the size has not changed, and no write or change of attributes has both begun and ended.
//
// The zero Version promises nothing. A file system may report it always, or for a while after each change.
type Version struct {
	Device, Inode uint64
	Change, Size  int64
}

// VersionOf returns the current version of a name, or zero after an error. An FS reports versions
// through a method Version of the results of Stat.
func VersionOf(fsys FS, name string) Version {
	info, err := fsys.Stat(name)
	if v, ok := info.(interface{ Version() Version }); ok && err == nil {
		return v.Version()
	}
	return Version{}
}

// OpenedVersion is an optional interface for a File that can check a version without a system call.
type OpenedVersion interface {
	// OpenedAs reports whether the file had version v, which is not zero, when it was opened ReadOnly.
	OpenedAs(v Version) bool
}
