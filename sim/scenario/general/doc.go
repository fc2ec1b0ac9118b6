// Package general is the scenario that checks both APIs against the model of package reference.
//
// A generator draws a script for each bucket from a few features. A script is a list of rounds, and the requests
// of a round overlap in an order that the scheduler of package message chooses. There are three kinds of run:
//
//   - Small cases (cases.go). Each has one bucket, at most about 20 writes and three faults of sub-requests, and
//     perhaps a fault of nodes or a mistake of the operator. The cluster is repaired after a few cases, and their
//     buckets are read back. The model can follow nearly every write, and requests must be served (availability.go).
//     In the cases of tools (tool_cases.go), clients act on what they read while all machines crash or all disks fill up.
//     Invariants check those, in place of the model. They also run on the container image's single node (deployment.go).
//     In continuous cases (continuous.go), faults never pause, and package spec checks the clients of contract.go.
//     Those clients also work beside other kinds of run with strong policies, and so may the administrator of apply.go.
//     On a managed cluster (managed.go), cases follow each other for as long as the operator of package managed changes it.
//   - Long runs (phase.go). A few buckets meet faults for days, while daemons make passes and the operator has a task such
//     as sharding. After each phase the faults end, the cluster must converge, and clients read everything back.
//     The first phase can follow a fault plan (planned.go), whose faults begin and end at fixed times.
//   - Package backend, which two thirds of the seeds run unless an option says otherwise.
//
// # Options
//
// The seed draws whatever is not set with -o.
//
//   - features: Some of objects, versioning, suspension, lock, multipart, conditions, copies, tags,
//     listings, buckets, lifecycle, swift, large, symlinks, expiry, archive, mirror, grants, users.
//   - mode: calm (races), budget (one replica or node fails), beyond (a majority fails), exhaustive
//     (small cases in which each sub-request fails in turn), or backend.
//   - consistency: eventual, strong, skewed (strong, with a fast clock), or mixed.
//   - policy, code: policy=coded erasure-codes every bucket, with the code 2+2, 3+2, 2+4 or 2x2+2.
//   - length: small (cases), full (a long run), or short (its last phase, with one bucket unless it has a fault plan).
//   - cases, in small cases: races, pairwise, requests, nodes, disks, operator, tools, continuous,
//     apply (continuous, with "apus apply"), or iam (only that workload, on a managed cluster).
//   - deployment, in small cases: manual (a cluster with drawn options), single-node or managed.
//   - change, in a managed cluster: the operator's first, which is join, add-disk, set-weight, drain, remove,
//     replace, lock-out, neglect and broken-disk (left to self-repair), maintenance, grow (from one disk),
//     power, power-neglect (both at once), recover, restore, add-policy, set, set-zone, set-address,
//     set-certificate (after the clients have finished), or release (and adopt again).
//   - operator, in long runs: none, disk, ring, sharding, rotation, relink, policy, account,
//     keystone, or voters. From several tasks, separated by commas, the seed draws one.
//   - sharding, in long runs: on makes sharding the task, and off rules it out.
//   - plan, profile, in long runs: the text of a fault plan, or the profile from which the seed draws one. See below.
//   - outages, in long runs: nodes, absence (one long outage), blackouts (of all nodes), or space
//     (full disks).
//   - health, mistakes, fuzz, s3_acl, encryption, read_only: on or off.
//   - events, in small cases: on (every bucket gets rules for event notifications) or off. By default one seed in 12 has
//     two webhooks, and half of its buckets get rules (subscriptions.go, targets.go). One webhook fails in many ways. The other
//     may hang on one event, or be out of one proxy's reach. The proxies' own lookups of these buckets may fail between two filters.
//   - replication, in small cases: on (the run has a second site and fewer cases, whose buckets get versioning and a rule
//     unless the option features rules that out) or off. By default it is on for one seed in 12 (replication.go). In the end,
//     both sites change the versions of a bucket that they replicate to each other (two_way.go).
//   - subject, in the mode backend: objects, fragments, updates, rows, containers, shards,
//     misplaced, sync, or synced-shards.
//   - rings, in the mode backend: same, changed, conflicting, or increased.
//
// # Fault plans
//
// With a plan or a profile, the clients of four buckets work for 40 seconds, for the duration of the flag --for, or until
// the plan ends. A client that gets no response within ten seconds waits for two minutes, so that its request has
// ended, and so may miss later faults. Every five seconds, one kind of daemon makes a pass on all nodes. A short run also
// has the operator's task, and then ends with the repair.
//
// The plan's times count from the start of those clients. Its machines are node1 to node4, each with the device d1 and the
// processes account, container and object, and proxy1, proxy2 and client1. Some seeds have more nodes, and
// policy=coded ensures node5. operator=keystone adds the outside service keystone and in half of the seeds broker, and
// encryption=kms_keymaster adds keyserver.
//
// A plan may exceed the fault budget. Requests may then fail, but not get a wrong response. A plan may destroy
// data on only one disk. One that moves the clock of a proxy gets strong policies, and one that loses data silently gets
// eventually consistent ones.
//
// # The managed cluster
//
// It has the defaults of "apus cluster init", with these exceptions:
//
//   - To save CPU time, the partition power is 2 or 3, the step interval is 20 seconds, and disks have 128 or
//     256 MiB, so that their ballast is small.
//   - The change neglect lowers the grace period of self-repair to a minute.
//   - "apus cluster set" adds the clients' tempauth users and a console, and sets access_key_account, anonymous_account and min_segment_size.
//   - The simulator stands in for systemd, and for the process that passes the sockets on in a reload. File owners are not simulated.
//
// # Notation
//
// In violations.txt, "#5" is a bucket's request number 5, or the version or upload that it created.
// "#0" is a request of a check, outside the script. "#5[current marker]" is a delete marker that is
// the key's current version. "[held for 3ms]" is the longest time for which the simulator delayed a
// sub-request, so that another request could overtake it.
//
// # Adding a client operation
//
// Give it a Kind and a rule in sim/reference, a sender in sim/driver, and a feature that draws it
// in features.go.
//
// # Violations
//
//   - model/unauthorized: A request succeeded without the right, or against Object Lock.
//   - model/accepted, model/refused, model/status: A request got another status than the model
//     permits.
//   - model/missing, model/resurrected: An acknowledged write is gone, or a deleted or refused one
//     is visible.
//   - model/content, model/attribute, model/listing: The body, a header, a setting or a listing is
//     wrong.
//   - model/inconsistent: After the repair, a HEAD, a conditional or ranged GET,
//     GetObjectAttributes or a read of the lock contradicts a plain GET, the header of a listing
//     that of a HEAD, or a copy in another bucket its original.
//   - model/malformed: A response cannot be parsed or contradicts its checksum, or a listing never
//     ends.
//   - model/unavailable: A request got 5xx without a fault, or a plain read or write did while at
//     most one replica failed. In an eventual policy, an overlapping write of its key or of the bucket's settings excuses it.
//   - available/error, available/slow: In a small case, a request got 5xx, or took more than half a second
//     for each of its phases, although no more than one node was down or hung, or one ring change was in progress. If both hold, and
//     in a managed cluster, a write may fail once and must succeed when it is repeated.
//   - available/after: A key could not be read or written two seconds after the faults had ended, or
//     although apus health exited with 0. A third of the cases with faults check this.
//     Both checks exempt the deletion of buckets, buckets with large objects or
//     symlinks, and in eventual policies conditional writes, whose first in a partition needs every primary,
//     all writes but those of plain objects once a second node has failed, and with s3_acl reads of a key whose ACL has changed.
//   - disks/awaited: Reads, or writes in a strong policy, keep waiting for one slow disk.
//   - disks/quarantined, disks/unreported: A disk that fails all reads of data has quarantined an object, or apus health
//     does not report it as out of service.
//   - disks/shunned: A disk that was slow or unreadable is not used again after it has recovered, or a GET skips a full one.
//   - model/garbage: Parts remain that belong to no open upload and no version.
//   - tools/noncurrent: A listing calls a version or a delete marker noncurrent that no write can have replaced.
//   - tools/lost: A key at rest does not show its last write. Deleting noncurrent versions or the bucket is no excuse.
//   - tools/listing: GET and a listing disagree about a key at rest, or a minute after a crash of all machines.
//   - tools/resurrected: A refused write is visible, or a new bucket has something of an earlier one.
//   - tools/refused: A listed version cannot be read, or an empty bucket cannot be deleted or created again.
//   - import/open: A client has written to a bucket that an import has closed.
//   - import/differs: After an import has opened its bucket, a GET or a listing there differs from the source's.
//   - import/refused: An import of a bucket at rest cannot finish, or its bucket then takes no write.
//   - space/unavailable, space/status: With full disks, a read or a deletion got 5xx, or a write another 5xx than 507.
//   - space/kept: A full single node still has files of a bucket's objects a minute after their deletion.
//   - strong/linearizable: No order of the requests of the clients of contract.go satisfies package spec.
//   - strong/voters: After the repair, a primary of a strong policy or of the container ring does
//     not vote with the others.
//   - copies/few: A write succeeded although fewer than a quorum of nodes have stored it, or an
//     upload gave one fragment to too many nodes, was committed with too few, or gave too few a
//     container update to send.
//   - copies/skipped: After one pass of a node's replicators without faults, a peer lacks an
//     object, a row or metadata that the node had; a database has a sync point for rows that it
//     lacks; or the reconstructors have not rebuilt the fragment of an unmounted disk on its
//     handoff.
//   - copies/lost: An object or container server no longer has a write that it has acknowledged, a
//     power cut has damaged it, has removed a queued container update or would do so at the time of
//     the response, or a replica has deleted a container whose majority has objects.
//   - copies/order: An object server ignores a write that it has acknowledged, or a proxy chooses
//     wrongly among the responses: data older than a tombstone, 404 despite newer data, fragments
//     that no node has committed, 503 despite enough fragments, or the older metadata of two
//     fragments. No node may store an upload that gets 412, or a POST that gets 404 unless its
//     response misses post_quorum_timeout. X-Newest and COPY must ask every primary, and serve the
//     newest data unless a replica has a newer tombstone.
//   - copies/misplaced, copies/unsynced: After the repair, an object is still in the wrong storage
//     policy, or the sync target lacks its newest write.
//   - copies/invented: An object, or a deletion by container sync, has a timestamp that no request
//     has had, or a daemon has committed fragments that no proxy had.
//   - copies/quarantined: A file was quarantined in a run without disk errors and power cuts.
//   - copies/resent: A replicator or the reconstructor sends data although the replicas agree.
//   - nodes/blamed: A proxy counted an error against a node that had no fault, in a run without
//     network faults and power cuts.
//   - copies/removed: A replicator or the reconstructor removed a copy without enough others, or
//     the last copy of a POST's metadata; the sharder removed a row that no other container has, on
//     a node whose disk cannot have lost data; the expirer or the reconciler deleted an object
//     without hearing from a majority; or the reaper deleted a locked version or its parts.
//   - health/green, health/red: apus health reports a damaged cluster as healthy, or never reports
//     a repaired one as healthy.
//   - listings/unqueued, healed queues/…: After the repair, an expiry time is not in the expirer's
//     queue or a replaced one still is, or a container update is still in async_pending or has
//     never reached its server.
//   - reclaim/early: A request has written a tombstone whose reclaim_age began before it.
//   - events/lost: An acknowledged write that a rule selects has no event with its name, key, version, ETag and size, or an
//     object or version has expired without one. In an eventual policy, a rule applies once the proxies' caches have expired.
//   - events/phantom: An event is malformed or outside the rules, or its write was never sent, was refused, has reached no
//     server, or has found nothing to delete.
//   - events/final: In a strong policy, a key's events in the order of their sequencers do not lead to its listed versions
//     within three minutes, or two acknowledged writes have their sequencers in the wrong order. Two deletions of versions have no
//     order unless the key's timestamp has changed between them.
//   - events/delayed: A working target waits more than a minute in a healthy cluster, also if one proxy cannot reach it. Or it
//     waits more than 15 seconds although only its response to another event is missing, or a queue is not empty in the end.
//   - managed/…, iam/…, apply/…, replication/…, access/…: See the packages managed, iam, apply,
//     replication and credentials.
//   - healed …, shards/…, suffix hashes/… and other checks of the disks: See package check.
//   - no leak/unread: A pooled connection has an unread response.
//
// # What is not checked
//
//   - The check of a bucket ends early where apus promises nothing, or if its writes have too many
//     explanations. Reads with too many are skipped. The summary counts these cases under counters
//     as "not checked".
//   - Writes and faults that would end the check are left out, and counted as "not sent". A bucket
//     with 24 possible states gets no more races and no writes that may fail, and one with 64 no
//     writes at all. That concerns few writes of small cases, and some more of long runs.
//   - In eventually consistent policies, some races between the versions of a key lose writes; see
//     docs/known-issues.md. In strong policies the model permits none of them.
//   - Package spec has no copies, no POST and no restore of the Swift API. Only the model checks those. It permits no stale read
//     in a strong policy, but reads may show a failed write and then its absence until the replicas agree.
//   - In an eventually consistent policy, a listing tolerates the loss of a retired shard, and can
//     then lack its newest rows. Reads with an unavailable shard are therefore checked exactly only
//     before the first write after a repair.
//   - The single node runs only the cases of tools. Its servers, daemons and proxy are separate processes
//     that crash together, its configuration is on another disk than its data, and it has no console.
//   - In the cases of tools, the daemons of a manual deployment make one pass after a crash, whatever their
//     intervals. Requests that overlap may get any 5xx. After the deletion of a current version by its ID, or a
//     restore, any older version may be current. In an eventual policy, only uploads fill the disks, and only
//     with bytes. Reads may then be stale, and writes get 503. In a cluster that is full, listings are not compared
//     with GET once a write has got 503.
//   - Objects are smaller than the reserve of a disk, so a write that wrongly uses the reserve succeeds.
//   - Container sync runs in one direction and within one cluster. TestBeside in sim/cluster syncs
//     two clusters in both directions, without faults of nodes or clocks.
//   - As in Swift, a container that is synced while its replicas differ can keep an old content
//     type.
//   - Only long runs let a lifecycle pass overlap requests. No run has write affinity,
//     or two tasks of the operator other than sharding and account.
//   - In a manual deployment, the proxies share their cache or have none. A managed cluster has a cache per proxy, but only strong policies.
//   - A managed cluster has no checks of single replicas (copies/…), no full disks, no lifecycle rules, legacy versioning or container sync,
//     and no clients while its clocks jump. The load balancer stops using a machine before that hangs or loses power. After a recovery that
//     gives up most machines, earlier buckets are not read. The console uploads parts, aborts uploads, sets legal holds and versioning,
//     deletes buckets and downloads; its pages are not checked.
//   - The clocks of the two proxies never yield the same timestamp, and container updates time out
//     only through faults.
//   - Segments that are deleted asynchronously may vanish at any time. Nothing checks that they do.
//   - As in Swift, a failed erasure-coded upload can set an expiry time that never reaches the
//     expirer's queue. So can any failed write if the only disk with its row is lost.
//   - After faults, an account may keep old counts of a container until that changes again. As in
//     Swift, the counts have no timestamp.
//   - TestReferenceModel in ci/interop checks the model against Python Swift with sequential
//     scripts and no faults. It does not cover Object Lock, s3_acl, tags, lifecycle rules or
//     container sync. It leaves out a tenth of the requests, for the reasons in departures_test.go.
//   - Containers are created only through the S3 API, and deleted through the Swift API only in
//     strong policies. No modelled request sets X-Versions-Enabled.
//   - The manifest of a multipart upload is copied as such only in the pairwise cases, whose
//     bucket is then not checked for unused parts.
//   - Some features are never combined, such as versioning and expiry. The option features refuses
//     them. Only strong policies get uploads through the Swift API while versioning is suspended.
//   - The mode backend has no strong policies, voting or expiry. As in Swift, a late tombstone
//     discards a newer POST, so objects that were deleted and written again get none. A request
//     during which a disk drops out may get 404, as in Swift. A power cut that follows a failed
//     sync tears no page of a database, because SQLite's journal may then be lost. The hash of a
//     suffix is not checked once a tombstone in it can be reclaimed. Sharders meet no conflicting
//     rings, in which their conditional writes would stop. The subjects misplaced, sync and
//     synced-shards meet no ring changes, and their content types are not compared. The storage
//     policy of a deleted container is not compared, nor that of one which was re-created during a
//     pass. Nothing checks that removed metadata items are reclaimed.
//   - Long runs have no event notifications and no bucket replication. No run removes a rule or a target, fills a backlog, or listens to a bucket. An eventual
//     policy gets rules only while the cluster is healthy. Events are not compared with the listing once the bucket may have been
//     deleted. An event of the object-expirer counts as a phantom only if the bucket has no lifecycle rule and no expiry time, or by
//     events/final. The size of a static large object's event is not compared. The event of a Swift PUT that gets 202 may lack its ETag, and
//     that of a repeated completion its size if the object has been replaced. A null version may be gone without an event if a Swift restore
//     has overwritten it while versioning was suspended, or a write that was not acknowledged and has been replaced in turn.
//   - No run uses rsync, nested manifests, or bucket policies with conditions on tags, locks,
//     listings or preconditions.
//   - No response is checked if a fault plan puts a proxy's clock off by more than three seconds, or by any amount
//     if a policy is eventually consistent. The proxies have no cache during a plan with faults.
//   - While a plan impairs a proxy, the client or Keystone, any request may fail, also at the other proxy.
//   - Clients use Keystone's tokens only while no node has a fault.
//   - Object ownership, quotas, Swift's forms, static websites and archive extraction have only scripted checks of
//     their results.
package general
