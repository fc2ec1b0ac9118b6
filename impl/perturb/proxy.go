package perturb

// Points in the proxy, its clients and the HTTP server.
var (
	BackendConnClosed   = point("backend-conn-closed", "backend client: a node has closed a pooled connection")
	BackendShortRead    = point("backend-short-read", "backend client: a read of a response body returns one byte")
	DistanceIgnored     = point("distance-ignored", "proxy: a read passes over the nearest replica, as it does if that is busy")
	InfoCacheSkipped    = point("info-cache-skipped", "proxy: a lookup of account or container info bypasses memcached")
	InfoLeaseLost       = point("info-lease-lost", "proxy: a lookup finds no lease on the settings of a strong container")
	LimitedNodeTried    = point("limited-node-tried", "proxy: a request tries an error-limited node as if it were healthy")
	MemcacheConnClosed  = point("memcache-conn-closed", "memcached client: the server has closed a pooled connection")
	PartitionUnsteady   = point("partition-unsteady", "proxy: a write of a versioned key first asks the voters, as it does while one fails or moves")
	PhaseAsksAll        = point("phase-asks-all", "proxy: a request to a majority of the nodes goes to the others at once too")
	PutHashedByNodes    = point("put-hashed-by-nodes", "proxy: the object servers compute the MD5 of a large body, as for a small one")
	PutHashedByProxy    = point("put-hashed-by-proxy", "proxy: it computes the MD5 of a small streamed body, as for a large one")
	PutShortRead        = point("put-short-read", "proxy: a read of the client's body returns one byte")
	PutStreamed         = point("put-streamed", "proxy: a small body waits for 100 Continue like a large one")
	ResponseUnbuffered  = point("response-unbuffered", "HTTP server: each piece of a short response is sent at once")
	SegmentHashed       = point("segment-hashed", "proxy: a segment of a large object is verified although its object server does so")
	ShardBatchOfOne     = point("shard-batch-of-one", "proxy: a listing reads one shard at a time")
	StrongListingMerged = point("strong-listing-merged", "proxy: a strong listing merges the rows of a quorum although its digests agree")
	UploadNotQueued     = point("upload-not-queued", "proxy: a small upload to a versioned key is staged without waiting for the others, like a large one")
	VoterFileRewritten  = point("voter-file-rewritten", "object server: a change of the voting state rewrites its file instead of appending")
)
