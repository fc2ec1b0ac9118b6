package sharding

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
)

// cleaveShards is the default of cleave_batch_size, so each sharder needs one pass. With a million
// rows, the shards have the default size.
const cleaveShards = 2

// cost is the time of one or more passes.
type cost struct{ wall, cpu time.Duration }

func (c cost) String() string {
	return fmt.Sprintf("%.2f s, CPU %.2f s", c.wall.Seconds(), c.cpu.Seconds())
}

func (b *bench) compareCleaving(ctx context.Context) error {
	database := filepath.Join(b.Dir, "cleave.db")
	if err := (names{b.cleaveRows}).build(ctx, database, cleaveShards); err != nil {
		return err
	}
	fmt.Printf("Cleaving %d rows into %d shards\n", b.cleaveRows, cleaveShards)
	ours, err := b.cleave(ctx, peer.Apus, database)
	if err != nil || b.alone {
		return err
	}
	theirs, err := b.cleave(ctx, peer.PythonSwift, database)
	if err != nil {
		return err
	}
	speedup := theirs.wall.Seconds() / ours.wall.Seconds()
	b.check(speedup >= speedupTarget, "speed of cleaving, apus ÷ Swift", "%.1f (target %d); by CPU time %.1f",
		speedup, speedupTarget, theirs.cpu.Seconds()/ours.cpu.Seconds())
	return nil
}

// cleave shards the database in a new cluster, and returns the cost for all replicas.
func (b *bench) cleave(ctx context.Context, m peer.Implementation, database string) (total cost, err error) {
	c, err := b.start(ctx, "cleave-"+string(m), m, database, b.cleaveRows, "auto_shard = false")
	if err != nil {
		return total, err
	}
	defer c.Down()
	for node := range replicas {
		one, err := b.pass(ctx, c, m, node)
		if err != nil {
			return total, err
		}
		note(fmt.Sprintf("%s, replica %d", m, node+1), "%v", one)
		total = cost{total.wall + one.wall, total.cpu + one.cpu}
	}
	note(string(m)+", all replicas", "%v", total)
	return total, c.verify(ctx, names{b.cleaveRows}, nil)
}

// pass runs the sharder of a node once, which must finish that node's replica.
func (b *bench) pass(ctx context.Context, c *cluster, m peer.Implementation, node int) (cost, error) {
	n := c.Layout.Nodes[node]
	args := append(c.Programs.Command(m, n.SwiftDir, "container-sharder"), c.SharderConf(node), "once", "-v")
	cmd, servers := exec.CommandContext(ctx, args[0], args[1:]...), load.CPUTime(c.PIDs()...)
	out, err := cmd.CombinedOutput()
	if err == nil && c.sharded() != node+1 {
		err = fmt.Errorf("%d replicas are sharded", c.sharded())
	}
	if err != nil {
		return cost{}, fmt.Errorf("the sharder of %s on %s: %w\n%s", m, n.Name, err, out)
	}
	cpu := load.CPUTime(c.PIDs()...) - servers + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	text, err := os.ReadFile(filepath.Join(n.ConfDir, "recon", "container.recon"))
	if err != nil {
		return cost{}, err
	}
	var recon struct {
		Seconds float64 `json:"sharding_time"`
	}
	if err := json.Unmarshal(text, &recon); err != nil || recon.Seconds <= 0 {
		return cost{}, fmt.Errorf("the sharder of %s reported no sharding_time: %.200s", m, text)
	}
	return cost{time.Duration(recon.Seconds * float64(time.Second)), cpu}, nil
}
