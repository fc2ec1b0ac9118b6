// Package swiftconfig implements swift-config, which shows the options in a daemon's
// configuration, with [DEFAULT] merged into every section and values interpolated. Its output
// matches Swift's tool line by line.
//
// Unlike Swift's, its -w accepts relative paths.
package swiftconfig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/configurations"
)

const help = `Usage: swift-config [options] SERVER|FILE ...

Shows the configuration in a file or a .conf.d directory, or that of a server in
/etc/swift, for example proxy or object-server.2.

Options:
  -h, --help            show this help message and exit
  -c N, --config-num=N  only the server's Nth configuration
  -s SECTION, --section=SECTION
                        only this section
  -w, --wsgi            show the pipeline and the options of each of its elements
`

// request holds the command-line options.
type request struct {
	number  int
	section string
	wsgi    bool
}

// Run runs swift-config.
func Run(_ context.Context, h *host.Host, args []string, std tools.Std) int {
	var q request
	f := pflag.NewFlagSet("swift-config", pflag.ContinueOnError)
	f.IntVarP(&q.number, "config-num", "c", 0, "")
	f.StringVarP(&q.section, "section", "s", "", "")
	f.BoolVarP(&q.wsgi, "wsgi", "w", false, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	if f.NArg() == 0 {
		fmt.Fprintln(std.Err, "ERROR: specify type of server or conf_path")
		return tools.ExitError
	}
	files, err := q.files(h.FS, f.Args(), std)
	for _, name := range files {
		if err == nil {
			err = q.show(h.FS, name, std)
		}
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-config: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

// files resolves the arguments to configuration paths, in the form in which they are printed.
func (q *request) files(hfs host.FS, args []string, std tools.Std) (all []string, err error) {
	for _, arg := range args {
		_, err := hfs.Stat(std.Abs(arg))
		if err == nil {
			all = append(all, arg)
			continue
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		daemon := configurations.Parse(arg)
		found, err := daemon.Find(hfs, configurations.Dir)
		if err != nil {
			return nil, err
		}
		all = append(all, daemon.Choose(found, q.number, false, std.Out)...)
	}
	return all, nil
}

// show prints one configuration.
func (q *request) show(hfs host.FS, name string, std tools.Std) error {
	fmt.Fprintf(std.Out, "# %s\n", name)
	file, err := config.Load(hfs, std.Abs(name))
	if err != nil {
		return err
	}
	var text strings.Builder
	if q.wsgi {
		err = q.printPipeline(&text, file)
	} else {
		for _, s := range file.Sections() {
			q.printSection(&text, s, file.Section(s).Written())
		}
		for _, o := range []config.Option{{Name: "log_name", Value: "None"}, {Name: "__file__", Value: name}} {
			if q.section == "" || q.section == o.Name {
				fmt.Fprintf(&text, "# %s = %s\n", o.Name, o.Value)
			}
		}
	}
	if err := file.Join(err); err != nil {
		return err
	}
	fmt.Fprintln(&text)
	_, err = io.WriteString(std.Out, text.String())
	return err
}

// printPipeline prints the file as paste.deploy interprets it.
func (q *request) printPipeline(w io.Writer, file *config.File) error {
	filters, app, err := file.Pipeline()
	if err != nil {
		return err
	}
	const name = "pipeline:main"
	var uses []string
	for _, p := range append(filters, app) {
		uses = append(uses, p.Use)
	}
	line := config.Option{Name: "pipeline", Value: strings.Join(uses, " ")}
	q.printSection(w, name, append(file.Section(name).Given(), line))
	for _, p := range filters {
		q.printSection(w, "filter:"+p.Name, p.Options.Given())
	}
	q.printSection(w, "application:"+app.Name, app.Options.Given())
	return nil
}

// printSection prints a section, unless --section selects another.
func (q *request) printSection(w io.Writer, name string, options []config.Option) {
	if q.section != "" && q.section != name {
		return
	}
	fmt.Fprintf(w, "[%s]\n", name)
	for _, o := range options {
		fmt.Fprintf(w, "%s = %s\n", o.Name, o.Value)
	}
	fmt.Fprintln(w)
}
