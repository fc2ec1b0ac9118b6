package cluster_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Two clusters share a network, so a container of each is synced to the other unless a fault separates them.
func TestBeside(t *testing.T) {
	const realms = "[realm]\nkey = secret\ncluster_near = http://10.0.1.1:8080/v1/\ncluster_far = http://10.1.1.1:8080/v1/\n"
	engine.RunTest(t, 1, func(ctx context.Context, w *engine.World) (_ *engine.Report, err error) {
		cfg := cluster.Config{
			Nodes: 3, Clients: 1, PartPower: 1, Tune: harness.Tune, Files: map[string]string{"container-sync-realms.conf": realms},
			Repair: cluster.Repair{Interval: 10 * time.Second, Only: []daemon.Kind{daemon.ContainerSync}},
		}
		var clients []*harness.Client
		for _, other := range []string{"far", "near"} {
			c, newErr := cluster.New(w, cfg)
			if cfg.Beside = c; newErr != nil {
				return nil, newErr
			}
			defer func() { err = errors.Join(err, c.Stop()) }()
			if err := c.Start(ctx); err != nil {
				return nil, err
			}
			k, err := harness.Dial(ctx, c, 0)
			if err != nil {
				return nil, err
			}
			_, err = k.Expect(ctx, http.StatusCreated, http.MethodPut, "/c", "", harness.Header{"X-Container-Sync-Key": "key", "X-Container-Sync-To": "//realm/" + other + "/AUTH_test/c"})
			assert.NoError(t, err)
			clients = append(clients, k)
		}
		expect := func(site, status int, method, path string) {
			_, err := clients[site].Expect(ctx, status, method, path, "", nil)
			assert.NoError(t, err)
		}
		var ends []func(context.Context) error
		for _, node := range []string{"node1", "node2", "node3"} {
			end, err := cfg.Beside.Apply(ctx, plan.Event{Kind: "net-refuse", Target: "far-proxy1", Peer: node, Way: plan.Both, For: time.Minute})
			if ends = append(ends, end); err != nil {
				return nil, err
			}
		}
		expect(0, http.StatusCreated, http.MethodPut, "/c/from-near")
		expect(1, http.StatusCreated, http.MethodPut, "/c/from-far")
		time.Sleep(time.Minute)
		expect(0, http.StatusOK, http.MethodHead, "/c/from-far")
		expect(1, http.StatusNotFound, http.MethodHead, "/c/from-near")
		for _, end := range ends {
			assert.NoError(t, end(ctx))
		}
		time.Sleep(2 * time.Minute)
		expect(1, http.StatusOK, http.MethodHead, "/c/from-near")
		return &engine.Report{}, nil
	})
}
