package clustercmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
)

// renumber restarts a machine with another address, on which its agent cannot start.
func (b *box) renumber() {
	b.stop()
	b.ip = strings.Replace(b.ip, "127.13.", "127.83.", 1)
}

// setAddress runs the command, and starts the agent when that asks for it.
func (b *box) setAddress() {
	b.t.Helper()
	output := make(chan string)
	go func() {
		out, _ := b.try("set-address --yes " + b.ip)
		output <- out
	}()
	time.Sleep(20 * time.Second)
	b.start()
	require.Contains(b.t, <-output, b.name+" is at "+b.ip+" now")
}

// placement returns the IDs, the machines and the partitions of all devices.
func (b *box) placement() (all []string) {
	doc := b.document()
	for _, spec := range doc.Rings {
		r, err := doc.Builders[spec.Name].Ring()
		require.NoError(b.t, err)
		for part := range uint32(r.Partitions()) {
			for _, d := range r.Primaries(part) {
				n, _, err := doc.Split(d.IP)
				require.NoError(b.t, err)
				require.Equal(b.t, d.IP, d.ReplicationIP)
				all = append(all, fmt.Sprint(spec.Name, part, n.Name, d.ID))
			}
		}
	}
	return all
}

// requireAt checks that every machine has the same document, with a machine's present address, and that no data has to move.
func (s *site) requireAt(b *box, placement []string) {
	s.t.Helper()
	time.Sleep(20 * time.Second)
	for _, m := range s.all {
		require.Equal(s.t, b.document().History, m.document().History, m.name)
		require.Equal(s.t, placement, m.placement())
		require.Contains(s.t, string(m.read(wholeDir+"/tls/members")), b.name+" "+b.ip+"\n")
	}
	require.Contains(s.t, string(b.read(wholeDir+"/object-server.conf")), "bind_ip = "+b.ip+"\n")
	idle, err := reconcile.Idle(b.document())
	require.NoError(s.t, err)
	require.True(s.t, idle)
	b.run("token")
}

func TestEveryMachineGetsANewAddress(t *testing.T) {
	for machines := 1; machines <= 3; machines++ { // one of two is the only voter
		inSite(t, func(t *testing.T, s *site) {
			first := s.add()
			first.run(fmt.Sprint("init --part-power 3 --replicas ", machines, " /srv/node/a", first.place()))
			first.start()
			for range machines - 1 {
				s.add().join(first)
			}
			time.Sleep(20 * time.Second)
			before := first.placement()
			for _, b := range s.all {
				id := b.status().ID
				old, err := b.document().Builders["object"].Ring()
				require.NoError(t, err)
				b.renumber()
				b.setAddress()
				s.requireAt(b, before)
				require.Equal(t, id, b.status().ID)
				now, err := b.document().Builders["object"].Ring()
				require.NoError(t, err)
				require.Greater(t, now.Info().Version, old.Info().Version)
			}
		})
	}
}

func TestErrorsAtANewAddressNameTheCommand(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const remedy = `"apus cluster set-address"`
		all := s.found(3)
		b, old, token := all[2], all[2].ip, all[0].token()
		b.refused("set-address --yes "+old, "at "+old+" already")
		b.renumber()
		time.Sleep(10 * time.Second)
		require.ErrorContains(t, agent.Run(t.Context(), b.host(), agent.Config{Dir: etc}), remedy)
		require.Contains(t, b.run("status"), "this machine cannot use its address "+old)
		require.Contains(t, all[0].run("status"), remedy)
		b.refused("join "+token+" /srv/node/a"+b.place(), remedy)

		files, version := b.backUp(wholeDir), all[0].document().Version
		b.refused("set-address", "as the argument")
		b.refused("set-address --yes 127.83.9.9", "not an address of this machine")
		b.refused("set-address --yes s3.example.com", "not an IP address")
		b.refused("set-address --yes "+all[0].ip, "is that of s1")
		b.refused("set-address "+b.ip, "not confirmed")
		require.Contains(t, b.run("set-address --dry-run "+b.ip), "s3 moves from "+old+" to "+b.ip)
		all[1].stop()
		time.Sleep(10 * time.Second)
		b.refused("set-address --yes "+b.ip, "too few of the other agents")
		b.refused("recover --yes", remedy)
		require.Equal(t, files, b.backUp(wholeDir))
		require.Equal(t, version, all[0].document().Version)
	})
}

func TestSetAddressCanBeRepeated(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b, before := all[2], all[2].placement()
		b.renumber()
		files := b.backUp(wholeDir)
		b.run("set-address --yes " + b.ip)
		b.restore(wholeDir, files) // as if it had ended after the commit
		require.Contains(t, b.run("status"), "the cluster has this machine at "+b.ip)
		b.setAddress()
		s.requireAt(b, before)
		s.requireAgreement(all)
	})
}

func TestMachineThatIsOutReturnsAtANewAddress(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, others := s.foundWithSpare()
		b, before := others[0], leader.placement()
		b.renumber()
		time.Sleep(2 * time.Minute)
		require.True(t, leader.takesForOut(b))
		b.setAddress()
		time.Sleep(20 * time.Second)
		require.Equal(t, before, leader.placement())
		require.Equal(t, leader.document().Version, b.status().Version, "self-repair takes it back once its servers run")
	})
}

func TestReinstalledMachineJoinsAtANewAddress(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		before, b := all[0].placement(), s.add()
		b.name = "s3"
		join := "join " + all[0].token() + " /srv/node/a" + b.place()
		b.refused(join, "name the disks with its data")
		require.NoError(t, b.fs.MkdirAll("/srv/node/a/objects/1", 0o755))
		b.refused(join, "s3 is running at "+all[2].ip)
		all[2].stop()
		time.Sleep(10 * time.Second)
		b.refused(join+"--name other", "its old --name")
		b.refused(join, "s3 moves from "+all[2].ip)
		b.join(all[0])
		s.all = slices.Delete(s.all, 2, 3)
		s.requireAt(b, before)
		s.requireAgreement(s.all)
	})
}
