package caspaxos

import (
	"fmt"
	"iter"
	"slices"
)

func (m *model) step() {
	ids := m.rings[len(m.rings)-1]
	if m.trap != nil && m.done > m.since {
		m.triggerTrap(ids)
		return
	}
	switch m.rng.IntN(40) {
	case 0, 1, 2, 3, 4:
		m.startClient()
	case 5, 6, 7, 8:
		m.start(m.catchUp)
	case 9, 10: // replication, from former members too
		from, to := m.rng.IntN(modelDevices), ids[m.rng.IntN(m.n)]
		if m.stalled = m.stalled && !m.healthy(); !m.stalled {
			m.store(m.devices[to], m.devices[from].have)
		}
	case 11:
		m.deliverLate()
	case 12, 13:
		if m.healthy() && m.repaired(ids) && m.trap == nil {
			m.trap, m.since = m.rng.Perm(m.n), m.done
			m.down = ids[m.trap[0]]
		}
	case 17, 18:
		if m.trap == nil {
			m.down = append(slices.Clone(ids), -1, -1)[m.rng.IntN(m.n+2)]
		}
	case 14, 15:
		if m.healthy() && m.trap == nil {
			m.moveReplica(ids, m.rng.IntN(m.n))
		}
	case 16:
		if power := m.powers[len(m.powers)-1]; power < 32 && m.rng.IntN(4) == 0 {
			m.rings, m.powers = append(m.rings, ids), append(m.powers, power+1)
			m.logf("ring %d: power %d", len(m.rings), power+1)
		}
	case 19:
		if at := ids[m.rng.IntN(m.n)]; m.lost == 0 && m.bootstrapping() {
			m.logf("%d is wiped during the bootstrap", at)
			m.devices[at], m.lost = &device{incarnations: m.devices[at].incarnations}, 1
		}
	case 20:
		if m.n == 5 && m.healthy() && m.repaired(ids) && m.rng.IntN(8) == 0 {
			m.replaceTwo(ids)
		}
	default:
		m.resumeTask()
	}
}

func (m *model) resumeTask() {
	if n := len(m.tasks); n > 0 {
		at := max(m.rng.IntN(n), m.rng.IntN(n)) // biased, so that some tasks stall for long
		if _, more := m.tasks[at](); !more {
			m.tasks = slices.Delete(m.tasks, at, at+1)
		}
	}
}

func (m *model) finishTasks() {
	for len(m.tasks) > 0 {
		m.resumeTask()
	}
}

func (m *model) startClient() {
	m.clients++
	name := fmt.Sprint("c", m.clients)
	m.start(func(yield func(struct{}) bool) { m.client(yield, name) })
}

func (m *model) deliverLate() {
	if len(m.late) > 0 {
		at := m.rng.IntN(len(m.late))
		do := m.late[at]
		m.late = slices.Delete(m.late, at, at+1)
		do()
	}
}

func (m *model) start(task iter.Seq[struct{}]) {
	if len(m.tasks) >= maxTasks {
		return
	}
	next, _ := iter.Pull(task)
	m.tasks = append(m.tasks, next)
}
