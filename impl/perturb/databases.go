package perturb

// Points of the account and container databases, and of their servers and daemons.
var (
	DatabaseEvicted       = point("database-evicted", "database pool: an idle database is closed at once")
	RowBypassesLog        = point("row-bypasses-log", "container server: a row is appended to the pending file instead of the write-ahead log")
	EarlyBackgroundMerge  = point("early-background-merge", "database pool: a small pending file is merged in the background")
	AppendMerges          = point("append-merges", "database pool: rows are merged directly, as if the pending file were full")
	StaleViewInMemory     = point("stale-view-in-memory", "database pool: a reader merges pending rows in memory, as if the database were locked")
	MergeWithoutTriggers  = point("merge-without-triggers", "broker: a merge of few rows updates the counts and the hash itself")
	ReclaimOneTombstone   = point("reclaim-one-tombstone", "broker: a transaction of the reclaimer examines one tombstone")
	DatabasePeersReversed = point("database-peers-reversed", "database replicator: the peers are visited in reverse order")
	DatabaseSentAsFile    = point("database-sent-as-file", "database replicator: a peer that lacks few rows gets the entire file")
	DatabaseCopiedToDisk  = point("database-copied-to-disk", "database replicator: a small file is sent from a copy on the device")
	ShortListingPage      = point("short-listing-page", "proxy: a merged container listing requests two rows of each replica")
	SharderPageOfOne      = point("sharder-page-of-one", "container-sharder: a page has the rows of one name")
	SyncBatchOfOne        = point("sync-batch-of-one", "container-sync: the sync points are saved after one row")
	ReaperPageOfOne       = point("reaper-page-of-one", "account-reaper: a page of the account's listing has one container")
)
