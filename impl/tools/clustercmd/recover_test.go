package clustercmd

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/tools"
)

func TestRecoverRefusesWhatNeedsNone(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b, epoch := all[0], all[0].document().Epoch
		b.refused("recover --yes", "have a quorum")
		b.refused("recover --yes s2", "s2 is running")
		all[1].stop()
		all[2].stop()
		time.Sleep(10 * time.Second)
		b.refused("recover --yes s2 s9", `no machine "s9"`)
		b.refused("recover --yes s2:a", "is a disk")
		b.refused("recover s2 s3", "not confirmed")
		require.Contains(t, b.run("recover --dry-run s2 s3"), "These do not respond: s2, s3.")
		require.Contains(t, b.run("recover --dry-run s2"), "You have not named s3")
		require.Equal(t, epoch, b.document().Epoch)
		s.add().refused("recover --yes", "a machine that has survived")
	})
}

func TestDryRunOfRecoverKeepsTheRescuedFiles(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b := all[0]
		all[2].stop()
		time.Sleep(10 * time.Second)
		b.run("export " + wholeDir + "/" + rescueDir)
		before := b.backUp(wholeDir)
		b.run("recover --dry-run s3")
		require.Equal(t, before, b.backUp(wholeDir))
		b.recoverFor(time.Minute, "s3")
		require.NotContains(t, b.backUp(wholeDir), wholeDir+"/"+rescueDir+"/object.builder")
		require.Contains(t, before, wholeDir+"/"+rescueDir+"/object.builder")
	})
}

// recoverFor runs the command for a time, and returns its output.
func (b *box) recoverFor(d time.Duration, line string) string {
	var out strings.Builder
	ctx, cancel := context.WithTimeout(b.t.Context(), d)
	defer cancel()
	Command(b)(ctx, b.host(), strings.Fields("recover --yes "+line), tools.Std{Dir: "/", In: strings.NewReader(""), Out: &out, Err: &out})
	return out.String()
}

func TestRecoverContinuesWhereItWasInterrupted(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.found(3)
		b, epoch := all[0], all[0].document().Epoch
		all[1].stop()
		all[2].stop()
		time.Sleep(10 * time.Second)
		ring := wholeDir + "/object.ring.gz"
		require.NoError(t, b.fs.Rename(ring, "/hidden"))
		stop := *b.stopAgent.Load()
		b.stopAgent.Store(new(func() { stop(); _ = b.fs.Remove(ring) })) // the adoption fails
		require.Contains(t, b.recoverFor(time.Minute, "s2 s3"), "object.ring.gz")
		require.False(t, etc.IsMember(b.fs))
		require.NoError(t, b.fs.Rename("/hidden", ring))

		require.Contains(t, b.recoverFor(time.Minute, "s2 s3"), "Waiting for this machine's agent")
		require.Greater(t, b.document().Epoch, epoch)
		_, err := b.fs.Stat(wholeDir + "/" + rescueDir)
		require.Error(t, err, "it has the cluster's secrets")
		b.start()
		time.Sleep(10 * time.Second)
		require.Contains(t, b.recoverFor(time.Minute, "s2"), "Waiting for s3 to join again")
		require.Contains(t, b.recoverFor(time.Minute, "s2 s3"), "Waiting for machines with new names")

		s.add().join(b)
		s.add().join(b)
		require.Contains(t, b.run("set-weight --dry-run --accept-risk s1 1"), "while these machines do not respond: s2, s3.")
		out := b.recoverFor(time.Minute, "s2 s3")
		require.Contains(t, out, "without a majority of their replicas")
		require.Contains(t, out, "Waiting for the lost machines to leave the rings")
		require.Equal(t, cluster.Failed, b.document().Nodes[1].State)
	})
}

func TestRecoverKeepsSelfRepair(t *testing.T) {
	for command, want := range map[string]time.Duration{"on": cluster.DefaultRepairAfter, "on --after 30m": 30 * time.Minute, "off": cluster.NoRepair} {
		inSite(t, func(t *testing.T, s *site) {
			all := s.found(3)
			b, epoch := all[0], all[0].document().Epoch
			b.run("self-repair " + command)
			all[1].stop()
			all[2].stop()
			time.Sleep(10 * time.Second)
			b.recoverFor(time.Minute, "")
			require.Greater(t, b.document().Epoch, epoch)
			require.Equal(t, want, b.document().GracePeriod())
		})
	}
}
