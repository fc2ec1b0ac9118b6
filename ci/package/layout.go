package main

import (
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"apus/ci/package/samples"
	"apus/cmd/filterhost"
	"apus/docs/monitoring"
)

// layout holds the installation paths. All except root, bin and sim are interpreted under
// root.
type layout struct {
	bin, root, prefix, units string
	sim                      string // the directory of apus-sim, if it is not bin
}

// install installs the daemons and tools with their supporting files.
func (l *layout) install() error {
	if err := l.check("apus"); err != nil {
		return err
	}
	commands, err := l.installProgram("apus")
	if err != nil {
		return err
	}
	if err := errors.Join(l.installLinks(commands), l.writeSamples(), l.writeMonitoring(), l.writeUnits(), l.installFilterHost()); err != nil {
		return err
	}
	for name, text := range systemFiles(l.etc()) {
		if err := l.write(name, text); err != nil {
			return err
		}
	}
	return nil
}

// installTesting installs apus-conform and apus-sim.
func (l *layout) installTesting() error {
	for _, p := range [][2]string{{l.bin, "apus-conform"}, {cmp.Or(l.sim, l.bin), "apus-sim"}} {
		from := *l
		from.bin = p[0]
		if err := from.check(p[1]); err != nil {
			return err
		}
		if _, err := from.installProgram(p[1]); err != nil {
			return err
		}
	}
	return nil
}

func (l *layout) check(program string) error {
	if !filepath.IsAbs(l.prefix) {
		return fmt.Errorf("--prefix %q must begin with /", l.prefix)
	}
	if _, err := os.Stat(filepath.Join(l.bin, program)); err != nil {
		return fmt.Errorf("%w; build the programs with make build out/apus-sim", err)
	}
	if l.units == "" {
		l.units = filepath.Join(l.prefix, "lib/systemd/system")
	}
	return nil
}

// etc returns /etc for the prefix /usr, and PREFIX/etc otherwise.
func (l *layout) etc() string {
	if l.prefix == "/usr" {
		return "/etc"
	}
	return filepath.Join(l.prefix, "etc")
}

// installProgram installs a program with the manual pages and completions that it generates,
// and returns the names of its commands.
func (l *layout) installProgram(name string) (commands []string, err error) {
	from, err := filepath.Abs(filepath.Join(l.bin, name))
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(from)
	if err != nil {
		return nil, err
	}
	if err := l.put(filepath.Join(l.prefix, "bin", name), text, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "apus-manual-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if out, err := exec.Command(filepath.Join(cmp.Or(os.Getenv("NATIVE_BIN"), filepath.Dir(from)), name), "manual", dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s manual: %w\n%s", name, err, out)
	}
	share := filepath.Join(l.prefix, "share")
	for suffix, to := range map[string]string{
		"bash": "bash-completion/completions/" + name, "zsh": "zsh/site-functions/_" + name, "fish": "fish/vendor_completions.d/" + name + ".fish",
	} {
		if err := l.copy(filepath.Join(dir, name+"."+suffix), filepath.Join(share, to)); err != nil {
			return nil, err
		}
	}
	pages, err := filepath.Glob(filepath.Join(dir, "*.1"))
	for _, page := range pages {
		if err := l.installManPage(page); err != nil {
			return nil, err
		}
		if command, ok := strings.CutPrefix(filepath.Base(page), name+"-"); ok {
			commands = append(commands, strings.TrimSuffix(command, ".1"))
		}
	}
	return commands, err
}

// installManPage installs a manual page, compressed with gzip.
func (l *layout) installManPage(from string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	var b strings.Builder
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if _, err := z.Write(text); err != nil {
		return err
	}
	if err := z.Close(); err != nil {
		return err
	}
	return l.write(filepath.Join(l.prefix, "share/man/man1", filepath.Base(from)+".gz"), b.String())
}

// apusOnlyCommands have no equivalent in Swift, and so get no swift-NAME symlink.
var apusOnlyCommands = []string{"aio", "cluster", "health", "kubernetes-rings", "label", "node", "overflow", "partition-power", "preflight", "repair-voters", "root-secret", "s3-parts"}

// installLinks creates the swift-NAME symlinks that existing scripts use.
func (l *layout) installLinks(commands []string) error {
	for _, name := range commands {
		if slices.Contains(apusOnlyCommands, name) {
			continue
		}
		err := errors.Join(
			l.link("apus", filepath.Join(l.prefix, "bin", "swift-"+name)),
			l.link("apus-"+name+".1.gz", filepath.Join(l.prefix, "share/man/man1", "swift-"+name+".1.gz")),
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// installFilterHost installs the host for Python filters and its service.
func (l *layout) installFilterHost() error {
	program := filepath.Join(l.prefix, "bin", filterhost.Name)
	return errors.Join(
		l.put(program, []byte(filterhost.Program), 0o755),
		l.write(filepath.Join(l.units, filterhost.Name+".service"), fmt.Sprintf(filterHostUnit, program)),
	)
}

func (l *layout) writeSamples() error {
	names, err := samples.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		text, err := samples.Render(name)
		if err != nil {
			return err
		}
		if err := l.write(filepath.Join(l.prefix, "share/apus/samples", name), text); err != nil {
			return err
		}
	}
	return nil
}

func (l *layout) writeMonitoring() error {
	dir := filepath.Join(l.prefix, "share/apus/monitoring")
	return errors.Join(l.write(filepath.Join(dir, "alerts.yml"), monitoring.Alerts), l.write(filepath.Join(dir, "dashboard.json"), monitoring.Dashboard))
}

func (l *layout) writeUnits() error {
	for name, text := range units(filepath.Join(l.prefix, "bin")) {
		if err := l.write(filepath.Join(l.units, name), text); err != nil {
			return err
		}
	}
	return nil
}

func (l *layout) link(target, name string) error {
	name = filepath.Join(l.root, name)
	if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.Symlink(target, name)
}

func (l *layout) copy(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return l.write(to, string(text))
}

func (l *layout) write(name, text string) error { return l.put(name, []byte(text), 0o644) }

// put replaces a file atomically, because it may be a running program.
func (l *layout) put(name string, text []byte, mode os.FileMode) error {
	name = filepath.Join(l.root, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	next := name + ".new"
	if err := os.WriteFile(next, text, mode); err != nil {
		return err
	}
	return errors.Join(os.Chmod(next, mode), os.Rename(next, name))
}
