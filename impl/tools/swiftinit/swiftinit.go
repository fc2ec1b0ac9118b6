// Package swiftinit implements swift-init, which starts, stops and reloads daemons and shows
// their status. Its arguments, output and exit codes match Swift's tool.
//
// It tracks the daemons that it starts with PID files named after their configurations: the
// object-updater of /etc/swift/object-server/1.conf has its PID in
// /var/run/swift/object-updater/1.pid. A file whose process has exited, or whose PID now
// belongs to another program, is removed. Only daemons with the expected name are signalled,
// whether they are apus or Python Swift.
//
// It deliberately differs from Swift's tool in these cases:
//
//   - "object.1" matches only 1.conf, not 11.conf, and if several such names are given, all
//     of them apply;
//   - reload-seamless, which background daemons do not support, restarts the running ones
//     instead of leaving them stopped;
//   - restart and reload do not stop a daemon whose configuration is invalid, because it
//     could not be started again;
//   - files of other programs in a server's directory, such as internal-client.conf, are not
//     taken for servers, and the container-reconciler is found in container-server/;
//   - the reaper and the sharder are skipped if they have no section, also in the status of a group,
//     and other background daemons run without one, whereas Swift's exit with an error;
//   - reload looks for daemons in the directory given by --run-dir;
//   - a daemon that fails without any output causes exit code 1.
package swiftinit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/configurations"
	"apus/impl/tools/processes"
)

const usage = `Usage: swift-init DAEMON[.CONF] ... COMMAND [options]

DAEMON is the name of a daemon, such as object-updater. "object" is short for object-server,
and "object*" matches all names with that prefix. The groups are:
  main  account-server, container-server, object-server and proxy-server
  rest  the background daemons
  all   both
.CONF selects the instance configured by CONF.conf in the server's directory:
object.1 uses /etc/swift/object-server/1.conf.

Commands:
`

const options = `
Options:
  -h, --help            show this help message and exit
  -v, --verbose         show more detail, such as removed .pid files
  -w, --no-wait         start: do not wait until the daemons are ready
  -o, --once            start: background daemons do one pass
  -n, --no-daemon       start: run the daemons in the foreground
  -g, --graceful        stop: let servers finish their active requests
  -c N, --config-num=N  only the daemon with the Nth configuration
  -k N, --kill-wait=N   seconds to wait for daemons to exit (default 15; 150 when restarting)
  -r DIR, --run-dir=DIR
                        directory of the .pid files (default /var/run/swift)
  --swift-dir=DIR       configuration directory (default /etc/swift)
  --strict              start: fail if a configuration is missing or the daemon is already
                        running (default if all daemons are named individually)
  --non-strict          start: do not fail in those cases (default for groups and "*")
  --kill-after-timeout  kill daemons that have not exited after --kill-wait
`

func help() string {
	var b strings.Builder
	b.WriteString(usage)
	for _, name := range slices.Sorted(maps.Keys(commands())) {
		fmt.Fprintf(&b, "%16s: %s\n", name, commands()[name].help)
	}
	return b.String() + options
}

// request holds the parsed command line.
type request struct {
	host             *host.Host
	std              tools.Std
	confDir, runDir  string // directories of the configurations and of the .pid files
	number, killWait int    // killWait is in seconds

	verbose, once, noWait, noDaemon, graceful, killAfter bool

	strict, strictGiven bool
}

// command is an action on daemons. Its function reports whether it succeeded.
type command struct {
	help string
	do   func(request, context.Context, []configurations.Daemon) bool
}

