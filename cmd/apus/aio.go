package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/impl/daemon"
	"apus/impl/host/memory"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
	"apus/impl/tools/layout"
)

// aioOptions are the flags of apus aio.
type aioOptions struct {
	dir         string
	bind        string
	port        int
	nodes       int
	coding      string
	ec          *layout.EC // parsed from coding; nil means three replicas
	consistency string     // of the default policy; empty if the flag is not given
	encrypt     bool
	memory      bool
	limit       string
	users       []string
	parsedUsers []layout.User // parsed from users
	buckets     []string
	region      string
	faults      string
	seed        uint64
	verbose     bool
	asJSON      bool
	healthy     bool
	given       map[string]bool // the flags that were set on the command line
}

func aioCommand() *cobra.Command {
	o := aioOptions{given: map[string]bool{}}
	cmd := &cobra.Command{
		Use:   "aio [DIR]",
		Short: "Run a complete cluster in one process, for development and tests",
		Long: "Run a complete cluster in one process on loopback, by default a proxy and four storage\n" +
			"nodes with three replicas. DIR (default ./apus-aio) holds the configuration, rings, data\n" +
			"and log. If DIR is empty or absent, a new cluster is created; otherwise the existing one\n" +
			"is started, and --bind, --nodes, --erasure-coding, --consistency, --encrypt and --region\n" +
			"must match it. DIR can be moved or copied while the cluster is stopped. With --memory,\n" +
			"nothing is written to disk. SIGTERM or Ctrl-C stops the cluster after the requests in\n" +
			"progress.\n\n" +
			"Environment: without --user, credentials are read from MINIO_ROOT_USER and\n" +
			"MINIO_ROOT_PASSWORD, or MINIO_ACCESS_KEY and MINIO_SECRET_KEY. MINIO_DEFAULT_BUCKETS and\n" +
			"S3_BUCKETS name additional buckets. MINIO_REGION, APUS_FAULTS and APUS_SEED correspond to\n" +
			"--region, --faults and --seed.",
		Example: "  apus aio\n  apus aio /tmp/swift --port 0 --json\n" +
			"  apus aio --memory --port 9000 --user minioadmin:minioadmin --bucket test\n" +
			"  apus aio --memory --faults rough --seed 7",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cmd.Flags().Visit(func(f *pflag.Flag) { o.given[f.Name] = true })
			if o.healthy {
				port, err := o.healthPort(args)
				if err != nil {
					return err
				}
				return checkHealth(cmd.Context(), port)
			}
			if o.memory && len(args) == 1 {
				return usageError{fmt.Errorf("--memory stores nothing in %s; omit either the flag or the directory", args[0])}
			}
			if !o.memory && cmd.Flags().Changed("memory-limit") {
				return usageError{errors.New("--memory-limit requires --memory")}
			}
			if len(args) == 1 {
				o.dir = args[0]
			}
			if err := o.checkConsistency(); err != nil {
				return usageError{err}
			}
			if err := o.parseCoding(cmd.Flags().Changed("nodes")); err != nil {
				return usageError{err}
			}
			return runAIO(cmd.Context(), o, os.LookupEnv)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.bind, "bind", "127.0.0.1", "address of the proxy in a new cluster; the storage nodes stay on loopback")
	f.IntVar(&o.port, "port", 8080, "port of the proxy; 0 picks a free port for a new cluster. An existing cluster keeps its port unless another is given")
	f.IntVar(&o.nodes, "nodes", 4, "number of storage nodes in a new cluster, at least 3, each with one device")
	f.StringVar(&o.coding, "erasure-coding", "", "erasure-code a new cluster's objects into DATA+PARITY fragments, such as 4+2, with one node per fragment")
	f.StringVar(&o.consistency, "consistency", "", "consistency of a new cluster's default storage policy: strong or eventual (default eventual)")
	f.BoolVar(&o.encrypt, "encrypt", false, "encrypt a new cluster's objects at rest, with a random root secret in DIR/etc/keymaster.conf")
	f.BoolVar(&o.memory, "memory", false, "store all data in memory and discard it on exit; warnings go to standard error")
	f.StringVar(&o.limit, "memory-limit", "1GiB", "with --memory: storage capacity, counting all replicas or fragments; uploads beyond it get 507")
	f.StringArrayVar(&o.users, "user", nil, "a user as KEY:SECRET, where KEY is an S3 access key, or ACCOUNT:USER for both APIs (repeatable); replaces the default users of a new cluster")
	f.StringArrayVar(&o.buckets, "bucket", nil, "bucket to create for the first user at startup (repeatable)")
	f.StringVar(&o.region, "region", "", "S3 region of a new cluster (default us-east-1)")
	f.StringVar(&o.faults, "faults", "", "inject faults: the path of a fault plan, mild (delays) or rough (errors; at least one of three attempts succeeds)")
	f.Uint64Var(&o.seed, "seed", 0, "with --faults: random seed; the same seed injects the same faults")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "log debug messages")
	f.BoolVar(&o.asJSON, "json", false, "print the endpoint and credentials as one line of JSON")
	f.BoolVar(&o.healthy, "healthy", false, "check whether the local cluster on --port or in DIR is ready, and exit with 1 if it is not")
	o.dir = "apus-aio"
	return cmd
}

const aioReplicas = 3

// aio is a cluster in one process.
type aio struct {
	options aioOptions
	state   aioState
	dir     string
	front   aioFront
}

