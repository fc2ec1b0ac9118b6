package clustercmd

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/tools"
	simnet "apus/sim/net"
)

// These tests put the control plane through accidents.

const (
	wholeDir = string(etc)
	stateDir = wholeDir + "/" + agent.StateDir
)

func TestRestoredMachineRejoins(t *testing.T) {
	for name, c := range map[string]struct {
		dir      string
		isLeader bool
	}{"a follower's snapshot": {wholeDir, false}, "the leader's snapshot": {wholeDir, true}, "only the agent's state": {stateDir, false}} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				all := s.found(3)
				b, others := s.leader(all)
				if !c.isLeader {
					b = others[0]
				}
				id, old := b.status().ID, b.backUp(c.dir)
				b.run("pause")
				time.Sleep(time.Second)
				key := b.read(wholeDir + "/tls/node.pem")
				b.stop()
				b.restore(c.dir, old)
				b.start()
				s.requireAgreement(all)
				require.NotEqual(t, id, b.status().ID)
				require.True(t, b.document().Paused)
				require.Equal(t, key, b.read(wholeDir+"/tls/node.pem"), "the servers go on with their key")

				id = b.status().ID
				b.stop()
				b.restore(c.dir, old) // its ID has been replaced since
				b.start()
				s.requireAgreement(all)
				require.NotEqual(t, id, b.status().ID)
				b.run("resume")
			})
		})
	}
}

// The snapshot still names a machine that has been shut out since. That one responds, but has no leader.
func TestRestoredMachineRejoinsPastAFormerMember(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(4)
		restored, former := all[1], all[2]
		old := restored.backUp(wholeDir)
		former.stop()
		time.Sleep(10 * time.Second)
		all[0].run("lock-out --yes s3")
		former.start()
		time.Sleep(20 * time.Second)
		restored.stop()
		restored.restore(wholeDir, old)
		restored.start()
		s.requireAgreement(slices.Delete(all, 2, 3))
	})
}

func TestDamagedStateRejoins(t *testing.T) {
	for _, damaged := range []string{"/raft", "/builders/"} {
		inSite(t, func(t *testing.T, s *site) {
			all := s.found(3)
			b := all[2]
			b.stop()
			for name := range b.backUp(stateDir) {
				if strings.Contains(name, damaged) {
					require.NoError(t, host.ReplacePrivate(b.fs, name, []byte("damaged")))
				}
			}
			b.start()
			s.requireAgreement(all)
		})
	}
}

func TestOlderStateInstallsNothing(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[0]
		old := b.backUp(stateDir)
		all = append(all, s.add())
		all[3].join(b)
		s.requireAgreement(all)
		for _, b := range all {
			b.stop()
		}
		members := b.read(wholeDir + "/tls/members")
		b.restore(stateDir, old)
		b.start()
		time.Sleep(time.Minute)
		require.Equal(t, string(members), string(b.read(wholeDir+"/tls/members")))
		require.Contains(t, b.run("status"), "gone backwards")
		for _, b := range all[1:] {
			b.start()
		}
		s.requireAgreement(all)
	})
}

func TestRestoredMajorityOverwritesNothing(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		old := []backup{all[0].backUp(wholeDir), all[1].backUp(wholeDir)}
		all[0].run("pause")
		s.requireAgreement(all)
		for _, b := range all {
			b.stop()
		}
		for i, files := range old {
			all[i].restore(wholeDir, files)
			all[i].start()
		}
		for range 3 {
			all[0].run("token")
		}
		all[2].start()
		time.Sleep(time.Minute)
		require.True(t, all[2].document().Paused)
		require.Contains(t, all[0].run("status"), "s3: a majority of the agents has lost changes")
	})
}

