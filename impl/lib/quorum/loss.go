package quorum

import "apus/impl/swift"

// LostMetadata returns the timestamp that a device records when it discards the metadata of s.
//
// The commit and the abort of an atomic update share a timestamp, and replication may restore either. Each
// therefore has its own record just before that timestamp. The timestamp itself stands for any other metadata, and
// for a file that could not be read.
func LostMetadata(s State) swift.Timestamp {
	switch {
	case s.Tentative:
		return swift.NewTimestamp(s.Meta.Ticks()-1, 1)
	case s.Commit:
		return swift.NewTimestamp(s.Meta.Ticks()-1, 2)
	}
	return s.Meta
}

// Restores reports whether s has the metadata for which LostMetadata returned lost, or newer metadata.
func (s State) Restores(lost swift.Timestamp) bool {
	switch {
	case s.Deleted || lost == LostMetadata(s):
		return true
	case s.Commit || s.Tentative:
		return lost.Before(LostMetadata(State{Meta: s.Meta, Tentative: true}))
	}
	return lost.Before(s.Meta)
}
