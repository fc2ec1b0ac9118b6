package aio

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/real"
)

const (
	stateFile   = "aio.json"
	pendingFile = "aio.json.pending" // the name of stateFile until the cluster is completely created
	tempSuffix  = ".new"
	oldEtc      = "etc.old-" // the prefix of an etc directory that createDir has replaced
)

// state is the cluster state that is stored in DIR/aio.json.
type state struct {
	Bind  string `json:"bind"` // of the proxy
	Port  int    `json:"port"`
	Nodes int    `json:"nodes"`
	// Repairs is true if the nodes' configuration files have sections for the repair daemons.
	Repairs bool `json:"repairs"`
	// Format is the format version of the release that created the cluster, or 0 if that is below drivesFormat.
	Format int `json:"format,omitempty"`
	// Drives is nil if the cluster has only this directory.
	Drives *membership `json:"drives,omitempty"`
}

// drivesFormat is the first format version in which a cluster can have several drives.
const drivesFormat = 15

// lockDir locks a cluster's directory against other processes until the returned file is
// closed.
func lockDir(dir string) (io.Closer, error) {
	lock, err := real.TryLockDir(dir)
	if errors.Is(err, host.ErrWouldBlock) {
		err = fmt.Errorf("another apus aio is running in %s; stop it or use another directory", dir)
	}
	return lock, err
}

// errNeedsLinux is the error for a directory on another system.
var errNeedsLinux = fmt.Errorf("a cluster in a directory %w; here it can run only in memory", real.ErrNeedsLinux)

// readState reads aio.json in dir. It returns fs.ErrNotExist if there is no such file.
func readState(dir string) (s state, err error) {
	name := filepath.Join(dir, stateFile)
	text, err := readText(name)
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fmt.Errorf("%s is corrupt (%w); remove %s to start over", name, err, dir)
	}
	return s, nil
}

func (s state) write(name string) error {
	text, _ := json.Marshal(s) // cannot fail for these types
	return replaceFile(name, string(text))
}

// ReadConfig returns the settings that are recorded in a cluster's directory: Bind, Port, Nodes,
// ErasureCoding, Consistency, Encrypt and Region. The error matches [fs.ErrNotExist] if dir holds no
// cluster.
func ReadConfig(dir string) (Config, error) {
	if real.Portable {
		return Config{}, errNeedsLinux
	}
	s, err := readState(dir)
	if err != nil {
		return Config{}, err
	}
	c := Config{Dir: dir, Bind: s.Bind, Port: s.Port, Nodes: s.Nodes, Consistency: Eventual}
	file, err := config.Load(disk(), c.etc("swift.conf"))
	if err != nil {
		return Config{}, err
	}
	common, err := config.ReadSwift(file)
	if err != nil {
		return Config{}, err
	}
	if e := common.Policies.Default().EC; e != nil {
		c.ErasureCoding = fmt.Sprintf("%d+%d", e.Data, e.Parity)
	}
	if common.Policies.Default().Strong {
		c.Consistency = Strong
	}
	p, err := readProxySettings(disk(), c.etc(proxyConf))
	c.Region, c.Encrypt = p.region, p.encrypts
	return c, err
}

// openDir completes c from the existing cluster in c.Dir, or creates a cluster if it is empty.
func (c *Config) openDir() error {
	if _, err := readState(c.Dir); errors.Is(err, fs.ErrNotExist) {
		return c.createDir(disk())
	}
	old, err := ReadConfig(c.Dir)
	if err != nil {
		return err
	}
	if err := c.checkReuse(old); err != nil {
		return err
	}
	c.Nodes, c.ErasureCoding, c.Consistency, c.Encrypt = old.Nodes, old.ErasureCoding, old.Consistency, old.Encrypt
	if !c.Reconfigure {
		c.Bind = old.Bind
	}
	c.setDefaults()
	return migrate(c.Dir)
}