func commands() map[string]command {
	type daemons = []configurations.Daemon
	return map[string]command{
		"start":  {"start daemons", request.start},
		"stop":   {"stop daemons", request.stop},
		"status": {"show which daemons are running", request.status},
		"kill":   {"stop daemons; it is not an error if they are not running", request.ensureStopped},
		"no-wait": {"start daemons without waiting until they are ready", func(q request, ctx context.Context, d daemons) bool {
			q.noWait = true
			return q.start(ctx, d)
		}},
		"no-daemon": {"run daemons in the foreground", func(q request, ctx context.Context, d daemons) bool {
			q.noDaemon = true
			return q.start(ctx, d)
		}},
		"once": {"run a single pass of background daemons", func(q request, ctx context.Context, d daemons) bool {
			q.once = true
			return q.start(ctx, d)
		}},
		"shutdown": {"stop daemons, letting servers finish their active requests", func(q request, ctx context.Context, d daemons) bool {
			q.graceful = true
			return q.stop(ctx, d)
		}},
		"restart": {"stop and start", func(q request, ctx context.Context, d daemons) bool {
			restartable, ok := q.restartable(ctx, d)
			stopped := q.stop(ctx, restartable)
			return q.start(ctx, restartable) && stopped && ok
		}},
		"reload":          {"shut down and start one daemon at a time", request.reload},
		"force-reload":    {"the same as reload", request.reload},
		"reload-seamless": {"reload the executable and configuration of servers without refusing connections", request.reloadSeamless},
	}
}

// restartWait is the number of seconds that a server may take to exit before a restart. Active
// requests get client_timeout to finish, and the same again if they have not. A server started
// any earlier would find the old one still running, and both would end up stopped.
const restartWait = 150

// Run runs swift-init.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	q := request{host: h, std: std}
	f := pflag.NewFlagSet("swift-init", pflag.ContinueOnError)
	f.BoolVarP(&q.verbose, "verbose", "v", false, "")
	f.BoolVarP(&q.noWait, "no-wait", "w", false, "")
	f.BoolVarP(&q.once, "once", "o", false, "")
	f.BoolVarP(&q.noDaemon, "no-daemon", "n", false, "")
	f.BoolVarP(&q.graceful, "graceful", "g", false, "")
	f.IntVarP(&q.number, "config-num", "c", 0, "")
	f.IntVarP(&q.killWait, "kill-wait", "k", 15, "")
	f.StringVarP(&q.runDir, "run-dir", "r", processes.RunDir, "")
	f.StringVar(&q.confDir, "swift-dir", configurations.Dir, "")
	f.BoolVar(&q.killAfter, "kill-after-timeout", false, "")
	for name, strict := range map[string]bool{"strict": true, "non-strict": false} {
		f.BoolFunc(name, "", func(string) error { // the last one wins
			q.strict, q.strictGiven = strict, true
			return nil
		})
	}
	if code, done := tools.Options(f, args, help(), std); done {
		return code
	}
	q.runDir, q.confDir = std.Abs(q.runDir), std.Abs(q.confDir)
	if f.NArg() < 2 {
		fmt.Fprint(std.Out, help()+"ERROR: specify server(s) and command\n")
		return tools.ExitError
	}
	words, name := split(f.Args())
	c, ok := commands()[name]
	if !ok {
		fmt.Fprintf(std.Out, "%sERROR: unknown command, %s\n", help(), name)
		return tools.ExitError
	}
	if h.Operator == nil {
		q.errorf("daemons cannot be started or stopped on this machine")
		return tools.ExitError
	}
	selected := selectDaemons(words)
	for _, word := range selected.unknown {
		q.errorf("ignoring %q: not a Swift daemon; see swift-init --help for the groups; the servers are %s", word, strings.Join(servers(), ", "))
	}
	if !q.strictGiven {
		q.strict = selected.explicit
	}
	if restarts := name == "restart" || strings.HasSuffix(name, "reload"); restarts && !f.Changed("kill-wait") {
		q.killWait = restartWait
	}
	if len(selected.daemons) == 0 {
		return tools.ExitError
	}
	if !q.strict {
		selected.daemons = q.withoutDisabled(selected.daemons)
	}
	if !c.do(q, ctx, selected.daemons) {
		return tools.ExitError
	}
	return tools.ExitOK
}

// linef prints a line to standard output, which scripts may parse.
func (q request) linef(format string, args ...any) { fmt.Fprintf(q.std.Out, format+"\n", args...) }

// errorf prints a message for the operator to standard error.
func (q request) errorf(format string, args ...any) {
	fmt.Fprintf(q.std.Err, "swift-init: "+format+"\n", args...)
}
