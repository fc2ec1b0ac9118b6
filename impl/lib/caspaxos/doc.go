// Package caspaxos implements the voting rules for conditional writes: PUT and DELETE with
// If-Match or If-None-Match. Of several competing writes at most one wins, regardless of
// failures. The package does no disk or network I/O.
//
// # The protocol
//
// Swift resolves concurrent writes by keeping the newest timestamp, without coordination. A
// conditional write coordinates first. It is a round of CASPaxos in which the accepted value
// is the object on disk and the ballot is the write's X-Timestamp, so ballots are ordered the
// same way as Swift's replication orders writes. The voters are the primaries of the object's
// partition or, while one of them is new, its predecessor. Other handoffs never vote.
//
//  1. Query. The proxy requests the state of the object from all primaries. If the
//     condition is certain to fail, the request ends here. A proxy that has just read the object omits this
//     step, and returns to it unless the promises show that the primaries are the voters.
//  2. Upload. The body of a PUT is sent to the primaries, which store it without linking it
//     to its name.
//  3. Promise. The proxy picks a ballot higher than any it has seen. A device promises the
//     ballot if it is higher than its last promise and than every timestamp it has of the
//     object, and reports the state again.
//  4. Accept. Once a quorum (more than half of the primaries) has promised, the proxy
//     evaluates the condition on the newest reported state. If it holds, each device that
//     promised applies the write, provided that it has made no other promise since and its
//     state is still the one that it reported.
//
// The write has won when a quorum has applied it. If only some devices have, or may have, its
// outcome is unknown (503). If none has and none will, nothing was written (409).
//
// # Why at most one wins
//
// Call a write committed if a quorum has accepted it, and call the state on which its
// condition was evaluated its base. Claim: if a conditional write d is accepted anywhere with
// a ballot above that of a committed write c, then c is in the chain of bases of d. Proof: the
// quorum that promised d and the quorum that accepted c share a device. That device accepted c
// before it promised d, since afterwards its promise would have forbidden c. So it reported c
// or a newer write to d's proxy; and if that newer write is conditional, the claim already
// holds for it. Hence a write that supersedes c in replication was made with knowledge of c.
//
// Replication only ever advances the state of a device, and a device refuses a write if its
// state has changed between promise and accept. If the write itself has arrived by replication,
// the device accepts it only if it has made no other promise since. Unconditional writes take part by timestamp:
// the newest wins, as everywhere in Swift, and a conditional write that has not seen one that
// is in flight may win or lose against it.
//
// # When a condition fails for certain
//
// The newest reported state may be a write that only a minority has accepted, and that may yet
// lose to a newer write made without knowledge of it. A condition that holds on that state is
// no problem: the new write takes it as its base. A condition that fails on it is
// indeterminate, unless a quorum has exactly that state and none of its devices is in doubt. A
// device is in doubt if it has promised a higher ballot to a proposer to which it reported an
// older state. With such a quorum, every later write has learned of the state from one of its
// devices. Doubt does not matter either if every device to which those ballots were sent has the
// state: none has accepted the write in question, and one in doubt would refuse it. A proposer
// sends its ballot only to the devices that have responded to its query or upload, so a device that was down
// is not needed.
//
// In both cases the state is chosen, and stays so. In a strongly consistent policy, a proxy that finds this
// after a race tells the devices in doubt ([Votes.Settlement]). They record it, and any quorum can then decide.
//
// A device may also fail after it was sent a ballot, and then never get the state. So a proposer that gives up after the
// promises withdraws its ballot ([OpWithdraw]), which then causes no doubt on the others.
//
// # Membership
//
// A wiped device has forgotten its promises and accepted writes, and a device that the ring
// has just assigned never knew them. Neither may vote as if nothing had happened. So each
// device records, for each partition, whether it is a voter, and in which [Config]: a list of
// members with their incarnations. A quorum must consist of devices that have joined the same
// configuration.
//
//   - The first configuration is bootstrapped when all primaries report that they have
//     joined none: it is offered to all of them, and then they join it. Of two offers a
//     device keeps the one from the newer ring, so two proxies with different rings cannot
//     both succeed. If they have blocked each other, the devices revert to the older offer.
//   - When the ring has replaced one member, and that makes no handover (see below), a proxy or replicator that reaches a quorum of
//     the configuration makes those devices join the next one. A device joins one
//     configuration per epoch and never goes back, so at most one configuration of an epoch
//     gets a quorum, and no quorum is left in the previous one. Any quorum of the old
//     configuration and any quorum of the new one, among the members of both, share a
//     device. If a majority is divided among configurations of one epoch that differ only in
//     incarnations, it joins a common successor.
//   - A proxy with an older ring uses the newer configuration if a quorum of it is among its primaries.
//     It asks only members to accept.
//   - A device that is not a voter joins when a quorum has caught it up: each member first
//     fences its outstanding promises, then sends the device all of its objects, then
//     passes on the ballots that it has promised, with its doubts. Every write accepted or promised by the
//     device's previous incarnation is known to one of them.
//   - A device records the timestamp of an object that it discarded as corrupt. Until it
//     has that version again, or a newer one, its vote does not count for that name. A catch-up
//     passes these records on, since the member cannot send what it has discarded.
//
// If more than one member was replaced at once without a handover, or a majority was wiped, no write
// can be decided until the voters are repaired. No decision depends on a clock: a proxy whose clock is behind picks the next
// timestamp above the highest that it has seen.
//
// # Moving a replica
//
// A new member cannot vote before it has been caught up, so replacing a working one would use up the failure that the
// partition survives. In a strongly consistent policy, a member that the ring has displaced is therefore an incumbent: it
// keeps its data and its vote while the ring has the device. The primary that is to follow it is its heir.
//
//  1. Votes name the members ([HeaderVoters]), and proxies and replicators use the incumbent in place of the
//     heir ([Config.Substitutes]). A proxy with an older ring finds the heir in the same way afterwards.
//  2. While all members vote, the incumbent's replicator copies its data to the heir, which may take any time.
//  3. It moves the other members to the configuration with the heir, and retires ([OpRetire]) once they are a
//     majority of the old one with it. No quorum is left there, and no competing successor can get one.
//  4. It catches up the heir alone, which compares all objects again but sends only the changes since step 2. A proxy
//     that needs the heir meanwhile waits for up to its node timeout.
//
// Steps 3 and 4 survive the failure of any one device: if it is the incumbent or the heir the others are a quorum, and
// otherwise the handover completes. The heir has every write and promise for which the incumbent has voted, and every
// other write is on a majority without it. That holds only for the first incarnation of the heir to vote, which
// [Handover] names. Several incumbents take turns. The members replace one without a handover if it has left the ring
// or has lost its vote.
//
// Only voters name the incumbents, so a proxy needs one among the primaries of its ring. With one device down it has
// one, unless two replicas of three are moving. An incumbent gets the writes of proxies, but nothing from replicators.
//
// # An incumbent that is away
//
// An incumbent that does not respond stays a member, so that it votes as soon as it returns. After [MaxAbsence], or when the
// ring says so ([MetaAway], [MetaGivenUp]), another member takes over. It takes step 2 with its own data, and moves the members
// as in step 3, provided that the incumbent still fails a probe.
//
// A quorum of the members must then catch up the heir, and until they have, the incumbent's return would not make up for the
// loss of one of them. So they do it at once ([Maintainer.FinishTakeover]), and not in their replicators' next passes.
//
// A member may fail in that moment, while the incumbent is still away. The new configuration names the [Handover] like any other,
// so the incumbent, when it returns, retires and catches up the heir alone. The partition has no quorum until it has done so.
//
// # Growing from one replica
//
// A sole voter stays so while the ring has fewer than [MinGroup] primaries, since a second member would only add a way to
// lose the quorum. Then its replicator does this:
//
//  1. It copies its data to the other primaries, which may take any time, and notes their incarnations. These are the recruits.
//  2. It joins the configuration of all primaries, which ends its own quorum.
//  3. It catches up each recruit alone. Proxies wait for the first as for an heir.
//
// A recruit has never voted, so it needs only the writes and promises from before step 2. Every member has those, and any one can
// catch it up. That holds in later configurations of the same devices too, so the loss of the first recruit does not strand the second.
//
// # The survey
//
// That no primary is a voter does not show that the partition is new. All its replicas may have moved, or the
// proposer's ring may be so old that its primaries have handed everything off. In a strongly consistent policy,
// every other device of the proposer's ring must therefore pass a [Survey] before the first offer.
//
//   - Each device records the newest ring version that it has seen, in a survey or from its replicator, which does
//     so before it hands anything off. It then refuses the surveys and offers of older rings. So a former primary
//     is never taken for a new one, and of two bootstraps with any rings at most one gets a quorum.
//   - A device with data of the partition fails the survey. One without resigns from configurations of older rings,
//     and then looks for data again.
//
// After a survey no earlier configuration has a voter left, and all data is on the primaries. An acknowledged
// write was on a majority of voters, and a device hands it off only to all primaries, so a majority has it. A
// partition whose replicas have all moved thus gets voters once its former primaries have handed off.
//
// The survey assumes that devices stay in the ring until they have handed off, that handoff_delete is not
// below a majority, and that replicators with an older ring do not move all copies of a write, while it
// runs, to devices that it has already passed. Eventually consistent
// policies have no survey, since they keep data on handoffs and serve it with many devices down. There the
// primaries must change at most once while the requests of a bootstrap are in flight.
//
// # Idle partitions
//
// A replicator polls only the partitions that are not steady according to the devices' indexes ([Index], [IsSteady]).
// It creates the first voters of a new ring with one request for each device, step and [Batch] of partitions.
//
// # Repair
//
// If no quorum is left, an operator can replace the voters with "apus repair-voters". That keeps every
// acknowledged write that any device of the ring still has:
//
//  1. All devices of the ring respond, and have the same ring. Those that are not primaries are reset
//     ([OpReset]), so that they vote no more, and are then seen to hold no data of the partition.
//  2. A primary is reset to a repair configuration ([RepairConfig]), and takes over the promises of step 1.
//     This is the commit point. The device no longer votes, and refuses all earlier configurations.
//  3. The replicators pass the repair on to the other primaries, and each catches up all the others. A device
//     joins when all others have done so, rather than a quorum.
//
// When the first device joins, all have left their earlier configurations, so no other quorum exists. Each
// has sent its data after leaving, so the device has every write for which any of them has voted. Steps 1 and
// 2 are harmless by themselves, because a reset device is like a wiped one that has lost nothing.
//
// # Partition power increase
//
// An increase splits a partition in two and leaves both halves on its devices. The rules above
// hold for each name separately, and a membership request for a partition is the same request for
// each of its names. So a device may replace its state by two copies at any time, independently of
// the other devices ([VoterState.Half]). It does so at the first request with the higher power.
// From then on it applies a request with the lower power to the half that has the request's name,
// which for the other half is a lost message, and refuses one without a name. Proxies with either
// ring thus vote on the same promises. The device must also report the same object to both,
// although it stores the object under two paths.
//
// TestModel runs these rules with lost, delayed and duplicated messages, wiped devices, ring
// changes and partition power increases. TestModelWithHastyRingChanges changes rings without waiting for the voters.
// TestHandovers adds incumbents.
//
// # Requesting a conditional write
//
// A filter sets X-Backend-If-Match, X-Backend-If-None-Match, X-Backend-If-Size or
// X-Backend-If-Last-Modified. X-Backend-If-Written: T adds that the object's PUT had the timestamp
// T or an earlier one. With X-Backend-Conditional-Version-Id: T, the write proposes T as its
// timestamp, and gets 409 if the object is newer. X-Backend-Etag-Is-At names the metadata that
// holds the ETag which clients see.
//
// # Storage format
//
// A device keeps one file for each partition, ballots/objects[-N]/<partition> or
// ballots/containers/<partition>, of at most 64 KiB unless many objects are quarantined. Each line
// is a CRC-32 and a JSON record, and the last record of each kind and name is in effect. A "seat"
// is the device's membership: "roll" is its configuration, "taken" says whether it has joined, and
// "power" is the partition power. A "vow" is its promise for one object. After some 150 promises
// the oldest are merged into "floor", which applies to all objects; while a primary is down, a
// false condition on an older object can then get 409 instead of 412.
package caspaxos
