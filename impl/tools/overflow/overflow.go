// Package overflow is the command "apus overflow": it counts the object files whose metadata did not
// fit into extended attributes and is stored after the body, and converts them to Swift's layout.
package overflow

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/storage/diskfile"
	"apus/impl/tools"
)

const help = `Usage: apus overflow [options] [DIR...]

Counts the object files whose metadata did not fit into extended attributes (about 4 KB on ext4).
apus stores such metadata after the body; Python Swift would quarantine these files. DIR contains
the devices, as the object server's option "devices" does; the default is /srv/node.

The exit code is 0 if no such file remains, 1 if some remain, and 2 if something could not be read.
It is also 2 if a directory without data is not mounted, although another in DIR is.

Options:
  -h, --help     show this help message and exit
  -l, --list     print the file and the object's name for each one that remains
  --convert      rewrite the files in Swift's layout; servers may be running. The file system must
                 now support large attributes: XFS, or ext4 after "tune2fs -O ea_inode"
`

const remedy = `Python Swift cannot read these files. Enable larger attributes ("tune2fs -O ea_inode" on ext4) or copy
the device to XFS with its attributes, then run "apus overflow --convert"; or upload the objects (--list)
again with less metadata. "allow_metadata_overflow = false" in object-server.conf refuses new ones.
`

// Exit codes.
const (
	noneRemain = 0
	someRemain = 1
	unreadable = 2
)

// scan is one run of the command.
type scan struct {
	fs            host.FS
	std           tools.Std
	list, convert bool

	files, remaining, converted, errors int
}

// Run runs "apus overflow".
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	s := &scan{fs: h.FS, std: std}
	f := pflag.NewFlagSet("overflow", pflag.ContinueOnError)
	f.BoolVarP(&s.list, "list", "l", false, "")
	f.BoolVar(&s.convert, "convert", false, "")
	if err := tools.ParseOptions(f, args); errors.Is(err, pflag.ErrHelp) {
		fmt.Fprint(std.Out, help)
		return noneRemain
	} else if err != nil {
		s.fail(err)
		return unreadable
	}
	roots := f.Args()
	if len(roots) == 0 {
		roots = []string{"/srv/node"}
	}
	for _, root := range roots {
		s.scanRoot(ctx, std.Abs(root))
	}
	if ctx.Err() != nil {
		s.fail(ctx.Err())
	}
	fmt.Fprintf(std.Out, "%d files checked, %d converted, %d with overflowed metadata\n", s.files, s.converted, s.remaining)
	if s.remaining > 0 {
		fmt.Fprint(std.Out, remedy)
	}
	switch {
	case s.errors > 0:
		return unreadable
	case s.remaining > 0:
		return someRemain
	}
	return noneRemain
}

func (s *scan) fail(err error) {
	s.errors++
	fmt.Fprintln(s.std.Err, "apus overflow:", err)
}

// scanRoot checks the objects of all policies on the devices in dir.
func (s *scan) scanRoot(ctx context.Context, dir string) {
	found := false
	all := slices.DeleteFunc(s.entries(dir), func(device string) bool { return path.Base(device) == "lost+found" })
	s.checkMounts(all)
	for _, device := range all {
		entries := s.entries(device)
		tmp := path.Join(device, "tmp")
		if !slices.Contains(entries, tmp) {
			tmp = device
		}
		for _, entry := range entries {
			if isObjectsDir(entry) {
				found = true
				s.walk(ctx, entry, tmp, 3)
			}
		}
	}
	if !found {
		s.fail(fmt.Errorf("%s contains no device with objects; name the directory that contains the devices", dir))
	}
}

func isObjectsDir(dir string) bool {
	name := path.Base(dir)
	return name == "objects" || strings.HasPrefix(name, "objects-")
}

func isDataDir(dir string) bool {
	return isObjectsDir(dir) || path.Base(dir) == "accounts" || path.Base(dir) == "containers"
}

// checkMounts reports directories without data that are not mounted although others are. An unmounted device may hold files
// that the scan cannot see.
func (s *scan) checkMounts(all []string) {
	var unmounted []string
	anyMounted := false
	for _, device := range all {
		if info, err := s.fs.Stat(device); err == nil && !info.IsDir() {
			continue
		}
		if mounted, err := devices.Mounted(s.fs, device); err != nil {
			s.fail(err)
		} else if anyMounted = anyMounted || mounted; !mounted && !slices.ContainsFunc(s.entries(device), isDataDir) {
			unmounted = append(unmounted, device)
		}
	}
	if !anyMounted {
		return
	}
	for _, device := range unmounted {
		s.fail(fmt.Errorf("%s is not mounted; mount it, or remove the directory if the device is gone", device))
	}
}

// walk checks the files that are depth levels of directories below dir: partition, suffix, hash.
func (s *scan) walk(ctx context.Context, dir, tmp string, depth int) {
	for _, entry := range s.entries(dir) {
		switch ext := path.Ext(entry); {
		case ctx.Err() != nil:
			return
		case depth > 0:
			s.walk(ctx, entry, tmp, depth-1)
		case ext == ".data" || ext == ".meta" || ext == ".ts":
			if err := s.checkFile(entry, tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
				s.fail(fmt.Errorf("%s: %w", entry, err))
			}
		}
	}
}

// entries returns the paths in dir; none if it is not a directory, or a server has removed it.
func (s *scan) entries(dir string) (paths []string) {
	entries, err := s.fs.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, host.ErrNotDir) {
		s.fail(err)
	}
	for _, e := range entries {
		paths = append(paths, path.Join(dir, e.Name()))
	}
	return paths
}

func (s *scan) checkFile(name, tmp string) error {
	f, err := s.fs.OpenFile(name, host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer f.Close() // only read
	s.files++
	if overflowed, err := diskfile.Overflowed(f); !overflowed {
		return err
	}
	if s.convert {
		if err = diskfile.ConvertOverflow(s.fs, f, tmp); err == nil {
			s.converted++
			return nil
		}
	}
	s.remaining++
	if s.list {
		metadata, _ := diskfile.ReadMetadata(f) // a damaged file is listed without a name
		fmt.Fprintf(s.std.Out, "%s %q\n", name, metadata[diskfile.KeyName])
	}
	if errors.Is(err, host.ErrXattrSize) {
		return nil // the remedy explains it
	}
	return err
}
