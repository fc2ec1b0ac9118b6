package clustercmd

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/host/real"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/tools"
	simnet "apus/sim/net"
)

const etc = agent.Dir(cluster.DefaultDir)

// site has machines that run real agents and commands, but no servers, in virtual time.
type site struct {
	t   *testing.T
	net *simnet.Network
	all []*box
}

// box is a machine. It implements System.
type box struct {
	*site
	name, ip string
	fs       host.FS
	// stopAgent ends the latest agent. A command may use it while the test starts the next one.
	stopAgent atomic.Pointer[func()]
	// foreignData is the result of CheckOwner.
	foreignData error
}

func (b *box) Release() string                                   { return "test" }
func (b *box) HostName() string                                  { return b.name }
func (b *box) Grant(string, ...string) error                     { return nil }
func (b *box) Start(context.Context, string, bool) (bool, error) { return false, nil }
func (b *box) Stop(context.Context, string, bool) error          { b.stop(); return nil }
func (b *box) BecomeOwner(string) error                          { return nil }
func (b *box) CheckOwner([]string) error                         { return b.foreignData }

func inSite(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, net: simnet.New(rand.New(rand.NewPCG(1, 1)), simnet.Config{})}
		defer func() {
			for _, b := range s.all {
				b.stop()
			}
			time.Sleep(time.Hour) // for the network's timers
		}()
		test(t, s)
	})
}

func (s *site) add() *box {
	n := len(s.all) + 1
	b := &box{site: s, name: fmt.Sprint("s", n), ip: fmt.Sprint("127.13.0.", n), fs: memory.New(1<<30, real.Clock{})}
	require.NoError(s.t, b.fs.MkdirAll("/srv/node/a", 0o755))
	s.all = append(s.all, b)
	return b
}

// found returns the machines of a new cluster.
func (s *site) found(machines int) []*box {
	first := s.add()
	first.run("init --part-power 3 /srv/node/a" + first.place())
	first.start()
	for range machines - 1 {
		s.add().join(first)
	}
	time.Sleep(10 * time.Second)
	return slices.Clone(s.all[len(s.all)-machines:])
}

func (b *box) place() string { return " --directories --address " + b.ip + " " }

func (b *box) token() string { return regexp.MustCompile(`apus1-\S+`).FindString(b.run("token")) }

func (b *box) join(through *box, options ...string) {
	b.t.Helper()
	b.run("join --yes --accept-risk " + through.token() + " /srv/node/a" + b.place() + strings.Join(options, " "))
	b.start()
}

