package mutate

// Equivalent is an equivalent mutant: one that no test can detect, because it preserves all
// guaranteed behavior.
type Equivalent struct {
	ID string // derived from the function and the changed text
	// What describes the mutation.
	What string
	// Why explains why it makes no difference.
	Why string
}

// Reason returns why m is equivalent to the original, or "" if it is not known to be.
func Reason(m *Mutant) string {
	for _, e := range Equivalents() {
		if e.ID == m.ID {
			return e.Why
		}
	}
	return ""
}

// Equivalents lists the surviving mutants that were examined and found to be equivalent.
func Equivalents() []Equivalent {
	return []Equivalent{
		{
			ID:   "38bf403e50",
			What: "db/replicator: queues.take does not unlock its mutex",
			Why:  "a pass calls it once, and the jobs that it returns add no queue databases",
		},
		{
			ID:   "3b5373dca8",
			What: "object/repair: RemoveHandoff does not test the error from SuffixesToRevert before the length of the list",
			Why:  "the list is empty after every error, so the same branch returns the error",
		},
		{
			ID:   "74df216abb",
			What: "container/reconciler: the error from parsing a timestamp header is not checked",
			Why:  "a failed parse yields the zero timestamp, as the error path does",
		},
		{
			ID:   "6978a84664",
			What: "expirer: a pass over the queue does not close its client",
			Why:  "the client's idle connections close by themselves after a few seconds",
		},
		{
			ID:   "daff0a346c",
			What: "container/syncstore: the entry path is computed for a file that is not a container database",
			Why:  "no caller passes such a file",
		},
		{
			ID:   "4095aaf549",
			What: "diskfile: the arguments of errors.Is(err, io.EOF) are swapped after a short read",
			Why:  "both real and simulated files return io.EOF unwrapped",
		},
		{
			ID:   "fc5148680d",
			What: "container/reconciler: Run continues after its sleep is interrupted",
			Why:  "its loop ends anyway once the context is canceled",
		},
		{
			ID:   "246906f411",
			What: "object: the timer for container updates is not stopped",
			Why:  "nothing receives from it any more, and it is garbage collected",
		},
		{
			ID:   "f3991dc05f",
			What: "container/reconciler: Once does not check for cancellation",
			Why:  "it returns nil either way",
		},
		{
			ID:   "6f8cdff904",
			What: "broker: a container row update picks the other of two equal delete timestamps",
			Why:  "they are equal",
		},
		{
			ID:   "25f9cdb951",
			What: "proxy: setContentType removes X-Detect-Content-Type if the client did not request detection, instead of if it did",
			Why:  "no storage server reads or stores that header",
		},
		{
			ID:   "bffad61bf8",
			What: "db/sqlitevfs: the arguments of errors.Is(err, io.EOF) are swapped when a header is read",
			Why:  "both real and simulated files return io.EOF unwrapped",
		},
		{
			ID:   "41404753d5",
			What: "container/syncer: a large body is sent without Expect: 100-continue",
			Why:  "the response is the same; it only wastes time on a rejected body",
		},
		{
			ID:   "5a7ef5d4ce",
			What: "object/replicator: the devices to update are not shuffled",
			Why:  "all of them are contacted at once",
		},
		{
			ID:   "3d338229ec",
			What: "misplaced: Parse does not check whether the path is invalid",
			Why:  "an invalid path names no object either",
		},
		{
			ID:   "8c8adbaf7c",
			What: "container/syncer: a pass does not close its client",
			Why:  "the client's idle connections close by themselves after a few seconds",
		},
		{
			ID:   "c311e27502",
			What: "object/updater: a list of failed updates with exactly the maximum length is truncated to that length",
			Why:  "nothing is removed",
		},
		{
			ID:   "4641228f9f",
			What: "diskfile: a write-ahead log record with policy index 2147483647 is rejected",
			Why:  "no policy has that index",
		},
		{
			ID:   "9d9af43e46",
			What: "backend: Read restarts its slow-transfer timer one byte later",
			Why:  "a node that slow times out in either case",
		},
		{
			ID:   "4d8aa0e901",
			What: "backend: Release compares with zero once more",
			Why:  "the previous case already handles zero",
		},
		{
			ID:   "261281b790",
			What: "expirer: the arguments of errors.Is are swapped for a sentinel error in the removal of an object",
			Why:  "that error is never wrapped",
		},
		{
			ID:   "63f4ed8640",
			What: "db/replicator: the timeout for reading a database's creation time is not canceled",
			Why:  "it expires by itself after a few seconds",
		},
		{
			ID:   "75e71d147a",
			What: "db/sqlitevfs: lockShared returns the second of two errors",
			Why:  "SQLite handles both the same way",
		},
		{
			ID:   "3dc4e2682a",
			What: "db/sqlitevfs: the arguments of errors.Is(err, io.EOF) are swapped in restore",
			Why:  "both real and simulated files return io.EOF unwrapped",
		},
		{
			ID:   "7cb426a587",
			What: "object/replicator: a revert looks for a duplicate target also when handoff_delete is 0",
			Why:  "it would be set to 0",
		},
		{
			ID:   "226f745bb5",
			What: "object: objectName does not check whether the path is invalid",
			Why:  "an invalid path names no object either",
		},
		{
			ID:   "29fd83ca90",
			What: "object/reconstructor: non-durable fragments are selected when only tombstones are sent",
			Why:  "no fragment has the index that is selected in that case",
		},
		{
			ID:   "086429120c",
			What: "proxy/fanout: a resumed download does not record a node that has a different object",
			Why:  "the outcome of that source selection is never used",
		},
	}
}