func runAIO(ctx context.Context, o aioOptions, env environment) (err error) {
	if o.nodes < aioReplicas {
		return usageError{fmt.Errorf("--nodes %d: three replicas need at least three nodes", o.nodes)}
	}
	if o.port < 0 || o.port > math.MaxUint16 {
		return usageError{fmt.Errorf("--port %d: must be from 0 to %d", o.port, math.MaxUint16)}
	}
	limit, err := parseSize(o.limit)
	if err != nil {
		return usageError{fmt.Errorf("--memory-limit: %w", err)}
	}
	if o.parsedUsers, err = readUsers(o.users, env); err != nil {
		return usageError{err}
	}
	if o.buckets, err = readBuckets(o.buckets, env); err != nil {
		return usageError{err}
	}
	if o.region, err = readRegion(o.region, env); err != nil {
		return usageError{err}
	}
	a := &aio{front: aioFront{started: make(chan struct{})}}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	if !o.memory {
		if s, err := readState(o.dir); err == nil {
			if err := o.checkReuse(s); err != nil {
				return usageError{err}
			}
			o.nodes = s.Nodes
		}
	}
	if a.front.player, err = readFaults(&o, env); err != nil {
		return usageError{err}
	}
	a.options = o
	if o.memory {
		return a.runInMemory(ctx, limit)
	}
	return a.runOnDisk(ctx)
}

// runInMemory runs a cluster whose data is lost when the process exits.
func (a *aio) runInMemory(ctx context.Context, limit int64) error {
	// Without a soft limit, uncollected garbage would double the memory that the stored data
	// takes.
	if debug.SetMemoryLimit(-1) == math.MaxInt64 {
		debug.SetMemoryLimit(limit + limit/4 + 256<<20)
	}
	o := a.options
	a.dir, a.front.memory, a.front.storedSize = "/apus", memory.New(limit, real.Clock{}), a.options.storedSize
	a.state = aioState{Bind: o.bind, Port: o.port, Nodes: o.nodes}
	if err := createClusterDir(a.front.memory, a.dir, &a.state, o); err != nil {
		return err
	}
	return a.run(ctx, os.Stderr)
}

// runOnDisk runs a cluster in a directory.
func (a *aio) runOnDisk(ctx context.Context) error {
	a.dir = a.options.dir
	if err := os.MkdirAll(a.dir, 0o755); err != nil {
		return err
	}
	lock, err := lockDir(a.dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if a.state, err = openClusterDir(a.dir, a.options); err != nil {
		return err
	}
	log, err := openLog(filepath.Join(a.dir, "apus.log"), maxLogSize)
	if err != nil {
		return err
	}
	defer log.Close()
	return a.run(ctx, log)
}

// run runs every daemon of the cluster until ctx ends or one of them fails.
func (a *aio) run(ctx context.Context, log io.Writer) error {
	o := &a.options
	if a.state.public() && len(o.parsedUsers) == 0 {
		fmt.Fprintf(os.Stderr, "apus: warning: anyone who can reach %s can log in, because the default passwords are well known: %s\n", a.state.Bind, a.defaultUsersRemedy())
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	defer stop()
	signal.Ignore(syscall.SIGUSR1)
	g := newGroup((&logs.Outputs{Console: log, Verbose: o.verbose}).Logger("apus"), nil)
	g.shared.Front, g.started = a.front.wrap, a.front.started
	if a.front.memory != nil {
		g.files = a.front.memory
	}
	if a.front.player != nil {
		g.overrides = faultOverrides(a.state.Nodes)
	}
	a.overridePort(g)
	greeting, err := a.build(g)
	if err != nil {
		return err
	}
	raiseGOMAXPROCS()
	g.start(ctx)
	if g.awaitReady() {
		if err = a.finishStartup(g, greeting); err != nil {
			stop()
		}
	}
	close(a.front.started) // also when startup fails, so that no client is left waiting
	return errors.Join(err, g.wait())
}

// defaultUsersRemedy tells the user how to replace the default credentials.
func (a *aio) defaultUsersRemedy() string {
	if a.front.memory != nil {
		return "set your own credentials with --user"
	}
	return "see " + tempauthSection + " in " + filepath.Join(a.dir, "etc", "proxy-server.conf")
}

// build creates the daemons and returns the startup banner.
func (a *aio) build(g *group) (banner, error) {
	storage, err := a.options.storageScheme(g.host("proxy1", "proxy1").FS, a.dir)
	if err != nil {
		return banner{}, err
	}
	etc := filepath.Join(a.dir, "etc")
	for i := range a.state.Nodes {
		name := fmt.Sprintf("node%d", i+1)
		if err := g.addNode(g.host(name, name), filepath.Join(etc, name)); err != nil {
			return banner{}, err
		}
	}
	conf := filepath.Join(etc, "proxy-server.conf")
	h, err := withUsers(g.host("proxy1", "proxy1"), conf, a.options.parsedUsers)
	if err != nil {
		return banner{}, usageError{err}
	}
	if _, err := g.add(h, daemon.ProxyServer, conf); err != nil {
		return banner{}, err
	}
	info := newBanner(h.FS, conf, a.options.parsedUsers)
	info.storage = storage
	return info, errors.Join(a.checkRegion(info.region), a.checkEncryption(info.encrypts))
}

// finishStartup creates the requested buckets, starts fault injection and prints the banner.
func (a *aio) finishStartup(g *group, info banner) error {
	o := &a.options
	for _, bucket := range o.buckets {
		if err := a.front.createBucket(g.ctx, info.userName(), bucket); err != nil {
			return err
		}
	}
	info.state, info.dir, info.buckets = a.state, a.dir, o.buckets
	if a.front.memory != nil {
		st, _ := a.front.memory.StatFS("/") // cannot fail for the root
		info.dir, info.memory = "", int64(st.Total)
	}
	if a.front.player != nil {
		info.faults, info.seed = o.faults, o.seed
		a.front.player.Begin(g.ctx, g.log)
	}
	if o.asJSON {
		info.printJSON(os.Stdout)
	} else {
		info.print(os.Stdout)
	}
	return nil
}
