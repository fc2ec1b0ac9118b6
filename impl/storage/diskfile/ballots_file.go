package diskfile

import (
	"context"
	"errors"
	"path"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/perturb"
)

// ballotLocks is roughly the number of ballots files that can be updated concurrently.
const ballotLocks = 256

// lockBallots opens a ballots file, creating it if necessary, and locks it exclusively.
func (d *Device) lockBallots(file string) (f host.File, unlock func(), err error) {
	release := d.ballots.lock(pathKey(file))
	if f, err = d.awaitLock(file); err != nil {
		release()
		return nil, nil, err
	}
	unlock = func() { _ = f.Close(); release() } // writes are already synced
	if err := d.syncRenames(); err != nil {
		unlock()
		return nil, nil, err
	}
	return f, unlock, nil
}

// awaitLock opens a file, creating it if necessary, and waits for its exclusive lock.
func (d *Device) awaitLock(file string) (host.File, error) {
	return host.AwaitLock(context.Background(), lockTimeout, func() (host.File, error) { return d.tryLock(file) })
}

// syncRenames makes the renames and removals of ballots files durable if an earlier attempt failed.
func (d *Device) syncRenames() error {
	if !d.renameUnsynced.Load() {
		return nil
	}
	defer d.renames.lock(0)()
	if !d.renameUnsynced.Load() { // another goroutine has just finished
		return nil
	}
	err := d.syncAll()
	d.renameUnsynced.Store(err != nil)
	return err
}

// updateBallots applies update to the voting state in a locked file and returns once the result
// is durable. It may call update twice.
func (d *Device) updateBallots(b *lockedBallots, update func(*caspaxos.VoterState)) error {
	if err := assert.Check(d.ballots.held(pathKey(b.path)), "a ballots file is changed only under its lock"); err != nil {
		return err
	}
	update(b.state)
	lines, rewrite := b.state.Changes(len(b.text))
	// Another sync would not help after a failed append, because the kernel has marked its pages clean.
	if _, failed := d.failedAppends.Load(b.path); rewrite || failed || perturb.BallotsRewritten.Taken() {
		all := d.parseBallots(b.text, "")
		update(all)
		return d.rewriteBallots(b.path, all.Marshal())
	}
	if len(lines) == 0 {
		return nil
	}
	_, err := b.WriteAt(lines, int64(len(b.text)))
	if err == nil {
		err = d.commit(b.Sync, b.Settled)
	}
	if err != nil && b.Truncate(int64(len(b.text))) != nil { // the new lines were never acknowledged
		d.failedAppends.Store(b.path, true)
	}
	return err
}

// rewriteBallots replaces a ballots file. The caller holds the file's lock.
func (d *Device) rewriteBallots(file string, text []byte) error {
	assert.That(d.ballots.held(pathKey(file)), "a ballots file is replaced only under its lock")
	defer d.renames.lock(0)()
	dir := path.Dir(file)
	f, tmp, err := d.createTemp(dir)
	if err != nil {
		return err
	}
	defer f.Close() // also releases the lock on the new file
	_, err = f.Write(text)
	if err == nil {
		err = errors.Join(f.TryLock(host.Exclusively), f.Sync())
	}
	wasUnsynced := d.renameUnsynced.Load()
	if err == nil {
		d.renameUnsynced.Store(true) // no vote may depend on the new file until the rename is durable
		err = d.fs.Rename(tmp, file)
	}
	if err != nil {
		_ = d.fs.Remove(tmp)
		return err
	}
	d.failedAppends.Delete(file)
	if err = d.syncDirs(dir); err == nil {
		d.renameUnsynced.Store(wasUnsynced)
	}
	return err
}
