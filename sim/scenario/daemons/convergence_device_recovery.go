package daemons

import (
	"time"

	"apus/impl/host"
	"apus/sim/disk"
	"apus/sim/scenario/harness"
)

// checkpointWait is the time after which a write has been checkpointed and no longer depends
// on the write-ahead log.
const checkpointWait = 10 * time.Second

// remountCases returns the cases in which object and container servers replay their
// write-ahead logs after devices dropped out and were remounted. Every acknowledged write must
// be present, or requests for it must fail.
func remountCases() []passCase {
	return []passCase{
		{"devices that come back", remountWith(disk.Rule{}), []string{
			"3 × /AUTH_test/c0/ancient is in policy 0, of -100",
			"3 × /AUTH_test/c0/today is in policy 0, of -50",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
		}},
		{"devices that come back full", remountWith(disk.Rule{Ops: disk.OpCreate | disk.OpWrite | disk.OpMkdir | disk.OpPreallocate, Err: host.ErrNoSpace}), []string{
			"3 × /AUTH_test/c0/ancient is in policy 0, of -100",
			"3 × /AUTH_test/c0/today in policy 0: 507",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
			"now in order:",
			"3 × /AUTH_test/c0/ancient is in policy 0, of -100",
			"3 × /AUTH_test/c0/today is in policy 0, of -50",
			"6 × logs Cannot checkpoint the write-ahead log",
			"3 × logs Cannot write rows to the pending file",
			"6 × logs cannot write hashes.invalid",
			"3 × logs request failed",
			"6 × logs write-ahead log checkpoint failed; its records must be replayed",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
		}},
		{"devices that come back read-only", remountWith(disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly}), []string{
			"3 × /AUTH_test/c0/ancient is in policy 0, of -100",
			"3 × /AUTH_test/c0/today in policy 0: 507",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
			"now in order:",
			"3 × /AUTH_test/c0/ancient is in policy 0, of -100",
			"3 × /AUTH_test/c0/today is in policy 0, of -50",
			"6 × logs Cannot checkpoint the write-ahead log",
			"3 × logs Cannot write rows to the pending file",
			"6 × logs cannot write hashes.invalid",
			"3 × logs request failed",
			"6 × logs write-ahead log checkpoint failed; its records must be replayed",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
		}},
		{"devices that come back and cannot be read", remountWith(disk.Rule{Ops: disk.OpRead, Path: "**.log", Err: host.ErrIO}), []string{
			"3 × /AUTH_test/c0/ancient in policy 0: 507",
			"3 × /AUTH_test/c0/today in policy 0: 507",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
			"now in order:",
			"3 × /AUTH_test/c0/ancient is in policy 0, of -100",
			"3 × /AUTH_test/c0/today is in policy 0, of -50",
			"6 × logs Cannot checkpoint the write-ahead log",
			"6 × logs request failed",
			"6 × logs write-ahead log checkpoint failed; its records must be replayed",
			"node 0 has c0 ancient today",
			"node 1 has c0 ancient today",
			"node 2 has c0 ancient today",
			"the other node has no c0",
		}},
	}
}

// remountWith returns a case in which all devices drop out right after a write, and come back
// with the fault rule in effect for a while.
func remountWith(rule disk.Rule) func(*passRun) {
	const name = "come back"
	return func(s *passRun) {
		s.putContainer(0, s.ago(1000))
		s.object.Object = "ancient"
		s.putObject(0, s.ago(100), nil)
		time.Sleep(checkpointWait)
		s.object.Object = "today"
		s.putObject(0, s.ago(50), nil)
		begun := s.world.Elapsed()
		for node := range s.c.Nodes() {
			s.c.DropOut(node, "d1", disk.DropUnsynced)
			if rule.Err != nil {
				s.c.Device(node, "d1").SetRule(name, rule)
			}
		}
		s.observeBothObjects()
		if rule.Err != nil {
			time.Sleep(harness.DeviceRecoveryTimeout)
			s.nextSection("now in order")
			for node := range s.c.Nodes() {
				s.c.Device(node, "d1").ClearRule(name)
			}
			time.Sleep(harness.DeviceRecoveryTimeout)
			s.observeBothObjects()
		}
		for _, c := range s.c.Warnings() {
			if c.At >= begun {
				s.observe("logs %s", normalizeText(c.Message))
			}
		}
	}
}

// observeBothObjects records the state of the two objects, which share a partition.
func (s *passRun) observeBothObjects() {
	s.observeObject(0)
	s.object.Object = "ancient"
	s.observeObject(0)
	s.object.Object = "today"
	s.observeListings()
}