func TestAbsentMachineFindsNewLeader(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		absent := all[2]
		absent.stop()
		version := absent.document().Version
		for range 2 {
			time.Sleep(5 * time.Second)
			all = append(all, s.add())
			all[len(all)-1].join(all[0])
		}
		time.Sleep(10 * time.Second)
		for _, b := range []*box{all[1], all[3], all[4]} {
			b.stop()
		}
		time.Sleep(10 * time.Second)
		absent.start()
		time.Sleep(time.Minute)
		require.Equal(t, version, absent.document().Version, "documents come only from a leader")

		absent.stop()
		all[3].start()
		all[4].start()
		for time.Sleep(10 * time.Second); all[0].status().Leader == all[0].status().ID; time.Sleep(10 * time.Second) {
			all[0].stop()
			all[0].start()
		}
		absent.start()
		time.Sleep(time.Minute)
		require.Equal(t, all[3].document().Version, absent.document().Version)
	})
}

func TestMachineFromBeforeARecovery(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		survivor, lost := all[0], all[1:]
		before := survivor.document()
		for _, b := range lost {
			b.stop()
		}
		survivor.recoverAlone()
		after := survivor.document()
		require.Equal(t, before.Cluster, after.Cluster)
		require.Greater(t, after.Epoch, before.Epoch)

		lost[0].start()
		time.Sleep(time.Minute)
		require.Contains(t, lost[0].status().Problem, "recovered without it")
		out, ok := lost[0].try("pause")
		require.False(t, ok)
		require.Contains(t, out, `"apus cluster reset"`)
		lost[1].start() // the two are a majority of their own
		time.Sleep(time.Minute)
		require.Contains(t, lost[1].run("status"), "recovered without it")
		require.Equal(t, after.History, survivor.document().History)

		for _, b := range lost {
			b.run("reset")
			b.join(survivor, "--replace-config")
		}
		s.requireAgreement(all)
	})
}

func TestValidKeyOfAnotherEpochIsRefused(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		b := s.found(3)[2]
		b.stop()
		doc := b.document()
		doc.Epoch--
		require.NoError(t, host.ReplacePrivate(b.fs, stateDir+"/document.json", doc.Encode()))
		c := b.client()
		defer c.Close()
		statuses, failures := c.Statuses(t.Context(), doc)
		require.Empty(t, statuses)
		require.ErrorContains(t, failures["s1"], "from before a recovery")
	})
}

func TestLockedOutAndForeignMachines(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[2]
		b.stop()
		time.Sleep(10 * time.Second)
		all[0].run("lock-out --yes s3")
		want := all[0].run("history")
		b.start()
		out, ok := b.try("pause")
		require.False(t, ok)
		require.Contains(t, out, "removed or locked out")
		require.Equal(t, want, all[0].run("history"))

		all[1].stop()
		all[0].run("reset --force")
		all[0].run("init /srv/node/a" + all[0].place())
		all[0].start()
		require.Contains(t, b.run("status"), "the agent at 127.13.0.1 belongs to another cluster")
		require.EqualValues(t, 1, all[0].document().Version)
	})
}

func TestHistoryIsFinal(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		c, attempts := all[1].client(), 0
		defer c.Close()
		_, err := c.Update(t.Context(), "late", func(*cluster.Document) error {
			if attempts++; attempts > 1 {
				return io.EOF
			}
			require.NotRegexp(t, "late|warning", all[2].run("history")) // the request is on its way meanwhile
			return nil
		})
		require.ErrorIs(t, err, io.EOF)
		require.NotContains(t, all[2].run("history"), "late")
		s.add().join(all[0]) // an application also has a fence
	})
}

func TestReadsWithoutQuorumSaySo(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, others := s.leader(s.found(3))
		c := leader.client()
		defer c.Close()
		_, err := c.Update(t.Context(), "doubtful", func(*cluster.Document) error {
			others[0].stop()
			others[1].stop()
			return nil
		})
		require.ErrorIs(t, err, agent.ErrInDoubt)
		require.Equal(t, 1, bytes.Count(leader.read(stateDir+"/raft"), []byte("doubtful")), "it has been proposed once")
		for _, command := range []string{"history", "config", "status", "export /backup"} {
			out := leader.run(command)
			require.Contains(t, out, "may be out of date", command)
			require.NotContains(t, out, "doubtful")
		}
		others[0].start()
		require.Regexp(t, `^VERSION(.*\n)*.*doubtful`, leader.run("history"))
	})
}

