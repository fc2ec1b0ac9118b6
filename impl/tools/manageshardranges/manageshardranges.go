// Package manageshardranges implements swift-manage-shard-ranges, which inspects and changes the
// shard ranges in one replica of a container database. Scripts parse the output, so its wording
// matches Swift's. Each change is one transaction.
//
// Unlike Swift's tool, it deletes and inserts ranges in one transaction, and rejects an input file
// with an invalid value or a repeated index with exit code 2. info sorts the metadata by name. FILE
// must be the database itself, not a symbolic link to it.
package manageshardranges

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/config"
	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools"
)

// exit is an error that has been reported. Its value is the exit code.
type exit int

const (
	errFailed   exit = tools.ExitError
	errInvalid  exit = tools.ExitUsage
	errDeclined exit = 3
)

func (e exit) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// tool holds the state of one invocation.
type tool struct {
	*options
	ctx   context.Context
	host  *host.Host
	std   tools.Std
	in    *bufio.Reader
	sizes shardranges.Limits
	db    *store.Container
	input func() ([]byte, error) // see readInput
	snapshot
}

// Run runs swift-manage-shard-ranges.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	o, err := parseArgs(args, std.Out)
	if errors.Is(err, pflag.ErrHelp) {
		return tools.ExitOK
	} else if err != nil {
		fmt.Fprintf(std.Err, "%s: error: %v\n", name, err)
		return tools.ExitUsage
	}
	t := &tool{options: o, ctx: ctx, host: h, std: std, in: bufio.NewReader(std.In)}
	var code exit
	if err := t.run(); err != nil && !errors.As(err, &code) {
		t.statusf("%s: %s failed: %v", name, o.verb.name, err)
		return tools.ExitError
	}
	return int(code)
}

func (t *tool) run() (err error) {
	if err := t.readConfig(); err != nil {
		return err
	}
	if t.fromDB && t.fromJSON {
		t.statusf("--db and --json exclude each other")
		return errInvalid
	}
	isDatabase := t.fromDB || !t.fromJSON && strings.HasSuffix(t.file, ".db")
	if t.verb.name == "analyze" && !isDatabase {
		return t.analyzeJSON()
	}
	if t.verb.operand == inputOperand && t.operand != "-" {
		_, _ = t.readInput(t.operand) // with the user's privileges; load reports the error
	}
	if err := t.std.BecomeOwner(t.file); err != nil {
		return err
	}
	cfg := store.DefaultConfig()
	cfg.KeepDamaged = true // the user may have named any file
	cfg.LogSize = 0        // the write-ahead log belongs to the container server
	cfg.BusyTimeout = max(cfg.BusyTimeout, time.Duration(max(t.replaceTimeout, t.enableTimeout))*time.Second)
	cfg.LockTimeout = cfg.BusyTimeout
	pool := store.NewPool(t.host, swift.Hasher{}, cfg, nil)
	defer func() { err = errors.Join(err, pool.Close()) }()
	t.db = pool.ContainerFile(t.std.Abs(t.file))
	if err := t.view(t.snapshot.read); err != nil {
		t.statusf("Error opening container DB %s: %v", t.file, err)
		return errFailed
	}
	t.statusf("Loaded db broker for %s", t.own.Name)
	return t.verb.run(t)
}

// readConfig reads the sizes from the command line, the configuration file and the defaults.
func (t *tool) readConfig() error {
	const section = "container-sharder"
	file, err := config.Parse("["+section+"]\n", "the command line")
	if t.config != "" {
		file, err = config.Load(t.host.FS, t.std.Abs(t.config))
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable || errors.Is(err, fs.ErrNotExist) {
		t.statusf("Error opening config file %s: %v", t.config, err)
		return errFailed
	}
	if err == nil && !file.Has(section) {
		err = fmt.Errorf("%s has no section [%s]", t.config, section)
	}
	if err == nil {
		s := file.Section(section)
		for key, value := range t.limits {
			s.Set(key, value)
		}
		t.sizes, err = shardranges.ReadLimits(s), s.Err()
	}
	if err != nil {
		t.statusf("Error loading config: %v", err)
		return errInvalid
	}
	if l := t.sizes; strings.HasPrefix(t.verb.name, "find") && l.MinimumShardSize > l.RowsPerShard {
		t.statusf("Invalid config: minimum_shard_size (%d) must be <= rows_per_shard (%d)", l.MinimumShardSize, l.RowsPerShard)
		return errInvalid
	}
	return nil
}

func (t *tool) view(fn func(*broker.ContainerTx) error) error {
	if t.skipCommits {
		return t.db.ViewMerged(t.ctx, fn)
	}
	return t.db.View(t.ctx, fn)
}

// snapshot is the content of the database when the tool began.
type snapshot struct {
	stat     *broker.ContainerInfo
	metadata broker.Metadata
	own      broker.ShardRange
	hasOwn   bool                // own is stored, as opposed to the default
	shards   []broker.ShardRange // without deleted ones
	isRoot   bool
	root     swift.Path
}

func (s *snapshot) read(x *broker.ContainerTx) error {
	var (
		errs        [7]error
		own, stored *broker.ShardRange
		root        string
	)
	if s.stat, errs[0] = x.Info(); errs[0] != nil {
		return errs[0]
	}
	s.metadata, errs[1] = x.Metadata()
	s.shards, errs[2] = x.ShardRanges(broker.ShardFilter{})
	s.isRoot, errs[3] = x.IsRoot()
	root, errs[4] = x.RootPath()
	own, errs[5] = x.OwnShardRange(false)
	stored, errs[6] = x.OwnShardRange(true)
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	if s.own, s.hasOwn, s.root = *own, stored != nil, own.Path(); root != "" {
		s.root = broker.ShardRange{Name: root}.Path()
	}
	return nil
}

func (t *tool) list(f broker.ShardFilter) (ranges []broker.ShardRange, err error) {
	err = t.view(func(x *broker.ContainerTx) (err error) { ranges, err = x.ShardRanges(f); return err })
	return ranges, err
}

func (t *tool) now() swift.Timestamp { return swift.TimestampOf(t.host.Clock.Now()) }

// ask prints a question and returns the answer, or def at the end of the input or after a signal.
func (t *tool) ask(question, def string) string {
	fmt.Fprint(t.std.Out, question)
	answer := make(chan string, 1)
	go func() {
		line, err := t.in.ReadString('\n')
		if err != nil && line == "" {
			line = def
		}
		answer <- strings.TrimRight(line, "\r\n")
	}()
	select {
	case line := <-answer:
		return line
	case <-t.ctx.Done():
		return def
	}
}

// apply merges ranges into the database if the user agrees.
func (t *tool) apply(ranges []broker.ShardRange) error {
	if t.dryRun || !t.yes && t.ask("Do you want to apply these changes to the container DB? [yes/N]", "no") != "yes" {
		t.linef("No changes applied")
		return errDeclined
	}
	return t.db.MergeShardRanges(t.ctx, ranges)
}
