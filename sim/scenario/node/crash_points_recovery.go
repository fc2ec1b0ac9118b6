package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/disk"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

const (
	recoveryRounds  = 2
	recoveryCrashes = 4 // per round; each leaves a segment in the logs
)

// testRecoveries cuts the power repeatedly, each time right after the node has acknowledged an
// object and a row, so that its write-ahead logs have several segments. Replaying some entries
// fails until the disk fault is cleared. Then all of them must be present.
func (r *crashPointRun) testRecoveries(ctx context.Context, pristine *disk.Disk) error {
	rng := r.world.Stream("recoveries")
	for round := range recoveryRounds {
		spared, rows := rng.IntN(recoveryCrashes), rng.IntN(1<<recoveryCrashes)
		fails := (1<<recoveryCrashes - 1) &^ (1 << spared) // one bit per crash; the first round has several failures
		if round > 0 {
			fails = rng.IntN(1 << recoveryCrashes)
		}
		name := fmt.Sprintf("recovery %d: objects %04b and rows %04b fail", round, fails, rows)
		if !r.world.Part(name) {
			continue
		}
		t := crashTest{label: name, script: newScriptRun(r.c, r.start)}
		if err := r.crashRepeatedly(ctx, pristine.Snapshot(disk.KeepAll), &t, fails, rows); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		r.report.Requests += int64(len(t.script.ops))
		if err := r.verify(ctx, &t); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		r.tests = append(r.tests, t)
	}
	return nil
}

// crashRepeatedly crashes and boots the node several times, then clears the disk faults and
// waits for recovery. The masks fails and rows have a bit for each crash whose object or row
// cannot be replayed.
func (r *crashPointRun) crashRepeatedly(ctx context.Context, d *disk.Disk, t *crashTest, fails, rows int) error {
	if err := r.boot(ctx, d); err != nil {
		return err
	}
	t.script.perform(ctx, crashScript()[:2]) // the account and the container
	refused := disk.Rule{Ops: disk.OpPersistent, Err: host.ErrIO}
	rules := map[string]disk.Rule{}
	for crash := range recoveryCrashes {
		object := model.Name(fmt.Sprint("o", crash+1))
		t.script.perform(ctx, []scriptStep{
			{subject: ofObjects, op: model.NodeOp{Kind: model.NodePut, Name: object, Timestamp: scriptTimestamp(10 + crash), Value: scriptValue(10+crash, false)}},
			{subject: ofRows, op: model.NodeOp{Kind: model.RowPut, Name: model.Name(fmt.Sprint("r", crash+1)), Timestamp: scriptTimestamp(20 + crash), Value: scriptValue(20+crash, false)}},
		})
		at := time.Since(r.start)
		d = d.Snapshot(disk.DropUnsynced)
		if fails>>crash&1 == 1 {
			rule := refused
			rule.Path = "**" + r.c.Hasher().Hash(swift.Path{Account: nodeAccount, Container: nodeContainer, Object: string(object)}).String() + "**"
			rules[string(object)] = rule
		}
		delete(rules, "rows")
		if rows>>crash&1 == 1 {
			rule := refused
			rule.Path = "/containers/**"
			rules["rows"] = rule
		}
		for name, rule := range rules {
			d.SetRule(name, rule)
		}
		if err := r.boot(ctx, d); err != nil {
			return err
		}
		t.crashes = append(t.crashes, model.Crash{At: at, Back: time.Since(r.start), PowerCut: true})
	}
	time.Sleep(time.Second) // after the last boot, the node only recovers
	for name := range rules {
		d.ClearRule(name)
	}
	time.Sleep(harness.DeviceRecoveryTimeout)
	return errors.Join(ctx.Err(), r.c.AwaitReady(ctx, harness.BootTimeout))
}
