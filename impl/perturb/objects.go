package perturb

// Points in object storage.
var (
	ObjectCacheMiss     = point("object-cache-miss", "diskfile: an object is opened from its directory although it is cached")
	MembershipCacheMiss = point("membership-cache-miss", "diskfile: a ballots file is read although its membership is cached")
	HashSumCacheMiss    = point("hash-sum-cache-miss", "diskfile: the digest of an unchanged partition is computed again")
	GeneralUnpickler    = point("general-unpickler", "diskfile: metadata is read by the general pickle decoder")
	BodyShortRead       = point("body-short-read", "diskfile: a read of a body fills only half of the buffer")
	BodyCopied          = point("body-copied", "diskfile: a body is sent through a buffer instead of by a zero-copy transfer")
	BodySyncedEarly     = point("body-synced-early", "diskfile: an upload is synced before it reaches mb_per_sync")
	BallotsRewritten    = point("ballots-rewritten", "diskfile: a ballots file is replaced instead of appended to")
	RelinkBatchOfOne    = point("relink-batch-of-one", "diskfile: the relinker syncs the device after a single suffix")

	LogFull            = point("redo-log-full", "redolog: a record is refused, so that its write is synced separately")
	LogCheckpointEarly = point("redo-log-checkpoint-early", "redolog: a segment is checkpointed before it is full or idle")
	LogRescan          = point("redo-log-rescan", "redolog: an unchanged log is scanned for abandoned segments")
	LogIndexDropped    = point("redo-log-index-dropped", "redolog: the index reads all segments again, as in a new process")
	SharedSync         = point("shared-sync", "groupcommit: a lone writer syncs the file system, as if it led a batch")
	LabelVerdictExpiry = point("label-verdict-expiry", "label: a device is judged again before its verdict has expired")

	VoterForgotten   = point("voter-forgotten", "object server: a vote reads the membership twice, as after a restart")
	SsyncBatchOfOne  = point("ssync-batch-of-one", "ssync sender: an exchange ends before its batch is full")
	SsyncUnbuffered  = point("ssync-unbuffered", "ssync receiver: a small sub-request reads from the connection, like a large one")
	RevertBatchOfOne = point("revert-batch-of-one", "object-replicator: a handoff is reverted one suffix at a time")
)
