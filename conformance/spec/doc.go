// Package spec is the specification of a strongly consistent S3 bucket, and checks histories of requests against it.
// The simulator and "apus-conform consistency" both use it. It shares no code with the servers.
//
// # The contract
//
// A bucket behaves as if it served one request at a time. Each request takes effect at one moment between its call and
// its response. A write without a definite response takes effect entirely, at any later time, or never.
//
// rules.go says what one request does to a bucket. It follows the Amazon S3 API Reference. Where stores may choose
// between several responses, a rule returns them all. That includes some which differ from Amazon's but lose nothing, such as
// a deletion of a missing key that adds no delete marker. The conformance suite checks those, and the order of keys in a listing.
// The rules know neither users nor clocks: every request has all rights, and no retention period ends.
//
// # Checking
//
// [Check] lets Porcupine search for an order of the requests in which the rules give the recorded responses.
// It divides the history by keys, because the cost of a search grows steeply with its size.
//
// Each indefinite write of a key multiplies that cost. A workload should therefore give every write a content of its
// own, and move on to new keys after a few indefinite writes.
//
// # Exceptions
//
// An [Exception] is a named way in which a store may fall short of the contract. The rules do not know it.
// It splits the history into further searches, and rewrites or omits requests in those (exceptions.go).
package spec
