package diskfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/sim/disk"
)

var soleVoter = caspaxos.Config{Epoch: 1, Members: []caspaxos.Member{{Incarnation: "a"}}}

func batchOf(op caspaxos.Op, power int, partitions ...uint32) *caspaxos.Request {
	b := &caspaxos.Batch{Op: op, Partitions: partitions}
	for range partitions {
		if op == caspaxos.OpOffer || op == caspaxos.OpJoin {
			b.Configs = append(b.Configs, soleVoter)
		}
	}
	return &caspaxos.Request{Op: caspaxos.OpQuery, Power: power, By: "a", Batch: b}
}

// Whichever disk operation fails, what a batch has acknowledged survives a power cut.
func TestBatchIsDurable(t *testing.T) {
	for n, over := int64(1), false; !over; n++ {
		w := simWorld(t, disk.Config{}, uint64(n))
		d, at, acknowledged := w.device(t), w.disk().Ops()+n, map[int]int64{}
		w.disk().FailAt(at, host.ErrIO)
		for _, op := range []caspaxos.Op{caspaxos.OpInit, caspaxos.OpOffer, caspaxos.OpJoin} {
			resp, err := d.VoteBatch(pol, batchOf(op, 2, 0, 1, 2))
			for i, a := range resp.Batch {
				if err == nil && a != nil && a.Done {
					acknowledged[i] = a.Generation
				}
			}
		}
		over = w.disk().Ops() < at
		w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
		for i, generation := range acknowledged {
			a, err := w.device(t).VotePartition(pol, uint32(i), &caspaxos.Request{Op: caspaxos.OpQuery, Power: 2})
			if err != nil && !over { // the failure is due only now
				continue
			}
			require.GreaterOrEqual(t, a.Generation, generation, "operation %d, partition %d", n, i)
			require.True(t, a.Joined || !over || err != nil)
		}
	}
}

// A batch must not take the halves of a partition that has yet to be split for new ones.
func TestBatchKeepsStateOfLowerPower(t *testing.T) {
	for _, op := range []caspaxos.Op{caspaxos.OpQuery, caspaxos.OpInit} {
		resp, err := votingWorld(t, 1).device(t).VoteBatch(pol, batchOf(op, 2, 0, 1, 2, 3))
		require.NoError(t, err)
		for i, want := range []string{"m0", "m0", "m1", "m1"} {
			require.Equal(t, want, resp.Batch[i].Incarnation, op)
		}
	}
}

func TestBatchSurveyFindsData(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	must(t, put(w.eighth(t, 5, 3, 0), stamp(1), "data"))
	req := batchOf(caspaxos.OpQuery, 3, 4, 5)
	req.Batch.Survey, req.Ring = true, 7
	resp, err := w.device(t).VoteBatch(pol, req)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, []bool{resp.Batch[0].HasData, resp.Batch[1].HasData})
	newest, err := w.device(t).RingVersion(pol).Newest()
	require.NoError(t, err)
	require.EqualValues(t, 7, newest)
}

// A membership changes by an appended line, which leaves its directory as it is.
func TestIndexFollowsMemberships(t *testing.T) {
	d := simWorld(t, disk.Config{}, 1).device(t)
	votes := func() bool {
		resp, err := d.VoterIndex(pol, &caspaxos.Request{})
		require.NoError(t, err)
		return caspaxos.IsSteady(1, 2, []int{0}, map[int]*caspaxos.Index{0: resp.Index})
	}
	for _, op := range []caspaxos.Op{caspaxos.OpInit, caspaxos.OpOffer, caspaxos.OpJoin} {
		_, err := d.VoteBatch(pol, batchOf(op, 2, 1))
		require.NoError(t, err)
		require.Equal(t, op == caspaxos.OpJoin, votes(), op)
	}
	_, err := d.VotePartition(pol, 1, &caspaxos.Request{Op: caspaxos.OpReset, By: "b", Power: 2})
	require.NoError(t, err)
	require.False(t, votes())
}
