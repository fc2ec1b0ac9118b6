package label

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"apus/impl/lib/usertext"
	"apus/impl/storage/devices"
)

// refuse returns a refusal whose remedy ends with the command that overrides it, and what that costs.
func (d Device) refuse(cause, reason, remedy, cost string) *devices.Refusal {
	command := "apus label --accept "
	if d.SwiftDir != "" {
		command += "--swift-dir " + usertext.ShellWord(d.SwiftDir) + " "
	}
	return &devices.Refusal{Dir: d.Dir, Cause: cause, Reason: reason, Remedy: fmt.Sprintf(
		"%s. To use the device as it is, %s, run: %s", remedy, cost, command+usertext.ShellWord(d.Dir))}
}

func (d Device) refuseHash(evidence string) *devices.Refusal {
	return d.refuse(CauseWrongHash,
		fmt.Sprintf("its data was written with another swift_hash_path_prefix or swift_hash_path_suffix than those in %s (%s)",
			path.Join(d.SwiftDir, "swift.conf"), evidence),
		"Restore both values exactly, and restart; quotes are part of a value. If the disk comes from another cluster, empty it",
		"which makes its data unreadable")
}

func (d Device) refuseAttributes(evidence string) *devices.Refusal {
	return d.refuse(CauseLostAttributes,
		"its files have lost the extended attributes that hold the metadata of objects ("+evidence+")",
		"Copy it again from the original with cp -a, rsync -aX, or tar --xattrs for both packing and unpacking. "+
			"If other devices have intact copies, you can empty it instead",
		"which quarantines those objects")
}

func (d Device) refuseStale(m *Missed) *devices.Refusal {
	return d.refuse(CauseStale,
		fmt.Sprintf("it has been absent from the %s ring since %s, longer than reclaim_age, while %s accepted deletions, so it would bring deleted data back",
			d.Data.Server, m.Since.Format(time.RFC3339), m.Witness),
		"Check that the other devices are intact, then empty or replace it; replication refills it",
		"although deleted data may reappear")
}

func (d Device) refuseWaiting(since time.Time, s *survey) *devices.Refusal {
	detail, remedy := "no response from "+strings.Join(s.silent[:min(len(s.silent), 3)], ", "), "Start the other nodes"
	if s.noRing {
		detail, remedy = "no ring names them", fmt.Sprintf("Copy %s.ring.gz to %s", d.Data.Server, d.SwiftDir)
	}
	return d.refuse(CauseWaiting,
		fmt.Sprintf("it was last in service at %s, more than reclaim_age ago, and too few %s servers respond to tell whether it has missed deletions (%s)",
			since.Format(time.RFC3339), d.Data.Server, detail),
		remedy+"; it then returns to service by itself",
		"although deleted data may reappear")
}

const (
	// minCorrupt is the least number of corrupt items in a sample that stops an auditor.
	minCorrupt = 10
	// acceptedFor is how long files are quarantined without limit after Accept.
	acceptedFor = 30 * 24 * time.Hour
)

// isAccepted reports whether the operator has recently overridden the checks.
func (d Device) isAccepted(now time.Time) bool {
	l, _, _ := d.read() // an unreadable label overrides nothing
	return now.Sub(l.Accepted) < acceptedFor
}

// CheckQuarantine returns a refusal if most of a sample is corrupt. The cause is then probably not in
// the files, and an auditor must leave them in place. Files that cannot be read are left to [ReadErrors].
func (d Device) CheckQuarantine(ctx context.Context, now time.Time) *devices.Refusal {
	s := d.Sample(ctx)
	bad := s.Size() - s[Intact]
	if bad < minCorrupt || bad <= s[Intact] || d.isAccepted(now) {
		return nil
	}
	return d.refuse(CauseCorrupt, fmt.Sprintf("%d of %d sampled %ss are corrupt", bad, s.Size(), d.Data.Server),
		"Compare swift.conf with that of the other nodes, then check the kernel log, the controller and the disk",
		"which quarantines them")
}