// createDir creates a cluster in c.Dir. Renaming pendingFile is the commit point.
func (c *Config) createDir(hfs host.FS) error {
	if err := checkUnused(c.Dir); err != nil {
		return err
	}
	if (c.Encrypt || c.EncryptionKey != "") && strings.Contains(c.Dir, "\n") { // the keymaster takes it for an indented secret
		return invalid("Dir", `%q cannot hold an encrypted cluster because it contains "\n"; use another directory`, c.Dir)
	}
	l, err := c.plan()
	if err != nil {
		return err
	}
	pending := filepath.Join(c.Dir, pendingFile)
	if err := (state{Bind: c.Bind, Port: c.Port, Nodes: c.Nodes, Repairs: true, Format: drivesFormat}).write(pending); err != nil {
		return err
	}
	// An existing etc is from an interrupted attempt, or was restored since and holds the operator's secrets.
	if err := os.Rename(c.etc(""), filepath.Join(c.Dir, oldEtc+rand.Text())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := writeLayout(hfs, l); err != nil {
		return err
	}
	if err := hfs.Rename(pending, filepath.Join(c.Dir, stateFile)); err != nil {
		return err
	}
	return hfs.SyncDir(c.Dir)
}

// checkUnused returns an error if dir holds anything but the files of an interrupted createDir.
func checkUnused(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	allowed := []string{"lost+found", pendingFile + tempSuffix} // a new ext4 volume has the former
	if _, err := os.Stat(filepath.Join(dir, pendingFile)); err == nil {
		allowed = append(allowed, pendingFile, "etc", "srv")
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), oldEtc) })
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !slices.Contains(allowed, e.Name()) }) {
		return fmt.Errorf("%s is neither empty nor an existing cluster; use another directory", dir)
	}
	return checkNoData(dir)
}

// checkNoData returns an error if the devices in dir hold a file. Stored data is unreadable without the
// hash suffix, rings and root secret that createDir would replace.
func checkNoData(dir string) error {
	return filepath.WalkDir(filepath.Join(dir, "srv"), func(name string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil || e.IsDir():
			return err
		}
		return fmt.Errorf("%s holds data (%s) but no %s; restore that file or use another directory", dir, name, stateFile)
	})
}

// checkReuse refuses settings that contradict an existing cluster.
func (c *Config) checkReuse(old Config) error {
	conflict := func(field, format string, args ...any) error {
		return invalid(field, "the existing cluster in %s %s; omit the setting or use another directory", c.Dir, fmt.Sprintf(format, args...))
	}
	switch {
	case c.Nodes != 0 && c.Nodes != old.Nodes:
		return conflict("Nodes", "has %d node%s", old.Nodes, plural(old.Nodes))
	case c.ErasureCoding != "" && old.ErasureCoding == "":
		return conflict("ErasureCoding", "stores objects as %d replica%s", old.replicas(), plural(old.replicas()))
	case c.ErasureCoding != "" && c.ErasureCoding != old.ErasureCoding:
		return conflict("ErasureCoding", "stores objects as %s fragments", old.ErasureCoding)
	case c.Consistency != "" && c.Consistency != old.Consistency:
		return conflict("Consistency", "has %s consistency", old.Consistency)
	case c.Encrypt && c.EncryptionKey == "" && !old.Encrypt:
		return conflict("Encrypt", "does not encrypt objects")
	case c.Reconfigure:
		return nil
	case c.Bind != "" && c.Bind != old.Bind:
		return conflict("Bind", "listens on %s", old.Bind)
	case c.Region != "" && c.Region != old.Region:
		return invalid("Region", "the S3 API of %s has the region %q; omit the setting, or set location in [filter:s3api] of %s", c.Dir, old.Region, c.etc(proxyConf))
	}
	return nil
}

// disk returns the machine's file system.
func disk() host.FS { return real.New("aio", slog.New(slog.DiscardHandler)).FS }

// replaceFile atomically and durably replaces the content of a file, which only its owner can read.
func replaceFile(name, text string) error {
	f, err := os.OpenFile(name+tempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.WriteString(text); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	return disk().SyncDir(filepath.Dir(name))
}

func plural(n int) string { return map[bool]string{true: "s"}[n != 1] }
