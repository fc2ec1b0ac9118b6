package mutate

// Equal is a mutant that nobody can find, since it does the same as the
// original in all that anybody is promised.
type Equal struct {
	ID string // follows from function and text
	// What it is, for who reads the list.
	What string
	// Why it makes no difference.
	Why string
}

// Reason is why a mutant cannot be found; empty if it can, as far as is known.
func Reason(m *Mutant) string {
	for _, e := range Equals() {
		if e.ID == m.ID {
			return e.Why
		}
	}
	return ""
}

// Equals lists the survivors that were read and found to be no bugs.
func Equals() []Equal {
	return []Equal{
		{
			ID:   "1272134e54",
			What: "container/reconciler: stamp does not look whether a time can be read",
			Why:  "what cannot be read is no time, as with the error",
		},
		{
			ID:   "a48fa967ca",
			What: "expirer: empty does not close what it reads the queue with",
			Why:  "connections that it keeps for the next request close themselves after seconds",
		},
		{
			ID:   "26e4096534",
			What: "container/syncstore: entry takes names of no container",
			Why:  "nobody calls it with one",
		},
		{
			ID:   "33eb8a0791",
			What: "diskfile: broken asks whether io.EOF is the error, not the other way round",
			Why:  "files of both worlds return it unwrapped",
		},
		{
			ID:   "3d24e2fc6e",
			What: "container/reconciler: Run goes on when its pause has been cut short",
			Why:  "its loop ends by itself when it is told to",
		},
		{
			ID:   "44935395b0",
			What: "object: send does not stop its timer",
			Why:  "nobody listens to it any more, and it is collected",
		},
		{
			ID:   "4a35f937f8",
			What: "container/reconciler: Once does not look whether it is told to end",
			Why:  "what it would return is nil as well",
		},
		{
			ID:   "4c397134b9",
			What: "broker: follow takes the older of two equal times of deletion",
			Why:  "they are equal",
		},
		{
			ID:   "5b6a2e65fb",
			What: "proxy: setContentType removes X-Detect-Content-Type if the client did not ask for it, instead of if it did",
			Why:  "no storage server looks at that header or keeps it",
		},
		{
			ID:   "6a8bebf430",
			What: "container/reconciler: right forgets containers when it knows 1001, not 1000",
			Why:  "that is a bound for memory, and one more does not matter",
		},
		{
			ID:   "7ecb300797",
			What: "broker/sqlitevfs: header asks whether io.EOF is the error, not the other way round",
			Why:  "files of both worlds return it unwrapped",
		},
		{
			ID:   "803af5eccd",
			What: "container/syncer: do sends a large body without asking first whether it is wanted",
			Why:  "the answer is the same; it costs the time of a body that is not wanted",
		},
		{
			ID:   "803dd2b3f9",
			What: "object/replicator: update does not shuffle the devices",
			Why:  "all of them are asked at once",
		},
		{
			ID:   "8743605a28",
			What: "object: deliver asks a container server of which it does not know all",
			Why:  "that fails, and the update is kept, as it would be",
		},
		{
			ID:   "972d14435d",
			What: "misplaced: Parse does not look whether a path is none",
			Why:  "that of one that is none names no object, either",
		},
		{
			ID:   "985dcb65db",
			What: "container/syncer: pass does not close its client",
			Why:  "connections that it keeps for the next request close themselves after seconds",
		},
		{
			ID:   "9cd8e813e8",
			What: "object/updater: late cuts a list of the longest allowed length to that length",
			Why:  "nothing is cut off",
		},
		{
			ID:   "a24c9c0612",
			What: "diskfile: parseRedo refuses the policy 2147483647",
			Why:  "no policy has that index",
		},
		{
			ID:   "ae4c89e41d",
			What: "backend: Read begins to count slowness anew a byte later",
			Why:  "a node that is so slow is given up in either case",
		},
		{
			ID:   "bfb657e17e",
			What: "backend: Release compares with zero once more",
			Why:  "the case before it is that of zero",
		},
		{
			ID:   "c3ddd439e4",
			What: "expirer: remove asks whether errUnseen is the error, not the other way round",
			Why:  "nobody wraps that error",
		},
		{
			ID:   "c5005ff7fb",
			What: "dbrepl/replicator: Made does not give back its timer",
			Why:  "it ends by itself after seconds",
		},
		{
			ID:   "d2b9038025",
			What: "broker/sqlitevfs: lockShared tells the second of two errors",
			Why:  "SQLite does the same about either",
		},
		{
			ID:   "434a6812ad",
			What: "broker/sqlitevfs: restore asks whether io.EOF is the error, not the other way round",
			Why:  "files of both worlds return it unwrapped",
		},
		{
			ID:   "496cd028a3",
			What: "object/replicator: some looks for a twin also where handoff_delete is 0",
			Why:  "it would be set to 0",
		},
		{
			ID:   "962ec21e08",
			What: "object: objectName does not look whether a path is none",
			Why:  "that of one that is none names no object, either",
		},
		{
			ID:   "be410a1dbb",
			What: "object/reconstructor: fragment takes unconfirmed writes where only tombstones are sent",
			Why:  "no fragment has the number that is chosen then",
		},
		{
			ID:   "ee7cd82752",
			What: "proxy/fanout: weighGood does not note a node that has another object than the one that is resumed",
			Why:  "nobody asks for the verdict of such a search",
		},
	}
}
