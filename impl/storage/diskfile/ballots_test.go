package diskfile_test

import (
	"errors"
	"fmt"
	"testing"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

// ballotStep is one voting request or promised write, with the condition that must hold once
// it has been acknowledged.
type ballotStep struct {
	name  string
	do    func(o *diskfile.Object) error
	holds func(a caspaxos.Response, ballots func(int64) bool) bool // ballots reports whether a ballot would be promised now
}

func readLocalState(o *diskfile.Object) func() (diskfile.LocalState, error) {
	return func() (diskfile.LocalState, error) {
		f, err := o.Open(diskfile.OpenOptions{})
		if swift.Is(err, swift.NotFound) {
			return diskfile.LocalState{}, nil
		}
		if err != nil {
			return diskfile.LocalState{}, err
		}
		f.Close()
		return diskfile.LocalState{State: caspaxos.State{Time: f.DataTimestamp, Exists: true}, Newest: f.Timestamp()}, nil
	}
}

func vote(o *diskfile.Object, a caspaxos.Request) (caspaxos.Response, error) {
	answer, err := o.Vote(&a, readLocalState(o))
	if err == nil && !answer.Done {
		err = fmt.Errorf("%s is refused", a.Op)
	}
	return answer, err
}

func promise(o *diskfile.Object, second int64, by string) error {
	_, err := vote(o, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(second), By: by})
	return err
}

func putPromised(o *diskfile.Object, second int64, by, body string) error {
	w, err := o.Create(int64(len(body)))
	if err != nil {
		return err
	}
	defer w.Close()
	if _, err := w.Write([]byte(body)); err != nil {
		return err
	}
	w.Promise = &diskfile.Promise{Ballot: stamp(second), By: by}
	return w.Commit(stamp(second), diskfile.Metadata{
		diskfile.KeyContentType: "text/plain", diskfile.KeyContentLength: fmt.Sprint(len(body)), diskfile.KeyETag: w.ETag(),
	})
}

func ballotSteps() []ballotStep {
	roll := caspaxos.Config{Epoch: 1, Members: []caspaxos.Member{{ID: 3, Incarnation: "m"}}}
	request := func(a caspaxos.Request) func(o *diskfile.Object) error {
		return func(o *diskfile.Object) error { _, err := vote(o, a); return err }
	}
	return []ballotStep{
		{"open", request(caspaxos.Request{Op: caspaxos.OpInit, By: "m"}), func(a caspaxos.Response, _ func(int64) bool) bool { return a.Incarnation == "m" }},
		{"offer", request(caspaxos.Request{Op: caspaxos.OpOffer, Device: 3, Config: &roll}), func(a caspaxos.Response, _ func(int64) bool) bool { return a.Config.Equal(&roll) }},
		{"take", request(caspaxos.Request{Op: caspaxos.OpJoin, Device: 3, Config: &roll}), func(a caspaxos.Response, _ func(int64) bool) bool { return a.Joined }},
		{"promise", func(o *diskfile.Object) error { return promise(o, 5, "a") }, func(_ caspaxos.Response, free func(int64) bool) bool { return !free(5) }},
		{"PUT", func(o *diskfile.Object) error { return putPromised(o, 5, "a", "five") }, func(a caspaxos.Response, _ func(int64) bool) bool { return !a.State.Time.Before(stamp(5)) }},
		{"another promise", func(o *diskfile.Object) error { return promise(o, 7, "b") }, func(_ caspaxos.Response, free func(int64) bool) bool { return !free(7) }},
	}
}

// TestBallotsAnywhere injects a power cut or an error before each disk operation. Acknowledged
// votes must survive, also when a full ballots file is rewritten.
func TestBallotsAnywhere(t *testing.T) {
	for name, fill := range map[string]int64{"new": 0, "full": caspaxos.MaxFileSize - 700} {
		for mode, cut := range cutModes {
			t.Run(name+"/"+mode, func(t *testing.T) {
				for n := int64(1); !ballotsAt(t, fill, cut, n); n++ {
				}
			})
		}
	}
}

