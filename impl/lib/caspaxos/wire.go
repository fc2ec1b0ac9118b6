package caspaxos

// HTTP methods and headers that proxies send to the primaries of an object. Object servers
// that do not support the methods respond with 405.
const (
	// MethodVote carries a Request in JSON and returns a Response.
	MethodVote = "VOTE"
	// MethodAccept performs the PUT or DELETE that HeaderAccept names, but only if it was
	// promised. A DELETE has its ballot in X-Timestamp and HeaderBy. A PUT has HeaderBallot
	// and HeaderBy in the metadata footer after its body, so that the promise can be requested
	// once the body has arrived.
	MethodAccept = "ACCEPT"

	// HeaderVoters accompanies a vote of package quorum. It holds the Config.Summary of the device's configuration.
	HeaderVoters = "X-Backend-Voters"

	HeaderAccept = "X-Backend-Accept"
	HeaderBallot = "X-Backend-Ballot"
	HeaderBy     = "X-Backend-Ballot-By"
)
