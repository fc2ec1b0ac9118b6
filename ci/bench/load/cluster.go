package load

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

// The user of the clusters that Up starts.
const User, Key = "test:tester", "testing"

// ServerOptions returns the [DEFAULT] options of the servers: a number of workers, and no logging of requests.
func ServerOptions(workers int, logLevel string) []string {
	options := slices.DeleteFunc(peer.Common(), func(line string) bool {
		return strings.HasPrefix(line, "workers") || strings.HasPrefix(line, "log_level")
	})
	return append(options, fmt.Sprint("workers = ", workers), "log_level = "+logLevel)
}

// Plan describes a cluster in a subdirectory of r.Dir. If it is an apus cluster, it runs in one process.
func (r *Run) Plan(name string, m peer.Implementation, nodes, replicas int) peer.Plan {
	one := []peer.Implementation{m}
	return peer.Plan{
		Dir: filepath.Join(r.Dir, name), Storage: slices.Repeat(one, nodes), Proxies: one, Replicas: replicas, OneProcess: true,
		Default: ServerOptions(0, "ERROR"),
	}
}

// Programs returns the programs that start servers: r.Binary or, in a benchmark without BinaryFlag, a new
// build of the working tree. Only the latter can also start Python Swift.
func (r *Run) Programs() (_ *peer.Binaries, err error) {
	dir := filepath.Join(r.Dir, "bin")
	if r.programs == nil {
		if err = os.Mkdir(dir, 0o755); err == nil && r.Binary != "" {
			r.programs, err = peer.Prebuilt(r.Binary, dir)
		} else if err == nil {
			r.programs, err = peer.Build(".", dir)
		}
	}
	if err != nil {
		return nil, err
	}
	return r.programs.Quiet(), nil
}

// Cluster is a running cluster, and an endpoint that reaches it as User.
type Cluster struct {
	*peer.Cluster
	*Endpoint
	Programs *peer.Binaries
	// Down stops the cluster before the benchmark ends. Further calls do nothing, since its PIDs may have been reused.
	Down func()
}

// Up starts a cluster and logs in.
func (r *Run) Up(ctx context.Context, plan peer.Plan) (c Cluster, err error) {
	if c.Programs, err = r.Programs(); err != nil {
		return c, err
	}
	if c.Cluster, err = peer.Up(ctx, c.Programs, plan); err != nil {
		return c, err
	}
	c.Down = sync.OnceFunc(c.Cluster.Down)
	r.Defer(c.Down)
	r.logs[plan.Dir] = c.Logs
	if c.Endpoint, err = Login(c.Auth[0], User, Key); err == nil {
		c.Name, c.CPU = filepath.Base(plan.Dir), func() time.Duration { return CPUTime(c.PIDs()...) }
	}
	return c, err
}

// Sync returns once all writes to the file system of r.Dir are on disk.
func (r *Run) Sync() error { return peer.FS().SyncAll(r.Dir) }

// HashSuffix is that of the nodes that WriteNodes creates.
const HashSuffix = "bench"

// WriteNodes creates the files of storage nodes in a subdirectory of r.Dir. Each has one device with a replica of everything.
func (r *Run) WriteNodes(name string, nodes, partPower int, options []string) (*layout.Cluster, error) {
	l := &layout.Cluster{Replicas: nodes, PartPower: partPower, RingSeed: 1, HashSuffix: HashSuffix, Default: options}
	for i := range nodes {
		n, err := peer.NewNode(filepath.Join(r.Dir, name), i+1)
		if err != nil {
			return nil, err
		}
		l.Nodes = append(l.Nodes, n)
	}
	rings, err := l.Rings()
	for i := 0; i < nodes && err == nil; i++ {
		err = l.WriteNode(peer.FS(), l.Nodes[i], rings)
	}
	return l, err
}

// Server is one storage server. It is stopped when the benchmark ends, unless Stop was called before.
type Server struct {
	*harness.Process
	Addr string
}

// Serve starts the "object", "container" or "account" server of a node.
func (r *Run) Serve(ctx context.Context, m peer.Implementation, n layout.Node, kind string) (*Server, error) {
	programs, err := r.Programs()
	if err != nil {
		return nil, err
	}
	addr := fmt.Sprint(n.IP, ":", map[string]int{"object": n.Ports.Object, "container": n.Ports.Container, "account": n.Ports.Account}[kind])
	conf := filepath.Join(n.ConfDir, kind+"-server.conf")
	d, err := programs.Serve(ctx, m, kind+"-server", n.SwiftDir, conf, conf+".log", addr)
	if err != nil {
		return nil, err
	}
	r.logs[d.Log] = d.Errors
	r.Defer(d.Stop)
	return &Server{d, addr}, nil
}

// MinIOEnvironment returns the environment for a server that takes MinIO's command line, and the key that it sets.
// With CI, MinIO accepts drives on the root file system. It is to contact no other host, and to serve no console.
func MinIOEnvironment(home string) (Credentials, []string) {
	keys := Credentials{AccessKey: "benchmark", SecretKey: "benchmark", Region: "us-east-1"}
	return keys, []string{
		"MINIO_ROOT_USER=" + keys.AccessKey, "MINIO_ROOT_PASSWORD=" + keys.SecretKey, "HOME=" + home, "CI=true",
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off",
	}
}
