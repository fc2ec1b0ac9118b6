package clustercmd

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools"
	simnet "apus/sim/net"
)

// These tests restore machines from copies that raft alone cannot tell from the present state.

// outgrow backs up the first machine, lets the cluster grow, and commits a change. It returns with that machine restored and stopped.
func (s *site) outgrow(from, to int) []*box {
	all := s.found(from)
	old := all[0].backUp(wholeDir)
	for len(all) < to {
		all = append(all, s.add())
		all[len(all)-1].join(all[0])
	}
	time.Sleep(30 * time.Second)
	all[0].run("pause")
	time.Sleep(5 * time.Second)
	all[0].stop()
	all[0].restore(wholeDir, old)
	return all
}

// recoverAlone runs the commands that begin a new group of agents.
func (b *box) recoverAlone() {
	b.run("export /rescue")
	b.run("reset --force --keep-files")
	b.run("adopt --replace-config /rescue" + b.place())
	b.start()
}

func TestFormerSoleVoterRejoins(t *testing.T) {
	for _, down := range []time.Duration{0, time.Minute} {
		inSite(t, func(t *testing.T, s *site) {
			all := s.outgrow(2, 3)
			time.Sleep(down)
			all[0].start()
			time.Sleep(20 * time.Second)
			s.requireAgreement(all)
			require.True(t, all[0].document().Paused)
		})
	}
}

func TestForkedSoleVoterStopsNoMajority(t *testing.T) {
	for _, changes := range []int{0, 1, 30} { // its log stays shorter than the others', or overtakes them
		inSite(t, func(t *testing.T, s *site) {
			all := s.outgrow(2, 3)
			all[1].stop()
			all[2].stop()
			all[0].start()
			for range changes {
				all[0].run("token")
			}
			for range 3 { // and so does its term
				all[0].stop()
				all[0].start()
			}
			all[1].start()
			time.Sleep(20 * time.Second)
			require.False(t, all[1].status().Abstains)
			all[2].start()
			time.Sleep(30 * time.Second)
			s.requireAgreement(all)
			require.True(t, all[0].document().Paused)
		})
	}
}

func TestRestoredVoterOfTwoLosesNothing(t *testing.T) {
	for _, isCutOff := range []bool{false, true} {
		inSite(t, func(t *testing.T, s *site) {
			all := s.outgrow(2, 2)
			if isCutOff {
				s.net.SetRule("cut", simnet.Rule{Kind: simnet.Partition, From: all[0].ip, To: all[1].ip, Both: true})
			}
			all[0].start()
			time.Sleep(20 * time.Second)
			require.Equal(t, isCutOff, all[0].status().Leader != 0)
			s.net.ClearRule("cut")
			time.Sleep(time.Minute)
			require.Contains(t, all[0].status().Problem, "the only voter")
			_, ok := all[0].try("token")
			require.False(t, ok)
			require.True(t, all[1].document().Paused)
		})
	}
}

func TestSnapshotOfTheFirstMachineIsNamed(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.outgrow(1, 3)
		all[0].start()
		for _, changes := range []int{0, 30} { // its version overtakes the cluster's
			for range changes {
				all[0].run("token")
			}
			time.Sleep(10 * time.Second)
			out := all[1].run("status")
			require.Regexp(t, `s1 lacks changes.*restored.*reset --force`, out)
			require.NotContains(t, out, "locked out")
			_, ok := all[1].try("reset")
			require.False(t, ok)
		}
		all[0].run("reset --force")
		all[0].join(all[1])
		s.requireAgreement(all)
	})
}