func (b *box) host() *host.Host {
	log := slog.New(slog.NewTextHandler(b.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("on", b.name)
	return &host.Host{Name: b.name, FS: b.fs, Net: b.net.Process(fmt.Sprint(b.name, rand.Int()), b.ip), Clock: real.Clock{}, Log: log}
}

// query stands in for the servers, which respond on the machines whose agents run.
func (b *box) query(ctx context.Context, h *host.Host, r *health.Ring) {
	r.Disks = map[int]health.DeviceStatus{}
	for _, d := range r.Ring.Devices() {
		if conn, err := h.Net.Dial(ctx, fmt.Sprint(d.IP, ":", agent.Port)); err == nil && conn.Close() == nil {
			r.Disks[d.ID] = health.DeviceStatus{Voters: soundVoters(r.Ring, d)}
		}
	}
}

// soundVoters returns the memberships of a device if all primaries of its partitions vote.
func soundVoters(r *ring.Ring, d *ring.Device) map[uint32]caspaxos.Membership {
	voters := map[uint32]caspaxos.Membership{}
	for p := range uint32(r.Partitions()) {
		primaries := r.Primaries(p)
		if !slices.Contains(primaries, d) {
			continue
		}
		config := &caspaxos.Config{Epoch: 1, Ring: r.Info().Version}
		for _, primary := range primaries {
			config.Members = append(config.Members, caspaxos.Member{ID: primary.ID, Incarnation: "a"})
		}
		slices.SortFunc(config.Members, func(a, b caspaxos.Member) int { return a.ID - b.ID })
		voters[p] = caspaxos.Membership{Incarnation: "a", Power: r.PartPower(), Config: config, Joined: true}
	}
	return voters
}

// start starts the agent, which must not end by itself.
func (b *box) start() {
	ctx, cancel := context.WithCancel(context.Background())
	done, h := make(chan struct{}), b.host()
	go func() {
		defer close(done)
		if err := agent.Run(ctx, h, agent.Config{Dir: etc, Release: b.Release(), Query: b.query, Console: Console(h, etc)}); ctx.Err() == nil {
			b.t.Errorf("the agent of %s has ended: %v", b.name, err)
		}
	}()
	b.stopAgent.Store(new(func() { cancel(); <-done }))
	time.Sleep(time.Second)
}

// stop ends the agent, if one has been started.
func (b *box) stop() {
	if stop := b.stopAgent.Load(); stop != nil {
		(*stop)()
	}
}

func (b *box) try(line string) (output string, ok bool) {
	var out strings.Builder
	code := Command(b)(b.t.Context(), b.host(), strings.Fields(line), tools.Std{Dir: "/", In: strings.NewReader(""), Out: &out, Err: &out})
	return out.String(), code == tools.ExitOK
}

func (b *box) run(line string) string {
	b.t.Helper()
	out, ok := b.try(line)
	require.True(b.t, ok, "%s on %s: %s", line, b.name, out)
	return out
}

// refused runs a command that must fail with a message.
func (b *box) refused(line, message string) {
	b.t.Helper()
	out, ok := b.try(line)
	require.False(b.t, ok, "%s on %s: %s", line, b.name, out)
	require.Contains(b.t, out, message)
}

func (b *box) client() *agent.Client {
	b.t.Helper()
	c, err := agent.NewClient(b.host(), etc)
	require.NoError(b.t, err)
	return c
}

// document returns the document on the machine's disk.
func (b *box) document() *cluster.Document {
	c := b.client()
	defer c.Close()
	return c.Installed
}

// status returns what the machine's agent says.
func (b *box) status() agent.Status {
	c := b.client()
	defer c.Close()
	statuses, _ := c.Statuses(b.t.Context(), c.Installed)
	return statuses[b.name]
}

// leader returns the leader among some machines, and the others.
func (s *site) leader(among []*box) (*box, []*box) {
	s.t.Helper()
	i := slices.IndexFunc(among, func(b *box) bool { status := b.status(); return status.ID != 0 && status.Leader == status.ID })
	require.GreaterOrEqual(s.t, i, 0, "there is no leader")
	return among[i], slices.Delete(slices.Clone(among), i, i+1)
}

// requireAgreement checks that some machines are all the voters, and have the same document.
func (s *site) requireAgreement(all []*box) {
	s.t.Helper()
	time.Sleep(20 * time.Second)
	var ids []uint64
	for _, b := range all {
		ids = append(ids, b.status().ID)
	}
	for _, b := range all {
		require.ElementsMatch(s.t, ids, b.status().Voters, b.name)
		require.Equal(s.t, all[0].document().History, b.document().History, b.name)
	}
}

// backup holds files by their paths.
type backup map[string][]byte

func (b *box) backUp(dir string) backup {
	files := backup{}
	entries, err := b.fs.ReadDir(dir)
	require.NoError(b.t, err)
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			maps.Copy(files, b.backUp(name))
		} else {
			files[name] = b.read(name)
		}
	}
	return files
}

func (b *box) restore(dir string, files backup) {
	require.NoError(b.t, b.fs.RemoveAll(dir))
	for name, content := range files {
		require.NoError(b.t, b.fs.MkdirAll(path.Dir(name), 0o750))
		require.NoError(b.t, host.ReplaceSecret(b.fs, name, content))
	}
}

func (b *box) read(name string) []byte {
	b.t.Helper()
	content, err := host.ReadFile(b.fs, name, 1<<30)
	require.NoError(b.t, err)
	return content
}

// groupFS has the rights of a user who is only in the group of the files.
type groupFS struct{ host.FS }

func (g groupFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if info, err := g.Stat(name); err == nil && info.Mode()&0o040 == 0 {
		return nil, fs.ErrPermission
	}
	return g.FS.OpenFile(name, flag, perm)
}
