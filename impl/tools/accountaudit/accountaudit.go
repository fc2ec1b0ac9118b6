// Package accountaudit implements swift-account-audit, which queries every replica of
// accounts, containers and objects, and reports where they differ from each other or from
// their parent's listing.
//
// The output matches Swift's, because scripts parse it. Unlike Swift's tool, which looks for
// all objects in policy 0, it supports containers in any storage policy.
//
// It also follows shards, and writes inconsistent accounts to the -e file.
package accountaudit

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/textfile"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
)

const help = `Usage: swift-account-audit [options] ACCOUNT[/CONTAINER[/OBJECT]] ...

Compares the replicas of the given accounts, containers or objects, including
everything they contain. Further paths are read from standard input, one per line,
unless it is a terminal.

Options:
  -c NUMBER  concurrency (default 50)
  -r DIR     directory with the rings and, optionally, swift.conf (default /etc/swift)
  -e FILE    append inconsistent paths to FILE, which can be used as input later
  -d         download the objects and verify their MD5
`

// Timeouts for backend requests.
const (
	connTimeout = 10 * time.Second
	nodeTimeout = time.Minute
)

const swiftDir = "/etc/swift"

// options holds the command-line options.
type options struct {
	concurrency int
	swiftDir    string
	errorFile   string
	deep        bool
}

// Run runs swift-account-audit. Inconsistencies do not affect the exit code.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	var o options
	f := pflag.NewFlagSet("swift-account-audit", pflag.ContinueOnError)
	f.SetInterspersed(false)
	f.IntVarP(&o.concurrency, "concurrency", "c", 50, "")
	f.StringVarP(&o.swiftDir, "ring-dir", "r", swiftDir, "")
	f.StringVarP(&o.errorFile, "error-file", "e", "", "")
	f.BoolVarP(&o.deep, "deep", "d", false, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	if o.concurrency < 1 {
		fmt.Fprintf(std.Err, "swift-account-audit: error: -c is %d; it must be 1 or more\n", o.concurrency)
		return tools.ExitUsage
	}
	if f.NArg() == 0 && isTerminal(std.In) {
		fmt.Fprint(std.Out, help)
		return tools.ExitOK
	}
	if err := o.run(ctx, h, f.Args(), std); err != nil {
		fmt.Fprintf(std.Err, "swift-account-audit: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

func isTerminal(in io.Reader) bool {
	file, ok := in.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}

func (o *options) run(ctx context.Context, h *host.Host, args []string, std tools.Std) error {
	dir := std.Abs(o.swiftDir)
	conf, err := swiftConf(h.FS, dir)
	if err == nil {
		_, err = nodetls.Attach(h, conf.NodeTLS)
	}
	if err != nil {
		return err
	}
	client := backend.New(h.NodeNet(), backend.Config{ConnTimeout: connTimeout, NodeTimeout: nodeTimeout, MaxIdlePerHost: o.concurrency})
	defer client.Close()
	a := newAuditor(conf, ring.NewStore(h.FS, dir), client, o.concurrency, o.deep, std.Out)
	for _, name := range []string{"account", "container", "object"} {
		if _, err := a.rings.Ring(name); err != nil {
			return err
		}
	}
	if o.errorFile != "" {
		file, err := h.FS.OpenFile(std.Abs(o.errorFile), host.ReadWrite|host.Create|host.Append, 0o666)
		if err != nil {
			return err
		}
		defer file.Close()
		a.errorFile = file
	}
	var inputErr error
	for line, err := range lines(args, std.In) {
		if err == nil {
			err = ctx.Err()
		}
		p, parseErr := swift.ParsePath("/" + strings.TrimLeft(line, "/"))
		if inputErr = err; err == nil && parseErr != nil {
			inputErr = fmt.Errorf("%q is not a valid path; expected ACCOUNT[/CONTAINER[/OBJECT]]", line)
		}
		if inputErr != nil {
			break
		}
		a.start(ctx, p)
	}
	err = a.wait()
	a.stats.print(std.Out)
	return errors.Join(inputErr, err)
}

// swiftConf reads swift.conf from the ring directory, falling back to /etc/swift.
func swiftConf(hfs host.FS, dir string) (*config.Swift, error) {
	file, err := config.Load(hfs, path.Join(dir, "swift.conf"))
	if errors.Is(err, fs.ErrNotExist) {
		file, err = config.Load(hfs, path.Join(swiftDir, "swift.conf"))
	}
	if err != nil {
		return nil, err
	}
	return config.ReadSwift(file)
}

// lines yields the arguments and then the lines of in, unless that is a terminal.
func lines(args []string, in io.Reader) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, arg := range args {
			if !yield(arg, nil) {
				return
			}
		}
		if isTerminal(in) {
			return
		}
		s := bufio.NewScanner(textfile.NewReader(in))
		for s.Scan() && s.Err() == nil { // after an error, the last line is incomplete
			if !yield(s.Text(), nil) {
				return
			}
		}
		if err := s.Err(); err != nil {
			yield("", fmt.Errorf("standard input: %w", err))
		}
	}
}
