// Package reference is the reference model of one bucket, as the Swift and S3 APIs show it. It
// follows the two API references and the consistency model in docs/concepts/consistency.md and docs/known-issues.md.
// It imports nothing from the implementation.
//
// # Rules
//
// Each kind of [Op] has a rule: a function that reads a [Bucket], changes it and returns the
// expected [Result]. Where the documentation permits several behaviours, the rule makes a choice,
// and is executed once for every combination of its choices. The first alternative of a choice is
// what a healthy cluster does for a single client.
//
// # Checking
//
// A [Checker] keeps every state that the bucket can be in. It takes a history in rounds, whose
// requests may overlap, and tries each order that agrees with real time. A state survives if its
// rules predict all responses of the round. If none does, the history is invalid.
//
// A refused request changes nothing. A request without a definite outcome, such as one that got
// 503, can stop before each of its writes. It leaves several states, among which later reads decide.
// If the storage servers were observed, [Record.Effect] can decide at once.
//
// A rule applies its writes to the true state, but decides on a view, which can be older:
//
//	read from    can also return
//	a majority   the states since a write that may not have reached a majority
//	the newest   the earlier states of the round
//	any replica  the states since the replicas last agreed, once one may have missed a write
//
// [Checker.Converged] reports that the replicas agree again. From then on reads must be exact.
//
// # Overlapping requests
//
// In an eventual policy, a request that meets a write of its key or of its bucket's settings may be
// refused with any error. No rule lists the statuses of single races. The invariants remain: after a
// 4xx nothing has changed, a success follows its rule and so destroys no acknowledged object and
// bypasses no protection, a read returns what some write has stored, and the replicas converge.
// Two stricter promises are checked too: plain uploads never refuse each other, and a completion and
// an abort of one upload both get a definite response.
//
// In a strong policy, a refusal too must follow from a state of the bucket, unless it asks the
// client to repeat the request. A counterexample is a bug of the store, and gets no rule.
//
// # Limits
//
// In a few situations the documentation promises nothing. The checker then stops with
// [Undefined], which names the documented limit.
package reference
