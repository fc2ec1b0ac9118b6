package host

import (
	"crypto/rand"
	"errors"
	iofs "io/fs"
	"path"
)

// ReplaceFile atomically and durably replaces a file's content. A reader or a power cut sees
// either the complete old file or the complete new one.
func ReplaceFile(fs FS, name string, content []byte) error { return replace(fs, name, content, 0o644) }

// ReplaceSecret is like ReplaceFile, but only the owner and the group can read the file.
func ReplaceSecret(fs FS, name string, content []byte) error {
	return replace(fs, name, content, 0o640)
}

// ReplacePrivate is like ReplaceFile, but only the owner can read the file.
func ReplacePrivate(fs FS, name string, content []byte) error {
	return replace(fs, name, content, 0o600)
}

func replace(fs FS, name string, content []byte, perm iofs.FileMode) error {
	dir := path.Dir(name)
	tmp := path.Join(dir, "."+path.Base(name)+"."+rand.Text())
	err := writeNew(fs, tmp, content, perm)
	if err == nil {
		err = fs.Rename(tmp, name)
	}
	if err != nil {
		_ = fs.Remove(tmp)
		return err
	}
	return fs.SyncDir(dir)
}

func writeNew(fs FS, name string, content []byte, perm iofs.FileMode) error {
	f, err := fs.OpenFile(name, ReadWrite|Create|Exclusive, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
