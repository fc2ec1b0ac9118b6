// Package devicelabel is the command "apus label": it shows why a device is in or out of service,
// and overrides that decision.
package devicelabel

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/storage/label"
	"apus/impl/tools"
)

const help = `Usage: apus label [options] DEVICE...

Shows the labels of devices, such as /srv/node/sdb, and checks a sample of their data. A device is
out of service if it was written with another hash prefix or suffix, has lost its extended
attributes, or has missed deletions for longer than reclaim_age. Only its servers can find out the
last, by asking the other nodes; this command shows what they have recorded.

The exit code is 0 if nothing speaks against the devices, 1 if something does, and 2 after an error.

Options:
  -h, --help            show this help message and exit
  -d, --swift-dir DIR   the directory with swift.conf (default /etc/swift)
  --accept              put the devices into service as they are, and let auditors quarantine any
                        amount of their data for 30 days. Running servers notice within seconds.
                        This can lose data or bring deleted data back: try the printed remedy first
`

// Exit codes.
const (
	exitOK      = 0
	exitRefused = 1
	exitError   = 2
)

type command struct {
	host     *host.Host
	std      tools.Std
	swiftDir string
	accept   bool
	refused  bool
}

// Command returns "apus label". switchUser makes the process the owner of the devices in the given directories.
func Command(switchUser func(deviceRoots []string) error) tools.Tool {
	return func(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
		c := &command{host: h, std: std}
		switch err := c.run(ctx, args, switchUser); {
		case errors.Is(err, pflag.ErrHelp):
			fmt.Fprint(std.Out, help)
		case err != nil:
			fmt.Fprintln(std.Err, "apus label:", err)
			return exitError
		case c.refused:
			return exitRefused
		}
		return exitOK
	}
}

func (c *command) run(ctx context.Context, args []string, switchUser func([]string) error) error {
	f := pflag.NewFlagSet("label", pflag.ContinueOnError)
	f.StringVarP(&c.swiftDir, "swift-dir", "d", "/etc/swift", "")
	f.BoolVar(&c.accept, "accept", false, "")
	if err := tools.ParseOptions(f, args); err != nil {
		return err
	}
	if f.NArg() == 0 {
		return errors.New("name the directory of a device, such as /srv/node/sdb")
	}
	c.swiftDir = c.std.Abs(c.swiftDir)
	file, err := config.Load(c.host.FS, path.Join(c.swiftDir, "swift.conf"))
	if err != nil {
		return fmt.Errorf("%w; name its directory with --swift-dir", err)
	}
	sw, err := config.ReadSwift(file)
	if err == nil {
		_, err = nodetls.Attach(c.host, sw.NodeTLS)
	}
	if err != nil {
		return err
	}
	var parts []label.Device
	var roots []string
	for _, arg := range f.Args() {
		found, err := c.parts(sw, c.std.Abs(arg))
		if err != nil {
			return err
		}
		parts, roots = append(parts, found...), append(roots, path.Dir(c.std.Abs(arg)))
	}
	if err := switchUser(roots); err != nil { // the servers could not replace a label of root
		return err
	}
	for _, d := range parts {
		if err := c.show(ctx, d); err != nil {
			return fmt.Errorf("%s: %w", d.Dir, err)
		}
	}
	return nil
}

// parts returns a device once for each server that has data or a label on it.
func (c *command) parts(sw *config.Swift, dir string) (parts []label.Device, err error) {
	entries, err := c.host.FS.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	labels, _ := c.host.FS.ReadDir(path.Join(dir, label.Dir)) // Examine reports errors
	for _, server := range []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer} {
		data := daemon.LabelData(c.host, server, sw)
		if slices.ContainsFunc(slices.Concat(entries, labels), func(e fs.DirEntry) bool {
			name, _, _ := strings.Cut(e.Name(), "-")
			return name == data.Server+".json" || name == data.Server+"s"
		}) {
			parts = append(parts, label.Device{FS: c.host.FS, Dir: dir, Data: data, Hasher: sw.Hasher, SwiftDir: c.swiftDir})
		}
	}
	if len(parts) == 0 {
		return nil, fmt.Errorf("%s has neither data nor a label; name a mounted device, such as /srv/node/sdb. A new one needs no command", dir)
	}
	return parts, nil
}

// show prints the state of one server's part of a device, after accepting it if that was requested.
func (c *command) show(ctx context.Context, d label.Device) error {
	now := c.host.Clock.Now()
	if c.accept {
		if err := d.Accept(now); err != nil {
			return err
		}
	}
	state, err := d.Examine()
	if err != nil {
		return err
	}
	out, l, s := c.std.Out, state.Label, d.Sample(ctx)
	fmt.Fprintf(out, "%s, %s server\n", d.Dir, d.Data.Server)
	fmt.Fprintf(out, "  last in service:  %s\n", when(l.Served.Last(now)))
	fmt.Fprintf(out, "  last with peers:  %s\n", when(l.Joined.Last(now)))
	if !l.Accepted.IsZero() {
		fmt.Fprintf(out, "  accepted:         %s\n", when(l.Accepted))
	}
	fmt.Fprintf(out, "  sample:           %d intact, %d with another hash, %d without attributes, %d corrupt\n",
		s[label.Intact], s[label.Misplaced], s[label.NoAttributes], s[label.Corrupt])
	if r := state.Refusal; r != nil {
		c.refused = true
		fmt.Fprintf(out, "  OUT OF SERVICE:   %s.\n  %s\n", r.Reason, r.Remedy)
	} else {
		fmt.Fprintln(out, "  OK")
	}
	return nil
}

func when(t time.Time) string {
	if t.IsZero() {
		return "not recorded"
	}
	return t.UTC().Format(time.RFC3339)
}
