// Package containers tests apus in containers: the static binary in a FROM scratch image, run
// as a proxy and three storage nodes on a private network. The conformance cases run against
// the cluster. Then nodes are paused, killed and partitioned according to a fault plan in the
// simulator's format, while package consistency sends requests and checks the responses.
//
// It is a separate module because the container client has many dependencies that nothing else
// needs.
package containers
