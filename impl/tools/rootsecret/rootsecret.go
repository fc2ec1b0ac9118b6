// Package rootsecret is the command "apus root-secret", which retires a root secret of encryption
// at rest. Package scan does the work on a node, and package impl/storage/secretusage decides when
// the secret can be removed.
//
// # When a secret can be removed
//
// Every replica and fragment counts, also on handoffs, expired, or missing from listings. status
// exits with 0 only if all of this holds:
//
//   - Every device in the container and object rings is mounted, and its server responds to
//     /recon/root_secrets/. Any copy may be read or replicated later.
//   - Each has had two complete passes without errors that did not find the secret. A pass that
//     rewrapped something does not count. Replication, container updates, POSTs, the
//     container-sharder and the container-reconciler pass on old values as they are stored,
//     possibly to a device that has just been scanned.
//   - All second passes began at least --settle (30 minutes) after all first passes had ended. A
//     copy may be in transit. Raise it if transferring one object or database can take longer.
//   - All these passes used the rings that status has. A rebalance moves copies again.
//   - Each named proxy has another active secret, and was started before the first passes.
//     Otherwise it may have written with the old one since.
//   - A scan has found the ID at some time, or a named proxy has it. A misspelled ID would look
//     unused.
//
// # Safety and cost
//
//   - A wrong secret would destroy data, so a node first verifies both against objects or rows that
//     the proxies wrote. If it has none with the new secret yet, run apus root-secret fingerprint
//     on a proxy and pass the result with --fingerprint, which also saves the search.
//   - An interrupted pass resumes, also after a power cut. Its state is in root_secrets/ on each
//     device. Started as root, the command switches to the owner of the data once it has read the
//     secrets.
//   - An object file is replaced atomically by a new one. On XFS with reflinks the two share their
//     blocks. Elsewhere the body is copied and verified, within fallocate_reserve. The file system
//     must support RENAME_EXCHANGE, as XFS and ext4 do.
//   - Each device is limited to 200 files, 10,000 rows and 50 MB of copying per second; apus
//     root-secret --help has the options.
//   - Damaged files count as errors until an auditor has quarantined them. scan --secret 1 --list
//     shows the copies that remain.
//   - rewrap refuses to run during a partition power increase. Until all nodes are done,
//     swift-account-audit may report ETag mismatches, because it compares the encrypted values.
package rootsecret

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/tools"
)

const help = `Usage: apus root-secret scan [SECRET] [options] [DIR...]
       apus root-secret rewrap SECRET --keymaster FILE [options] [DIR...]
       apus root-secret status SECRET {--proxy URL... | --switched-at TIME} [options] [DIR]
       apus root-secret fingerprint [FILE]

Retires a root secret of encryption at rest. SECRET is "--secret ID", or "--default-secret" for the
one without an ID. DIR is the configuration directory (default /etc/swift). Servers may be running.

scan         On a storage node: counts the object files, rows and pending updates that depend on
             each secret, and records the result on each device. It needs no secret.
rewrap       On a storage node: does the same, and moves what depends on SECRET to the active
             secret. Bodies, timestamps and everything that clients see stay the same.
status       Anywhere: collects the results of all devices in the rings, and says whether SECRET
             can be removed. That takes two rounds of scans that do not find it.
fingerprint  On a proxy: prints a fingerprint of each secret in FILE (default
             /etc/swift/proxy-server.conf).

scan and rewrap resume where they were interrupted. The exit status is 1 if data still depends on
SECRET or, for status, if it must be kept for another reason, and 2 after an error.

Options:
  -h, --help              show this help message and exit
  -j, --json              print JSON

Options of scan and rewrap (rates are for each device; 0 means no limit):
  -l, --list              print the file and name of each copy that still depends on SECRET
  --concurrency=N         devices to work on at a time (default 4)
  --files-per-second=N    object files and databases (default 200)
  --rows-per-second=N     container rows (default 10000)
  --bytes-per-second=N    bodies copied on file systems without reflinks (default 50000000)

Options of rewrap:
  --keymaster=FILE        a proxy's configuration, or the file at its keymaster_config_path
  --fingerprint=TEXT      trust a secret with this fingerprint, if no data on the node can verify
                          it; may be repeated
  --allow-overflow        store metadata that has outgrown the extended attributes after the body.
                          Python Swift quarantines such files

Options of status:
  --proxy=URL             check that this proxy encrypts with another secret, and since when;
                          repeat it for every proxy
  --proxy-config=FILE     the file with the proxies' admin_key (default DIR/proxy-server.conf)
  --switched-at=TIME      the time since which you know that nothing encrypts with SECRET, such as
                          2026-01-31T12:00:00Z; it replaces the proxies' start times
  --settle=DURATION       the longest that replication or an upload takes to transfer an object,
                          which must pass between the two rounds (default 30m)
`

