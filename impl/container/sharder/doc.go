// Package sharder implements the container-sharder, which splits large containers into shards and
// compacts small shards. Files, tables, states and cleaving contexts are Swift's, so either
// implementation can finish what the other began.
//
// # A pass
//
// For each local database that has sharding enabled or has shard ranges (visit.go):
//
//  1. Audit. A root checks its ranges for gaps and overlaps. A shard fetches from its root what
//     has been decided about it.
//  2. Rows that belong in another container are moved there.
//  3. A container whose own range is sharding or shrinking gets a fresh file for new writes. The
//     sharder creates the shards, cleaves (copies) the rows of the retiring file into them, and
//     finally removes that file.
//  4. A root tells its shards to shard or shrink, and a shard reports its usage to its root.
//
// # Listings during cleaving
//
// Listings use a shard as soon as one replica of its parent has marked it cleaved, and ignore a
// donor as soon as one of its replicas has marked it shrunk. That replica may have missed rows. So
// before it changes the state, it adds the rows of a majority of the parent's replicas to the
// shard, and replicates the shard to a quorum.
//
// # Automatic sharding
//
// Three decisions can conflict: where to split a container, which shard to split, and which
// shards to compact. The first primary of a container normally makes them, but two nodes can
// both act as that leader, for example while their rings differ. Therefore a decision takes effect
// only after a conditional write has appended it to the container's decision log (decision_log.go),
// and each decision is made with knowledge of all earlier ones.
//
// # What listings show
//
// For each part of a page, the proxy reads all primaries of the root, and then of every shard that
// any replica names for those objects. It merges their rows and tombstones by timestamp. A listing
// therefore neither skips nor repeats a name while the sharder moves rows, if a majority of the
// primaries of each of these databases responds. Otherwise it may be stale, and a majority read
// returns 503.
//
// A ring change during sharding weakens this guarantee. A new primary receives only the fresh file,
// so it lacks the rows of ranges that are not cleaved yet. Unless a majority responds without it,
// the proxy also reads the handoffs within request_node_count, except in a strongly consistent
// policy. If it reaches no replica that has a row, even a majority read omits the name until its
// range is cleaved.
//
// Listings also have these rows, which Swift's omit:
//
//   - in a shard that is being split or shrunk: always
//
//   - in the root, or in a shard that is not cleaved yet: unless strict_sharding = false
//
//   - in a replaced shard, sent by proxies with cached shard ranges: for
//     recheck_updating_shard_ranges and one hour after its replacement, unless strict_sharding =
//     false
//
//   - A container DELETE lists the shards and returns 409 if they have an object. With
//     strict_sharding = false it trusts their reported counts.
//
//   - S3 requests and majority reads ignore strict_sharding. Majority reads include a replaced
//     shard until its range is reclaimed.
//
//   - If a replica has not cleaved a range one day after sharding began, but another has, ordinary
//     listings ignore its rows in that range.
//
//   - Python container servers, and those of earlier apus releases, return no tombstones. A deleted
//     name then stays listed, also by majority reads, until all replicas have the deletion and its
//     range is cleaved. Listings with a delimiter need a request for each large subdirectory.
//
// # Limits
//
//   - S3 uploads. After each PUT to a sharded bucket, the proxy sends a HEAD to the root's
//     primaries, so that the upload fails if the bucket has been deleted meanwhile. If no majority
//     responds, the client gets 503, although the object may be stored.
//   - Deletion. A container DELETE returns 409, and DeleteBucket BucketNotEmpty, until the shards
//     have reported that they are empty. So swift delete CONTAINER must be repeated after a pass of
//     the sharder. With auto_shard, the shards of a deleted container are shrunk after reclaim_age
//     and removed within two more such periods. Otherwise they remain until you run compact. The
//     root's decision log and the empty .shards_ account always remain.
//   - Parts of a deleted bucket. A sharded bucket+segments container can remain, empty, after
//     DeleteBucket, because its own deletion is refused until its shards have reported that they
//     are empty.
//   - Unfinished work. If a replica resumes cleaving or shrinking after more than reclaim_age,
//     names that were deleted meanwhile can be listed again, and bring back a deleted container.
//     That affects the ranges that it has yet to cleave. It also affects finished ranges if its
//     sharder was stopped for about that long, because the other replicas then remove the record of
//     its progress, or if the container has shrunk back to a single database meanwhile. Run the
//     sharder on every container node.
//   - A replica that lags by a whole epoch, because the container shrank and was split again
//     meanwhile, gives the sharder only its old rows. Its newer ones reach the shards when it
//     catches up.
//   - Python container servers do not give the sharder their rows. A name that only they have is
//     missing from a shard until their own replicas have been cleaved.
//
// # Metrics
//
//   - visited_, scanned_, created_, cleaved_, misplaced_, audit_root_ and audit_shard_, each with
//     success and failure: outcomes of the steps of a pass
//   - visited_completed: replicas that finished sharding or shrinking
//   - cleaved_db_created, cleaved_db_exists: local replicas of shards that cleaving created or
//     found
//   - misplaced_found, misplaced_placed, misplaced_unplaced: databases with misplaced rows, and the
//     rows that were or were not moved
//   - sharder.sharding. + move_misplaced, set_state, cleave, send_sr, update_root: durations of the
//     steps for one database
//   - sharder.sharding.completed: time from the decision to shard until a replica finished
//   - swift_container_sharder_time_to_first_cleave, swift_container_sharder_time_to_last_cleave:
//     time from that decision until a replica began and ended cleaving; labelled with account,
//     container, and ranges_todo or ranges_done
package sharder
