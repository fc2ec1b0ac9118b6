package hosttest

import (
	"strings"
	"testing"
	"time"

	"apus/impl/host"
)

var versionCases = []testCase[dirFS]{
	{"version", func(t *testing.T, d dirFS) {
		// Each change concerns the file or directory of the same name.
		changes := map[string]func() error{
			"create":    func() error { d.write(t, "create/new", ""); return nil },
			"link":      func() error { return d.Link(d.at("link/f"), d.at("link/new")) },
			"remove":    func() error { return d.Remove(d.at("remove/f")) },
			"rename":    func() error { d.write(t, "a", "x"); return d.Rename(d.at("a"), d.at("rename/f")) },
			"replace/f": func() error { d.write(t, "b", "x"); return d.Rename(d.at("b"), d.at("replace/f")) },
			"rewrite/f": func() error { d.write(t, "rewrite/f", "y"); return nil },
			"xattr/f":   func() error { return d.open(t, "xattr/f", host.ReadWrite).SetXattr("user.a", []byte("1")) },
			"append/f":  func() error { _, err := d.open(t, "append/f", host.ReadWrite).WriteAt([]byte("y"), 1); return err },
		}
		for name := range changes {
			dir, _, _ := strings.Cut(name, "/")
			must(t, d.Mkdir(d.at(dir), 0o755))
			d.write(t, dir+"/f", "x")
		}
		before := map[string]host.Version{}
		for name := range changes {
			before[name] = d.awaitVersion(t, name)
		}
		wantOpenedAs := func(want bool) {
			if f, ok := d.open(t, "xattr/f", host.ReadOnly).(host.OpenedVersion); ok && f.OpenedAs(before["xattr/f"]) != want {
				t.Errorf("OpenedAs is not %v", want)
			}
		}
		wantOpenedAs(true)
		for name, change := range changes {
			if d.version(name) != before[name] {
				t.Errorf("%s has a new version without a change", name)
			}
			if must(t, change()); d.version(name) == before[name] {
				t.Errorf("%s has kept its version", name)
			}
		}
		wantOpenedAs(false)
		for name := range changes {
			if d.awaitVersion(t, name) == before[name] {
				t.Errorf("%s has its old version again", name)
			}
		}
	}},
}

func (d dirFS) version(name string) host.Version { return host.VersionOf(d.FS, d.at(name)) }

// awaitVersion waits until a name has a version, or skips the test.
func (d dirFS) awaitVersion(t *testing.T, name string) host.Version {
	for range 50 {
		if v := d.version(name); v != (host.Version{}) {
			return v
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Skip("this file system reports no versions")
	return host.Version{}
}
