// Package quorum holds the rules and the wire format of strongly consistent storage policies. It does
// no I/O.
//
// # Protocol
//
// Objects are ABD registers (Attiya, Bar-Noy and Dolev) whose tags are Swift's timestamps, so
// replication orders writes as the protocol does. A storage server adds a [Vote] to its response: its
// state of the item, and the voter configuration that it has joined for the partition. A quorum is a
// majority of one configuration. Package caspaxos maintains the configurations, so a device that is
// new or has lost data is in none until it has been caught up. A former primary votes until its successor does.
//
// A write reads the timestamps of a quorum, takes a later one ([Stamp]), and is acknowledged once it is
// [Stable]. A node that has received a newer write meanwhile counts too: the two writes were concurrent.
// A write is never repeated with another timestamp, because it could then take effect twice. The exception
// is a POST that has met another with its timestamp, since the replicas would otherwise never agree.
//
// The steps of a write to a versioned key have their timestamps already, and omit the first phase if the proxy knows the voters.
//
// A device that has quarantined the object has no vote on it. If that leaves no quorum, its vote counts in
// the first phase of an unconditional PUT or DELETE, which needs only timestamps, provided that all primaries respond.
//
// A read returns the state of one replica if that is [Fresh] and [Stable]. If no state is, the proxy
// copies the newest one to the other replicas, and reads again. This is the write-back. If the metadata
// is tentative, the proxy first completes the atomic update; see package metaupdate.
//
// A container's settings, and each of its rows, are registers of the same kind on the container servers.
// An object write is acknowledged only once its row is on a quorum too. A listing begins with a HEAD. If a
// quorum reports the same database hash there, one of its replicas serves the listing, provided that it
// still has that hash. Otherwise the proxy merges the rows of a quorum.
//
// Proxies may cache a container's settings for 100 ms, and a change waits until that lease has
// expired.
//
// An object server refuses an upload that a POST has overtaken, because the new object would get
// the POST's metadata. The client gets 503. For the same reason, a vote on a deleted object reports
// the timestamp of a POST that is later than the tombstone.
//
// A versioned key is several registers. Package record gives its writes one commit point.
//
// # Erasure coding
//
// A device's state is its newest durable fragment or tombstone, as in CAS (Cadambe, Lynch, Médard and Musial). A PUT
// first stores enough fragments to survive a lost node, which changes no state, and then makes them
// durable. A read finds a fresh and stable state as above, and decodes exactly that write. A write-back
// makes a device's fragment durable, or else rebuilds it. If a newer write has replaced too many fragments, the
// read starts again with the votes of all nodes.
//
// # Conditional writes
//
// A conditional write that only a minority has accepted may still supersede a state that its condition
// has never seen. A device that has promised such a ballot is in doubt, and does not make a state stable.
// The doubt ends when all devices that were sent the ballot have the state, when the proposer withdraws the ballot, or with
// the next write. Until then reads are refused: writing
// the state again with a higher ballot would void concurrent POSTs and backdated writes. The proxies of a race, or else the next
// read that meets the doubt, record its end on the devices, so that later reads need only a quorum.
// Promises that a device has merged into its floor cause no doubt, because that would apply to all its
// older objects. In votes on writes they do, since a slow write may lose to such a promise.
//
// # Assumptions
//
// A device loses data only by being emptied or by quarantining it, and is not emptied and caught up
// again, nor unmounted and mounted again, while one request is in progress. It is not down for longer than reclaim_age.
//
// # Limits
//
//   - A container POST changes Last-Modified only if it sets or removes metadata, and never changes
//     last_modified in the account listing.
//   - A write that has not been acknowledged may appear in a GET before it appears in listings, or
//     the other way round. Proxies may disagree for 100 ms about a change of settings that has not
//     been acknowledged.
//   - In a container that has never had versioning, a PUT that a POST overtakes gets 503. If a replica
//     that has missed the POST stores it, it takes effect with the metadata of the POST.
//   - If a device was down while its partitions moved, a conditional write that got 503 there can
//     still replace another write that got 503, even one that has been read since. Self-repair
//     takes such a device back with its data. Any later write of the key ends the risk.
//   - A ballot is not withdrawn if its proposer fails. Nor is it withdrawn on a device that has promised it late, or that has
//     promised another one or taken part in a catch-up meanwhile. If one of the devices that were sent the ballot fails too,
//     reads of the key get 503 until that returns or is replaced, or the key is written.
//   - A CompleteMultipartUpload that is repeated after a 503 can get NoSuchUpload although its
//     object exists. A read of the object is no proof that the write will last, and so only the
//     request that has written the object reports success.
//   - A container write that has not been acknowledged can be read and then vanish after two faults
//     on one replica: an fsync of that write fails, in the container-replicator or in a server that
//     then restarts, and the node loses power.
//   - A part that is replaced during CompleteMultipartUpload can appear in ListParts, and give a
//     second completion InvalidPart, although the first succeeds. The object has the parts that the
//     first request named.
//   - In a container that has never had versioning, two concurrent DELETEs can both get 204.
//   - A container POST that overlaps the container's DELETE can get 404 and still leave its
//     metadata on a replica. A Swift PUT that creates the container again removes that metadata
//     only if such a replica responds to both of its phases.
//   - Without the versioned_writes filter, a container DELETE has no record. It and an overlapping object PUT
//     can then both succeed if a container server restarts between them. While the proxy cancels one
//     that gets 503, a read can get 404 although the container then stays.
//   - If a container is deleted and created again in a strong policy, proxies that do not share
//     memcached can use its old policy for a minute, and so can any proxy that reaches only a
//     replica that has missed both changes. A failed or concurrent creation with another policy can
//     win later, as in Swift.
//   - If an earlier container of the same name has left versions in an eventually consistent
//     policy, enabling versioning gets 409. An empty versions container is replaced.
//   - CreateMultipartUpload gets 409 if <bucket>+segments exists in an eventually consistent
//     policy. Uploads that began there before the switch continue, without the guarantee.
//   - A listing can lack a row for a while after two faults: a root was cleaved with one replica
//     down and another emptied, and the shard is sharded or shrunk before the first has cleaved.
//   - With X-Versions-Location, a client's DELETE gets 409 if the archive container is in an
//     eventually consistent policy, even if that lists no version.
//   - Before Linux 5.8, or where statx is forbidden, stop a node's daemons before you mount a
//     lazily unmounted device again. A catch-up could take it for an empty one.
package quorum
