// Package ringcomposer implements swift-ring-composer, which combines the rings of several
// builder files into one composite ring.
//
// Unlike Swift's tool, it writes the composite's version and any partition power increase into the
// ring, and refuses components at different steps of one.
package ringcomposer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/ring/composite"
	"apus/impl/tools"
)

const help = `Usage: swift-ring-composer COMPOSITE_FILE show
       swift-ring-composer COMPOSITE_FILE compose [BUILDER_FILE BUILDER_FILE ...] --output RING_FILE [--force]
           [--format-version VERSION]

Combines the rings of several builder files into one: the replicas of the first
builder, then those of the second, and so on. All must have the same part power,
and they must not share a region or a device. COMPOSITE_FILE records the builders;
if no BUILDER_FILE is given, the recorded ones are used.

To change devices, edit and rebalance the builder files, and compose again.

Options:
  -h, --help          show this help message and exit
  --output=RING_FILE  the ring file to write
  --force             compose even if the builders differ from the recorded
                      ones, or none has changed
  --format-version=VERSION
                      the format of the ring file: 1 (default), or 2, which
                      has room for more than 65535 devices
`

// Run runs swift-ring-composer. It exits with code 2 on any error.
func Run(_ context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("swift-ring-composer", pflag.ContinueOnError)
	output, force := f.String("output", "", ""), f.Bool("force", false, "")
	format := f.Int("format-version", ring.Format1, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	var err error
	switch {
	case f.NArg() < 2:
		err = errors.New("COMPOSITE_FILE and a command are required; -h shows the usage")
	case f.Arg(1) == "show" && f.NArg() == 2 && f.NFlag() == 0:
		err = show(h, std, f.Arg(0))
	case f.Arg(1) == "show":
		err = errors.New("show takes neither arguments nor options")
	case f.Arg(1) != "compose":
		err = fmt.Errorf("%q is not a command; use show or compose", f.Arg(1))
	case *output == "":
		err = errors.New("compose needs --output RING_FILE")
	case *format != ring.Format1 && *format != ring.Format2:
		err = fmt.Errorf("--format-version is %d; use 1 or 2", *format)
	default:
		err = compose(h, std, f.Arg(0), f.Args()[2:], *output, *format, *force)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-ring-composer: %v\n", err)
		return tools.ExitUsage
	}
	return tools.ExitOK
}

func show(h *host.Host, std tools.Std, name string) error {
	c, err := composite.Load(h.FS, std.Abs(name))
	if err == nil {
		_, err = fmt.Fprintln(std.Out, c.Text())
	}
	return err
}

// compose writes the ring before the composite file, so that after a failure the next call
// composes again.
func compose(h *host.Host, std tools.Std, name string, files []string, output string, format int, force bool) error {
	c, err := composite.Load(h.FS, std.Abs(name))
	if errors.Is(err, fs.ErrNotExist) {
		c, err = &composite.Composite{}, nil
	}
	if err != nil {
		return err
	}
	for i := range files {
		files[i] = std.Abs(files[i])
	}
	if len(files) == 0 {
		for _, one := range c.Components {
			files = append(files, one.File)
		}
	}
	var builders []*builder.Builder
	for _, file := range files {
		b, err := builder.Load(h.FS, h.Clock.Now, file)
		if err != nil {
			return err
		}
		builders = append(builders, b)
	}
	r, err := c.Compose(builders, files, force)
	if err != nil {
		return err
	}
	if err := r.SaveFormat(h.FS, std.Abs(output), format); err != nil {
		return err
	}
	return c.Save(h.FS, std.Abs(name))
}