func TestSoleVoterWithLostStateSaysWhatToDo(t *testing.T) {
	for _, isDamaged := range []bool{false, true} {
		inSite(t, func(t *testing.T, s *site) {
			b := s.add()
			b.run("init --part-power 3 --replicas 1 /srv/node/a" + b.place())
			b.start()
			time.Sleep(10 * time.Second)
			old := b.backUp(stateDir)
			b.run("pause")
			time.Sleep(time.Second)
			b.stop()
			if isDamaged {
				require.NoError(t, host.ReplacePrivate(b.fs, stateDir+"/raft", []byte("damaged")))
			} else {
				b.restore(stateDir, old)
			}
			b.start()
			require.Regexp(t, `the only voter.*export.*reset --force --keep-files.*adopt`, b.status().Problem)

			b.stop()
			time.Sleep(cluster.CertificateLifetime)
			b.start()
			pair, err := tlsconfig.LoadPair(b.fs, wholeDir+"/tls/node.pem", wholeDir+"/tls/node.pem")
			require.NoError(t, err)
			require.False(t, cluster.NeedsRenewal(pair.Leaf, time.Now(), cluster.CertificateLifetime))

			b.recoverAlone()
			b.run("token")
		})
	}
}

func TestSnapshotFromBeforeTheUpgrade(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, files := s.ofRelease04()
		all[0].start()
		all[1].start()
		time.Sleep(time.Minute)
		require.Contains(t, all[0].run("status"), "Upgrading: stage 1 of 3 waits for s3.")
		all[2].start()
		s.requireAgreement(all)
		require.NotContains(t, all[0].run("status"), "Upgrading")

		b := all[1]
		b.stop()
		b.restore(wholeDir, files[b.name])
		b.start()
		time.Sleep(time.Minute)
		require.Contains(t, b.status().Problem, "from before the upgrade")
		out, ok := b.try("reset")
		require.False(t, ok, out)
		n := b.document().Nodes[1]
		disk := n.Root + "/" + n.Disks[0].Name
		require.NoError(t, b.fs.MkdirAll(disk, 0o755))
		b.run("reset --force")
		b.run("join --yes --accept-risk " + all[0].token() + " " + disk + b.place())
		b.start()
		s.requireAgreement(all)
	})
}

// slowClock is an hour behind.
type slowClock struct{ real.Clock }

func (slowClock) Now() time.Time { return time.Now().Add(-time.Hour) }

func TestRecoveryWithASlowClock(t *testing.T) {
	for hasEpoch, want := range map[bool]string{true: "recovered without it", false: "another epoch"} {
		inSite(t, func(t *testing.T, s *site) {
			all := s.found(3)
			b := all[0]
			all[1].stop()
			all[2].stop()
			b.run("export /rescue")
			b.run("reset --force --keep-files")
			if !hasEpoch { // as in an export of release 0.4
				require.NoError(t, b.fs.Remove("/rescue/"+epochFile))
			}
			h := b.host()
			h.Clock = slowClock{}
			var out strings.Builder
			code := Command(b)(t.Context(), h, strings.Fields("adopt --replace-config /rescue"+b.place()), tools.Std{Dir: "/", Out: &out, Err: &out})
			require.Equal(t, tools.ExitOK, code, out.String())
			for _, b := range all {
				b.start()
			}
			time.Sleep(time.Minute)
			require.Contains(t, all[1].run("status"), want)
		})
	}
}

func TestRunningAgentRepairsItsBuilders(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, _ := s.leader(s.found(3))
		want := leader.document().Builders
		require.Len(t, want, 3)
		for name := range leader.backUp(stateDir + "/builders") {
			require.NoError(t, host.ReplacePrivate(leader.fs, name, []byte("damaged")))
		}
		time.Sleep(time.Minute)
		require.Equal(t, want, leader.document().Builders)
	})
}

// separated is a machine whose agent has a user of its own.
type separated struct {
	*box
	// hadState records for each call of Protect whether the agent's state was there.
	hadState []bool
}

func (m *separated) AgentFS(fsys host.FS) host.FS { return fsys }

func (m *separated) Protect(dir string) error {
	m.hadState = append(m.hadState, agent.Dir(dir).IsMember(m.fs))
	return nil
}

func TestDirectoryIsProtectedBeforeItGetsSecrets(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[0]
		b.run("export /rescue")
		b.run("reset --force --keep-files")
		m := &separated{box: b}
		var out strings.Builder
		Command(m)(t.Context(), b.host(), strings.Fields("adopt /rescue"+b.place()), tools.Std{Dir: "/", Out: &out, Err: &out})
		require.Equal(t, []bool{false, true}, m.hadState, out.String())
	})
}