func TestIsolatedLeaderReadsAreStale(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, others := s.leader(s.found(3))
		for _, b := range others {
			s.net.SetRule(b.name, simnet.Rule{Kind: simnet.Partition, From: leader.ip, To: b.ip, Both: true})
		}
		require.Contains(t, leader.run("config"), "may be out of date")
	})
}

// slowBuilders takes longer to store a builder file than any request may last.
type slowBuilders struct{ host.FS }

func (s slowBuilders) Rename(from, to string) error {
	if strings.Contains(to, "/builders/") {
		time.Sleep(8 * time.Second)
	}
	return s.FS.Rename(from, to)
}

func TestBuildersStayOutOfTheLog(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := []*box{s.add(), s.add(), s.add()}
		all[0].run("init --part-power 3 /srv/node/a" + all[0].place())
		all[0].start()
		for _, b := range all[1:] {
			b.fs = slowBuilders{b.fs}
			b.join(all[0])
		}
		time.Sleep(time.Minute)
		s.requireAgreement(all)
		builders := all[0].document().Builders
		require.Len(t, builders, 3)
		for _, b := range all {
			require.Equal(t, builders, b.document().Builders)
			for _, name := range []string{"/raft", "/document.json"} {
				require.NotContains(t, string(b.read(stateDir+name)), base64.StdEncoding.EncodeToString(builders["object"].File))
			}
		}

		all[0].stop()
		require.NoError(t, host.ReplacePrivate(all[0].fs, stateDir+"/builders/unused", nil))
		all[0].start()
		time.Sleep(10 * time.Minute)
		require.NotContains(t, all[0].backUp(stateDir), stateDir+"/builders/unused")
		require.Equal(t, builders, all[0].document().Builders)
	})
}

// askWithServersKey requests the document from an agent with the certificate of a machine's servers.
func (b *box) askWithServersKey(to *box) error {
	cert := wholeDir + "/tls/node.pem"
	own, err := nodetls.Load(b.host(), config.NodeTLS{CA: wholeDir + "/tls/ca.pem", Cert: cert, Key: cert})
	require.NoError(b.t, err)
	c := backend.New(own.Net(), backend.Config{ConnTimeout: time.Second, NodeTimeout: time.Second, Log: b.host().Log})
	defer c.Close()
	resp, err := c.Do(b.t.Context(), &backend.Request{Method: "GET", Addr: to.ip + ":6203", Path: "/document", Header: http.Header{"X-Apus-Lineage": {b.document().Stamp()}}})
	if err == nil {
		_, err = resp.ReadAll(1 << 20)
	}
	return err
}

func TestServersHaveNoControl(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[1]
		for _, to := range all {
			require.True(t, nodetls.IsRefusal(b.askWithServersKey(to)), to.name)
		}
		proxy := *b.host()
		proxy.FS = groupFS{b.fs}
		for name := range b.backUp(stateDir) {
			_, err := host.ReadFile(proxy.FS, name, 1<<20)
			require.Equal(t, agent.ServersAccess()[strings.TrimPrefix(name, wholeDir+"/")] == agent.Private, err != nil, name)
		}

		status, err := ReadStatus(t.Context(), proxy, wholeDir)
		require.NoError(t, err)
		require.Len(t, status.Machines, 3)
		r := &Remote{Command: "undrain", Target: "s1:a", By: "ann\n"}
		_, err = r.Plan(t.Context(), proxy, wholeDir)
		require.NoError(t, err)
		_, err = r.Apply(t.Context(), proxy, wholeDir)
		require.NoError(t, err)
		require.Contains(t, b.run("history"), `undrain s1:a (ann\n)`)
		_, err = (&Remote{Command: "lock-out", Target: "s1:a"}).Apply(t.Context(), proxy, wholeDir)
		require.ErrorContains(t, err, "cannot lock-out")

		require.NoError(t, host.ReplaceFile(b.fs, stateDir+"/console", []byte("wrong")))
		_, err = r.Plan(t.Context(), proxy, wholeDir)
		require.ErrorContains(t, err, "does not come from the console")
	})
}