// Exit codes.
const (
	exitOK     = 0
	exitNeeded = 1
	exitError  = 2
)

const defaultDir = "/etc/swift"

// command is one invocation.
type command struct {
	host       *host.Host
	std        tools.Std
	switchUser func(deviceRoots []string) error
	flags      *pflag.FlagSet

	secret        string
	defaultSecret bool
	json          bool

	printing  sync.Mutex // held to print during a scan
	explained bool       // tooLargeRemedy has been printed
}

// Command returns the tool. switchUser, if not nil, is called with the directories that hold the
// devices, after the secrets have been read and before any device is used.
func Command(switchUser func(deviceRoots []string) error) tools.Tool {
	return func(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
		c := &command{host: h, std: std, switchUser: switchUser, flags: pflag.NewFlagSet("root-secret", pflag.ContinueOnError)}
		code, err := c.run(ctx, args)
		if errors.Is(err, pflag.ErrHelp) {
			fmt.Fprint(std.Out, help)
			return exitOK
		}
		if err != nil {
			fmt.Fprintln(std.Err, "apus root-secret:", err)
			return exitError
		}
		return code
	}
}

func (c *command) run(ctx context.Context, args []string) (code int, err error) {
	verb := ""
	if len(args) > 0 {
		verb, args = args[0], args[1:]
	}
	switch verb {
	case "scan", "rewrap":
		return c.scan(ctx, args, verb == "rewrap")
	case "status":
		return c.status(ctx, args)
	case "fingerprint":
		return exitOK, c.fingerprint(ctx, args)
	case "-h", "--help":
		return exitOK, pflag.ErrHelp
	}
	return exitError, errors.New("the first argument must be scan, rewrap, status or fingerprint; --help explains them")
}

// parse parses the options, which include those that select a secret.
func (c *command) parse(args []string, needsSecret bool) error {
	c.flags.StringVar(&c.secret, "secret", "", "")
	c.flags.BoolVar(&c.defaultSecret, "default-secret", false, "")
	c.flags.BoolVarP(&c.json, "json", "j", false, "")
	if err := tools.ParseOptions(c.flags, args); err != nil {
		return err
	}
	if c.flags.Changed("secret") && (c.secret == "" || c.defaultSecret) || needsSecret && !c.hasSecret() {
		return errors.New("name one secret: --secret ID, or --default-secret for encryption_root_secret without an ID")
	}
	return nil
}

func (c *command) hasSecret() bool { return c.secret != "" || c.defaultSecret }

// argument returns the only positional argument as an absolute path.
func (c *command) argument(fallback string) (string, error) {
	switch args := c.flags.Args(); len(args) {
	case 0:
		return fallback, nil
	case 1:
		return c.std.Abs(args[0]), nil
	default:
		return "", fmt.Errorf("unexpected argument %q", args[1])
	}
}

func (c *command) printJSON(v any) error {
	out := json.NewEncoder(c.std.Out)
	out.SetIndent("", "  ")
	return out.Encode(v)
}
