package managed

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/tools"
	simnet "apus/sim/net"
)

// This file has the accidents that follow the convergence. Together with other faults they could lose committed changes.

// restoreSnapshot sets the system disk of a machine back by one change. The cluster must converge again without an operator.
func (r *run) restoreSnapshot(rng *rand.Rand) {
	m := pick(rng, r.members()...)
	if r.failed() || !r.canSpare(m) {
		return
	}
	snapshot := readTree(m.files(), string(dir), map[string][]byte{})
	r.command(m, "token", "token")
	r.sleep(time.Second)
	m.halt()
	r.noteFault("snapshot-restored", m.name)
	r.installSystem(m)
	r.execute(m, "restore", func(_ context.Context, h *host.Host) {
		for _, name := range slices.Sorted(maps.Keys(snapshot)) {
			if err := errors.Join(h.FS.MkdirAll(path.Dir(name), 0o750), host.ReplaceSecret(h.FS, name, snapshot[name])); err != nil {
				panic(err)
			}
		}
	})
	m.off = false
	r.converge(rng, false)
}

// halt kills the processes of a machine, and starts none until off is cleared.
func (m *machine) halt() {
	for _, p := range m.processes {
		p.kill(simnet.Killed)
	}
	m.off = true
}

func readTree(fsys host.FS, at string, files map[string][]byte) map[string][]byte {
	entries, _ := fsys.ReadDir(at) // no fault is active
	for _, e := range entries {
		if name := path.Join(at, e.Name()); e.IsDir() {
			readTree(fsys, name, files)
		} else {
			files[name], _ = host.ReadFile(fsys, name, 1<<30)
		}
	}
	return files
}

// returnAfterRecovery recovers the cluster on one machine as the manual says, and then starts the others with their old state.
func (r *run) returnAfterRecovery(rng *rand.Rand) {
	lost := r.members()
	if r.failed() || len(lost) < 2 {
		return
	}
	rng.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	survivor, lost := lost[0], lost[1:]
	r.noteFault("recovery", survivor.name)
	r.tool(survivor, "export /rescue")
	for _, m := range append(lost, survivor) {
		m.halt()
	}
	r.recovered = true
	r.sleep(2 * time.Second)
	for _, line := range []string{"reset --force --keep-files", "adopt --replace-config /rescue --address " + survivor.ip} {
		if code, output := r.tool(survivor, line); code != tools.ExitOK {
			r.fail("recovery", "%s: %s", line, output)
			return
		}
	}
	for _, m := range append(lost, survivor) {
		m.off = false
	}
	r.sleep(20 * time.Second)
	for _, m := range lost {
		if _, output := r.tool(m, "status --verbose"); !strings.Contains(output, "recovered without it") {
			r.fail("recovery", "%s is not refused as a machine from before the recovery: %s", m.name, output)
		}
	}
}