// ballotsAt reports whether the steps ended before operation n.
func ballotsAt(t *testing.T, fill int64, mode disk.CutMode, n int64) (done bool) {
	w := deviceWorld(t, device{}, uint64(n))
	d := w.device(t)
	for i, size := 0, int64(0); size < fill; i++ { // other names
		o := d.Object(pol, part, swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(i)})
		must(t, promise(o, 1, "x"))
		info, err := w.host.FS.Stat(d.Path + "/ballots/objects/0")
		must(t, err)
		size = info.Size()
	}
	w.disk().SetCrashAt(w.disk().Ops() + n)
	o, acked, steps := w.object(t), 0, ballotSteps()
	var err error
	for ; acked < len(steps) && err == nil; acked++ {
		err = steps[acked].do(o)
	}
	if err != nil {
		acked--
	}
	w.boot(t, w.machine.PowerCut(mode))
	if info, serr := w.host.FS.Stat(d.Path + "/ballots/objects/0"); err == nil && serr == nil && info.Size() > max(fill, 4000) {
		t.Errorf("a full ballots file was not rewritten: it has %d bytes", info.Size())
	}
	o = w.object(t)
	a, lerr := vote(o, caspaxos.Request{Op: caspaxos.OpQuery})
	must(t, lerr)
	for _, s := range steps[:acked] {
		if !s.holds(a, func(at int64) bool { return promise(o, at, "z") == nil }) {
			t.Errorf("cut before operation %d: %q was acknowledged but lost; the device reports %+v", n, s.name, a)
		}
	}
	return err == nil
}

// A write that has arrived by replication must not count as accepted after a later promise, whose proposer
// would not know of it.
func TestAcceptOfReplicatedWrite(t *testing.T) {
	for _, promisedAgain := range []bool{false, true} {
		o := deviceWorld(t, device{}, 1).object(t)
		must(t, promise(o, 2, "x"))
		if promisedAgain {
			must(t, promise(o, 3, "y"))
		}
		must(t, put(o, stamp(2), "body"))
		if err := putPromised(o, 2, "x", "body"); errors.Is(err, diskfile.ErrPromiseBroken) != promisedAgain || !promisedAgain && err != nil {
			t.Errorf("with a later promise = %t, the write returned %v", promisedAgain, err)
		}
	}
}

// Records of losses are exempt from compaction, so a file can have many times its usual size.
func TestManyLossesAreRemembered(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o, m := w.object(t), caspaxos.NonVoter(0)
	for i := range 3000 {
		m.MarkLost(fmt.Sprintf("%032x", i), stamp(1))
	}
	m.MarkLost(w.hasher.Hash(object).String(), stamp(1))
	must(t, promise(o, 1, "x"))
	f, err := w.host.FS.OpenFile(w.device(t).Path+"/ballots/objects/0", host.ReadWrite, 0)
	must(t, err)
	_, err = f.WriteAt(m.Marshal(), 0)
	must(t, errors.Join(err, f.Close()))
	if a, err := vote(o, caspaxos.Request{Op: caspaxos.OpQuery}); err != nil || !a.Lost {
		t.Errorf("the device votes %+v, %v", a, err)
	}
}

// A query reads the object and then the record of its loss. A repair in between must not hide both.
func TestQueryRacesWithRepair(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o := w.object(t)
	must(t, promise(o, 1, "x"))
	must(t, put(o, stamp(2), "body"))
	f, err := o.Open(diskfile.OpenOptions{})
	must(t, err)
	must(t, f.Quarantine(errors.New("corrupt")))
	f.Close()
	a, err := o.Vote(&caspaxos.Request{Op: caspaxos.OpQuery}, func() (diskfile.LocalState, error) {
		state, err := readLocalState(o)()
		return state, errors.Join(err, put(o, stamp(2), "body"), promise(o, 3, "y"))
	})
	if err != nil || !a.Lost {
		t.Errorf("the device votes %+v, %v", a, err)
	}
}
