package metaupdate

import (
	"crypto/rand"
	"net/http"
	"strings"

	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// PhaseHeader is the metadata in which a write records "<phase> <timestamp> <nonce>". It is
// valid only if the timestamp is the write's own, since Python proxies carry unknown metadata
// forward.
const PhaseHeader = "X-Object-Transient-Sysmeta-Update"

// Phases of a write. A PUT and an ordinary POST have none.
const (
	claim  = "claim"
	commit = "commit"
	abort  = "abort"
)

// tentative ends the nonce of a claim whose metadata is not known to have been committed on a majority.
const tentative = "?"

func newWrite(phase string, at swift.Timestamp) string {
	return phase + " " + at.Internal() + " " + rand.Text()
}

func writeOf(h http.Header) string {
	write := h.Get(PhaseHeader)
	if fields := strings.Fields(write); len(fields) != 3 || fields[1] != timestamp(h).Internal() {
		return ""
	}
	return write
}

func phaseOf(write string) string {
	phase, _, _ := strings.Cut(write, " ")
	return phase
}

func hasPhase(write, phase string, at swift.Timestamp) bool {
	return write != "" && strings.HasPrefix(write, phase+" "+at.Internal()+" ")
}

// IsCommit reports whether the value of PhaseHeader marks metadata with the timestamp at as a commit.
func IsCommit(write string, at swift.Timestamp) bool { return hasPhase(write, commit, at) }

// IsAbort is like IsCommit for an abort.
func IsAbort(write string, at swift.Timestamp) bool { return hasPhase(write, abort, at) }

// IsTentative is like IsCommit for metadata that can be rolled back even if a majority has it.
func IsTentative(write string, at swift.Timestamp) bool {
	return IsAbort(write, at) || hasPhase(write, claim, at) && strings.HasSuffix(write, tentative)
}

// Adopt returns the timestamp and the value of PhaseHeader with which the metadata of a commit
// replaces its abort.
func Adopt(committed swift.Timestamp) (swift.Timestamp, string) {
	return after(committed), newWrite(claim, after(committed)) + tentative
}

// LossRecord returns the timestamp that a voter records when it discards metadata.
//
// A commit and its abort share a timestamp, and replication may restore either. Each therefore has its own
// record just before that timestamp. The timestamp itself stands for any other metadata, and for an unreadable file.
func LossRecord(write string, at swift.Timestamp) swift.Timestamp {
	switch {
	case IsAbort(write, at):
		return swift.NewTimestamp(at.Ticks()-1, caspaxos.LostAbort)
	case IsCommit(write, at):
		return swift.NewTimestamp(at.Ticks()-1, caspaxos.LostCommit)
	}
	return at
}

// Restores reports whether metadata is that for which LossRecord returned lost, or newer.
func Restores(write string, at, lost swift.Timestamp) bool {
	own := LossRecord(write, at)
	if own == at {
		return !at.Before(lost)
	}
	return lost == own || lost.Before(own.WithOffset(caspaxos.LostAbort))
}
