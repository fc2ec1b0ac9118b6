package workload_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/web"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/scenario/harness"
	"apus/sim/workload"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func generate(t *testing.T, seed uint64, cfg workload.Config) *workload.Script {
	t.Helper()
	s, err := workload.Draw(seed, rand.New(rand.NewPCG(seed, 0)), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// runScript runs the default workload of a seed against a simulated cluster. tamper, unless nil,
// changes the responses of its proxy.
func runScript(t *testing.T, seed uint64, tamper func(*web.Response)) (h *model.History) {
	t.Helper()
	script := generate(t, seed, workload.DefaultConfig())
	cfg := cluster.Config{Nodes: 3, PartPower: 1, Tune: harness.Tune, Disk: disk.Config{Latency: harness.SSDLatency}, Group: func(g *daemon.Group) {
		g.Front = func(_ *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
			if kind != daemon.ProxyServer || tamper == nil {
				return next
			}
			return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				resp := next.Serve(ctx, req)
				tamper(resp)
				return resp
			})
		}
	}}
	engine.RunTest(t, seed, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		return harness.RunCluster(ctx, w, cfg, &engine.Report{}, func(c *cluster.Cluster) (err error) {
			h, err = workload.Run(ctx, script, workload.World{
				Net: c.Client, Proxies: c.ProxyAddrs(), User: cluster.AuthUser, Key: cluster.AuthKey, Start: time.Now(), Epoch: c.Host(0).Clock.Now(),
			})
			return err
		})
	})
	return h
}

// torn is a body whose tenth byte is wrong.
type torn struct {
	io.ReadCloser
	read int
}

func (b *torn) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if i := 9 - b.read; 0 <= i && i < n {
		p[i]++
	}
	b.read += n
	return n, err
}

func TestRunCoversEverything(t *testing.T) {
	kinds, statuses, features := map[model.Kind]int{}, map[int]int{}, map[string]int{}
	for seed := range uint64(3) {
		h := runScript(t, seed, nil)
		for _, o := range h.Ops {
			if o.Outcome == "" || o.End < o.Start {
				t.Fatalf("not closed: %s", o)
			}
			kinds[o.Kind]++
			statuses[o.Resp.Status]++
			count(features, o)
		}
	}
	for kind := range workload.DefaultConfig().Mix {
		if kinds[kind] == 0 {
			t.Errorf("no %s", kind)
		}
	}
	for _, status := range []int{200, 201, 202, 204, 206, 304, 404, 412, 416, 422} {
		if statuses[status] == 0 {
			t.Errorf("no %d: %v", status, statuses)
		}
	}
	for _, f := range []string{"short upload", "left download", "two ranges", "large", "rows", "impatient", "newest"} {
		if features[f] == 0 {
			t.Errorf("no %s", f)
		}
	}
}

func count(features map[string]int, o *model.Op) {
	for name, is := range map[string]bool{
		"short upload":  o.Req.Short && o.Outcome == model.Failed && o.Resp.Status == 0,
		"left download": o.Resp.Body != nil && o.Resp.Body.Left,
		"two ranges":    o.Resp.Body != nil && len(o.Resp.Body.Spans) > 1,
		"large":         o.Kind == model.ObjectGet && o.Resp.Header.Get("X-Static-Large-Object") != "" && o.Resp.Success(),
		"rows":          len(o.Resp.Rows) > 0,
		"impatient":     o.Resp.Status == 0 && !o.Req.Short,
		"newest":        o.Req.Newest && o.Resp.Success(),
	} {
		if is {
			features[name]++
		}
	}
}

func TestGoodBodiesMatch(t *testing.T) {
	h := runScript(t, 3, nil)
	compared := 0
	for _, o := range h.Ops {
		if o.Resp.Body == nil {
			continue
		}
		for _, s := range o.Resp.Body.Spans {
			compared++
			if s.Bad >= 0 {
				t.Errorf("%s: %+v", o, s)
			}
		}
	}
	if compared == 0 {
		t.Error("nothing was compared")
	}
}

