package manageshardranges

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/container/shardranges"
	"apus/impl/tools"
)

const name = "swift-manage-shard-ranges"

// inputOperand is the operand of the verbs that read shard ranges from a file.
const inputOperand = "input_file"

// verb is a sub-command.
type verb struct {
	name    string
	operand string // required unless it is in brackets
	summary string
	options []func(*pflag.FlagSet, *options)
	run     func(*tool) error
}

func verbs() []verb {
	type list = []func(*pflag.FlagSet, *options)
	return []verb{
		{"find", "[rows_per_shard]", "print the ranges into which the container would be split", list{findOptions}, (*tool).find},
		{"replace", inputOperand, "replace the shard ranges with the output of find",
			list{forceOption, writeOptions, enableOptions}, (*tool).replaceFromFile},
		{"find_and_replace", "[rows_per_shard]", "find, then replace",
			list{findOptions, forceOption, writeOptions, enableOptions}, (*tool).findAndReplace},
		{"enable", "", "let the container-sharder begin; this cannot be undone", list{forceOption, writeOptions, enableOptions}, (*tool).enable},
		{"show", "", "print the shard ranges", list{showOptions}, (*tool).show},
		{"info", "", "print the sharding state of the database", nil, (*tool).info},
		{"delete", "", "delete all shard ranges", list{forceOption}, (*tool).delete},
		{"merge", inputOperand, "merge edited output of show into the database (for experts)", list{writeOptions, promptOptions}, (*tool).merge},
		{"compact", "", "shrink the small shards of a root container into their neighbors",
			list{promptOptions, compactOptions, expandingOption}, (*tool).compact},
		{"repair", "", "remove overlaps, or with --gaps fill gaps, in a root container",
			list{promptOptions, repairOptions, expandingOption}, (*tool).repair},
		{"analyze", "", "report what repair would do; FILE may also hold the output of show", list{analyzeOptions}, (*tool).analyze},
	}
}

// options holds the command line.
type options struct {
	file, operand, config string
	verb                  verb
	verbose               int
	limits                map[string]string // overrides of the configuration file

	skipCommits, forceCommits     bool
	force, thenEnable, yes        bool
	dryRun, gaps                  bool
	fromDB, fromJSON              bool
	includeDeleted, brief, quoted bool
	includes, accountPrefix       string
	replaceTimeout, enableTimeout uint32 // seconds
	minShardAge                   uint32 // seconds
}

func globalOptions(f *pflag.FlagSet, o *options) {
	f.StringVar(&o.config, "config", "", "read default sizes from the section [container-sharder] of `FILE`")
	f.CountVarP(&o.verbose, "verbose", "v", "print the shard ranges that a change involves")
	f.BoolVar(&o.skipCommits, "skip-commits", false, "read the database without merging its pending file first")
	f.BoolVar(&o.forceCommits, "force-commits", false, "merge the pending file first (the default)")
}

// limitOption defines an option that overrides the configuration option of the same name.
func limitOption(f *pflag.FlagSet, o *options, flag, usage string) {
	f.Func(flag, usage, func(value string) error {
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n <= 0 {
			return errors.New("must be > 0")
		}
		o.limits[strings.ReplaceAll(flag, "-", "_")] = value
		return nil
	})
}

func findOptions(f *pflag.FlagSet, o *options) {
	limitOption(f, o, "minimum-shard-size", "join a last range of fewer than `N` objects to the one before it (default: a fifth of rows_per_shard)")
}

func forceOption(f *pflag.FlagSet, o *options) {
	f.BoolVarP(&o.force, "force", "f", false, "delete existing shard ranges without asking")
}

func writeOptions(f *pflag.FlagSet, o *options) {
	f.StringVar(&o.accountPrefix, "shards_account_prefix", shardranges.AccountPrefix, "prefix of the account that holds the shards")
	f.Uint32Var(&o.replaceTimeout, "replace-timeout", 600, "`SECONDS` to wait for the database's lock")
}

func enableOptions(f *pflag.FlagSet, o *options) {
	f.BoolVar(&o.thenEnable, "enable", false, "also enable sharding")
	f.Uint32Var(&o.enableTimeout, "enable-timeout", 300, "`SECONDS` to wait for the database's lock when enabling")
}

func showOptions(f *pflag.FlagSet, o *options) {
	f.BoolVarP(&o.includeDeleted, "include_deleted", "d", false, "also print deleted ranges")
	f.BoolVarP(&o.brief, "brief", "b", false, "print only the bounds")
	f.StringVar(&o.includes, "includes", "", "print only the range that holds the object `NAME`")
	f.BoolVarP(&o.quoted, "quoted", "Q", false, "the name of --includes is percent-encoded")
}

