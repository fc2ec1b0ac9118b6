// Package metaupdate changes part of an object's metadata atomically: concurrent updates
// through any number of proxies all take effect, in some serial order.
//
// A POST replaces all metadata, so an update must read, modify and write. The protocol needs
// only one thing from an object server: Swift's rule that a POST is accepted only if its
// timestamp is newer than the stored one. It therefore works with Python nodes and erasure
// coding, keeps no state outside the object, and is available whenever a majority of the
// primary nodes has the object.
//
// While an object is mostly on handoff nodes, the caller may use those in place of primaries
// (Substitute). The guarantee then holds only among proxies that choose the same nodes.
//
// # Protocol
//
// Every write is timestamped exactly one tick after the newest timestamp that was read.
// Competing proxies thus use the same timestamp, and each node accepts only the first of them.
// The metadata records the write's phase.
//
//  1. Claim: write the metadata unchanged. At most one proxy's claim is accepted by a
//     majority.
//  2. Commit: that proxy writes the new metadata. The update is acknowledged once a
//     majority has accepted it.
//
// If some node has not accepted the commit, the proxy repeats both steps with the new metadata, so
// that replication replaces whatever that node has under the commit's timestamp.
//
// A proxy that finds a claim waits for the commit. If none arrives it writes an abort: the
// claim's metadata, with the timestamp that the commit would have, so that each node has
// either the commit or the abort. A proxy that finds a commit or an abort copies it to more
// nodes until a majority has that timestamp. It then continues from the commit if any node has
// it, and from the abort otherwise.
//
// An acknowledged commit is never lost. The proxy that writes a later timestamp, or the write
// that it was derived from, has read a majority at the commit's timestamp; one node of that
// majority had the commit, and there is only one commit for each timestamp. This is the
// adopt-commit round of Ben-Or's consensus algorithm, with the object servers as passive
// acceptors. Timeouts affect only progress, and clocks have no effect.
//
// Because the timestamps stay close to that of the object, a concurrent PUT or DELETE wins
// over an update, and an update does not change the object's Last-Modified.
//
// # Strong consistency
//
// A read must not return metadata that can be rolled back. It returns a commit only if a majority has
// exactly that commit, because a later write may derive from the abort. It never returns an abort, or a claim
// that follows one ([IsTentative]), but first runs an update that changes nothing.
//
// A replaced disk may have been part of the majority for a commit or for its abort. If its catch-up brings it
// both, it therefore writes a tentative claim with the commit's metadata, as a proxy would ([Adopt]).
//
// Before a lifecycle pass deletes an unversioned object of a strong policy for its tags, it sets a
// deletion mark by such an update, after which the tags cannot change.
//
// # Python nodes
//
// Python's object server checks the timestamp some time before it links the file, so two
// simultaneous POSTs can both be accepted. Unless a majority of the nodes promises to accept
// only one (ExclusiveHeader), a write succeeds only after a read has found it on a majority.
// To lose an update, both of its writes must then be overwritten on the same node by writes
// that had passed the check before it.
package metaupdate