// Other users of a machine can read the arguments of a command.
func TestTokenFromTheInput(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		first, b := s.found(3)[0], s.add()
		var out strings.Builder
		std := tools.Std{Dir: "/", In: iotest.OneByteReader(strings.NewReader(first.token() + "\ny\n")), Out: &out, Err: &out}
		require.Equal(t, tools.ExitOK, Command(b)(t.Context(), b.host(), strings.Fields("join -"+b.place()), std), out.String())
		require.Len(t, first.document().Nodes, 4)
	})
}

// ofRelease04 returns three stopped machines and their files in format version 13, as release 0.4 (f1b1cd7e) wrote them
// after "init", "join" and "pause". The agent of s3 was stopped before the last command.
func (s *site) ofRelease04() ([]*box, map[string]backup) {
	packed, err := os.ReadFile("testdata/f1b1cd7e.tar.gz")
	require.NoError(s.t, err)
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(s.t, err)
	files, archive := map[string]backup{"s1": {}, "s2": {}, "s3": {}}, tar.NewReader(unpacked)
	for entry, err := archive.Next(); err != io.EOF; entry, err = archive.Next() {
		require.NoError(s.t, err)
		if machine, name, _ := strings.Cut(entry.Name, "/etc"); entry.Typeflag == tar.TypeReg {
			files[machine][wholeDir+name], err = io.ReadAll(archive)
			require.NoError(s.t, err)
		}
	}
	time.Sleep(time.Until(time.Date(2027, 2, 1, 0, 0, 0, 0, time.UTC)))
	all := []*box{s.add(), s.add(), s.add()}
	for _, b := range all {
		b.restore(wholeDir, files[b.name])
	}
	return all, files
}

func gunzip(t *testing.T, packed []byte) []byte {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	text, err := io.ReadAll(r)
	require.NoError(t, err)
	return text
}

func TestStateOfRelease04(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, files := s.ofRelease04()
		old := all[0].document()
		all[0].start()
		all[1].start()
		time.Sleep(time.Minute)
		all[1].run("token")
		require.Equal(t, 1, all[0].document().Format, "the upgrade needs the key of the agent of s3")
		require.NoError(t, all[0].askWithServersKey(all[1]))

		waiting := all[2].client() // as "status --wait" has
		defer waiting.Close()
		all[2].start()
		s.requireAgreement(all)
		_, err := waiting.Read(t.Context(), agent.Current)
		require.NoError(t, err)
		for _, b := range all {
			doc := b.document()
			require.False(t, doc.Upgrading())
			require.True(t, doc.Paused)
			require.Empty(t, doc.Invitations)
			require.Equal(t, old.Lineage, doc.Lineage)
			require.Equal(t, old.Builders["object"].File, doc.Builders["object"].File)
			require.True(t, nodetls.IsRefusal(b.askWithServersKey(all[0])))
			for _, name := range []string{"/tls/members", "/tls/node.pem", "/cluster/node.json"} {
				require.Equal(t, files[b.name][wholeDir+name], b.read(wholeDir+name), name)
			}
			// The compressed bytes depend on the version of Go, but swift-recon compares them between machines.
			const ringFile = wholeDir + "/object.ring.gz"
			require.Equal(t, gunzip(t, files[b.name][ringFile]), gunzip(t, b.read(ringFile)))
			require.Equal(t, all[0].read(ringFile), b.read(ringFile))
			require.NotContains(t, b.run("history"), "warning")
		}
	})
}

// An agent looks for new members only while it has no leader, so a learner must notice that too.
func TestLearnerForgetsASilentLeader(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(6)
		time.Sleep(30 * time.Second)
		learner := all[slices.IndexFunc(all, func(b *box) bool { status := b.status(); return !slices.Contains(status.Voters, status.ID) })]
		require.NotZero(t, learner.status().Leader)
		for _, b := range all {
			if b != learner {
				b.stop()
			}
		}
		time.Sleep(10 * time.Second)
		require.Zero(t, learner.status().Leader)
	})
}