func promptOptions(f *pflag.FlagSet, o *options) {
	f.BoolVarP(&o.yes, "yes", "y", false, "apply the changes without asking")
	f.BoolVarP(&o.dryRun, "dry-run", "n", false, "only print the changes")
}

func compactOptions(f *pflag.FlagSet, o *options) {
	limitOption(f, o, "shrink-threshold", "shrink shards of fewer than `N` rows (default 100000)")
	limitOption(f, o, "expansion-limit", "let an acceptor grow to at most `N` rows (default 750000)")
	limitOption(f, o, "max-shrinking", "shrink at most `N` donors into each acceptor; with more than 1, listings may be incomplete until all have shrunk (default 1)")
}

func expandingOption(f *pflag.FlagSet, o *options) {
	limitOption(f, o, "max-expanding", "expand at most `N` shards (default: no limit)")
}

const minShardAgeUsage = "ignore overlaps with ranges that are younger than `SECONDS`"

func repairOptions(f *pflag.FlagSet, o *options) {
	f.BoolVar(&o.gaps, "gaps", false, "fill gaps instead of removing overlaps")
	f.Uint32Var(&o.minShardAge, "min-shard-age", 4*3600, minShardAgeUsage)
}

func analyzeOptions(f *pflag.FlagSet, o *options) {
	f.BoolVar(&o.fromDB, "db", false, "FILE is a container database; the default if its name ends in .db")
	f.BoolVar(&o.fromJSON, "json", false, "FILE holds the output of show; the default otherwise")
	f.Uint32Var(&o.minShardAge, "min-shard-age", 0, minShardAgeUsage)
}

// parseArgs parses the command line, and prints help to out if it is requested. As in Swift, the
// options of the tool precede the sub-command, and those of the sub-command follow it.
func parseArgs(args []string, out io.Writer) (*options, error) {
	o := &options{limits: map[string]string{}}
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	f.SetInterspersed(false)
	globalOptions(f, o)
	var words [2]string
	for i, missing := range []string{"The path of a container database is required.", "A sub-command is required."} {
		err := tools.ParseOptions(f, args)
		if errors.Is(err, pflag.ErrHelp) || err == nil && f.NArg() == 0 {
			printHelp(out, f)
		}
		if err != nil {
			return nil, err
		}
		if f.NArg() == 0 {
			return nil, errors.New(missing)
		}
		args = args[len(args)-f.NArg():] // f.Args may have been expanded as abbreviations
		words[i], args = args[0], args[1:]
	}
	if o.skipCommits && o.forceCommits {
		return nil, errors.New("--force-commits is not allowed with --skip-commits")
	}
	all := verbs()
	i := slices.IndexFunc(all, func(v verb) bool { return v.name == words[1] })
	if i < 0 {
		return nil, fmt.Errorf("invalid sub-command %q; %s --help lists them", words[1], name)
	}
	o.file, o.verb = words[0], all[i]
	return o, o.parseVerb(args, out)
}

func (o *options) parseVerb(args []string, out io.Writer) error {
	v := o.verb
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	for _, define := range v.options {
		define(f, o)
	}
	if err := tools.ParseOptions(f, args); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			fmt.Fprintf(out, "usage: %s FILE %s [options] %s\n\n%s: %s\n\n%s", name, v.name, v.operand, v.name, v.summary, f.FlagUsagesWrapped(100))
		}
		return fmt.Errorf("%w; %s FILE %s --help lists the options", err, name, v.name)
	}
	operands, optional := min(len(v.operand), 1), strings.HasPrefix(v.operand, "[")
	switch {
	case f.NArg() > operands:
		return fmt.Errorf("unrecognized arguments: %s", strings.Join(f.Args()[operands:], " "))
	case f.NArg() < operands && !optional:
		return fmt.Errorf("%s requires the argument %s", v.name, v.operand)
	case o.yes && o.dryRun:
		return errors.New("--dry-run is not allowed with --yes")
	case optional && f.NArg() == 1:
		o.limits["rows_per_shard"] = f.Arg(0)
	}
	o.operand = f.Arg(0)
	return nil
}

func printHelp(out io.Writer, f *pflag.FlagSet) {
	fmt.Fprintf(out, "usage: %s FILE [options] SUB-COMMAND [its options]\n\n"+
		"Inspect and change the shard ranges in FILE, one replica of a container database.\n"+
		"Change only one replica: the container-replicator copies the changes to the others.\n\nSub-commands:\n", name)
	for _, v := range verbs() {
		fmt.Fprintf(out, "  %-34s %s\n", v.name+" "+v.operand, v.summary)
	}
	fmt.Fprintf(out, "\nOptions:\n%s\nExit codes: 0 success, 1 error, 2 invalid arguments or input, 3 changes not confirmed.\n", f.FlagUsagesWrapped(100))
}