func TestTornBodyIsNoticed(t *testing.T) {
	h := runScript(t, 3, func(resp *web.Response) {
		if resp.Header.Get("Etag") != "" && resp.ContentLength > 0 {
			resp.Body = &torn{ReadCloser: resp.Body}
		}
	})
	report, _ := check.Judge(h, check.Options{Within: harness.ResponseTimeout, Limits: check.DefaultLimits()})
	if !slices.ContainsFunc(report.Violations(), func(v check.Violation) bool { return v.Property == "integrity" && v.Kind == "torn" }) {
		t.Errorf("a torn body was not noticed:\n%s", report)
	}
}

func TestSameSeedSameScript(t *testing.T) {
	a, b := generate(t, 7, workload.DefaultConfig()), generate(t, 7, workload.DefaultConfig())
	if d := cmp.Diff(a, b); d != "" {
		t.Error(d)
	}
	var text bytes.Buffer
	if err := a.Save(&text); err != nil {
		t.Fatal(err)
	}
	back, err := workload.Load(&text)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(a, back); d != "" {
		t.Error(d)
	}
}

func TestHistoryReadsBack(t *testing.T) {
	h := runScript(t, 5, nil)
	var text, again bytes.Buffer
	if err := h.Save(&text); err != nil {
		t.Fatal(err)
	}
	saved := text.String()
	back, err := model.Load(&text)
	if err != nil {
		t.Fatal(err)
	}
	if err := back.Save(&again); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(saved, again.String()); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(h.Values, back.Values); d != "" {
		t.Error(d)
	}
}

func TestConfigIsValidated(t *testing.T) {
	if _, err := workload.Draw(1, rand.New(rand.NewPCG(1, 0)), workload.Config{}); err == nil {
		t.Error("an empty configuration is accepted")
	}
	c := workload.DefaultConfig()
	c.Leave = 2
	if _, err := workload.Draw(1, rand.New(rand.NewPCG(1, 0)), c); err == nil {
		t.Error("a fraction of 2 is accepted")
	}
}

func TestGeneratedScriptsArePlayable(t *testing.T) {
	gen := workload.GenScript()
	rapid.Check(t, func(rt *rapid.T) {
		s := gen.Draw(rt, "script")
		if s.Count() == 0 {
			rt.Fatal("no steps")
		}
	})
}

func TestFullConfigGeneratesEverything(t *testing.T) {
	generated := map[string]int{}
	for seed := range uint64(6) {
		for _, steps := range generate(t, seed, workload.FullConfig()).Clients {
			for _, st := range steps {
				archived := st.Container == workload.StackContainer || st.Container == workload.HistoryContainer
				for what, is := range map[string]bool{
					"a relative expiry time":          st.Lifetime > 0 && !st.Absolute,
					"an absolute expiry time":         st.Lifetime > 0 && st.Absolute,
					"an expiry time set by POST":      st.Lifetime > 0 && st.Kind == model.ObjectPost,
					"an expiring large object":        st.Lifetime > 0 && st.Kind == model.ManifestPut,
					"a read with X-Open-Expired":      st.Opened && st.Kind == model.ObjectGet,
					"a POST with X-Open-Expired":      st.Opened && st.Kind == model.ObjectPost,
					"a POST in a versioned container": st.Container == workload.VersionContainer && st.Kind == model.ObjectPost,
					"a PUT into a stack":              st.Container == workload.StackContainer && st.Kind == model.ObjectPut,
					"a DELETE in a history":           st.Container == workload.HistoryContainer && st.Kind == model.ObjectDelete,
					"the newest listing":              st.Newest && st.Kind == model.ContainerGet,
					"the newest copy of a version":    st.Newest && st.Kind == model.VersionGet,
				} {
					if is {
						generated[what]++
					} else {
						generated[what] += 0
					}
				}
				if archived && st.Lifetime > 0 {
					t.Errorf("%+v: archived objects must not expire", st)
				}
				if archived && len(st.Object) > 1000 {
					t.Errorf("the name of %d bytes leaves no room for the archive's prefix and suffix", len(st.Object))
				}
				if st.Opened && st.Signed {
					t.Errorf("%+v: a TempURL cannot open expired objects", st)
				}
			}
		}
	}
	for what, n := range generated {
		if n == 0 {
			t.Errorf("never generated %s", what)
		}
	}
}
