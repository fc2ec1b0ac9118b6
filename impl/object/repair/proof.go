package repair

import (
	"context"
	"errors"
	"slices"

	"apus/impl/assert"
	"apus/impl/object/ssync"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// sendAndProve is like Sender.Send, for a job that needs proofs. If the receiver does not
// confirm the updates, equal suffix hashes still prove that it has the objects.
//
// Hashes are trusted only from a receiver that has accepted the exchange. It took the
// partition's replication lock to do so, so it is neither this same device nor a node that is
// reverting the partition to this one.
func (p *Pass) sendAndProve(ctx context.Context, j *Job, s ssync.Job) (ssync.Result, error) {
	if err := assert.Check(s.To.ID != j.Self.ID, "a device does not confirm its own objects"); err != nil {
		return ssync.Result{}, err
	}
	report, proved := s.Proved, map[swift.Hash]bool{}
	s.Proved = func(proof ssync.Proof) error {
		if err := assert.Check(!proved[proof.Hash], "a device confirms an object once"); err != nil {
			return err
		}
		proved[proof.Hash] = true
		return report(proof)
	}
	res, err := p.daemon.Sender.Send(ctx, s)
	if !errors.Is(err, ssync.ErrUpdatesFailed) || errors.Is(err, ssync.ErrUnread) {
		return res, err
	}
	// The objects are listed before the suffixes are hashed, so that a hash covers no older state.
	offers, lerr := unproved(&s, proved)
	if lerr != nil {
		return res, err
	}
	equal := p.equalSuffixes(ctx, j, &s, offers)
	lacking := int64(0)
	for _, o := range offers {
		backdated := o.Deleted && o.Data.DeletedAt() != o.Data // it may be left out of the hash
		if !equal[o.Hash.Suffix()] || backdated {
			lacking++
		} else if err := report(ssync.Proof(o)); err != nil {
			return res, err
		}
	}
	res.Sent = max(res.Sent, res.Missing+res.Outdated-lacking)
	if lacking > 0 {
		return res, err
	}
	return res, nil
}

// unproved lists the objects of a job for which there is no proof yet.
func unproved(s *ssync.Job, proved map[swift.Hash]bool) (out []diskfile.Offer, err error) {
	offers := s.Device.Offers(s.Policy, s.Partition, s.Suffixes)
	if s.Fragment != nil {
		offers.Prefs = s.Fragment.Local
	}
	for {
		o, ok, err := offers.Next()
		if err != nil || !ok {
			return out, err
		}
		if !proved[o.Hash] && (s.Only == nil || s.Only(o.Hash)) {
			out = append(out, o)
		}
	}
}

// equalSuffixes returns the suffixes of the offers that have the same hash on both devices.
// Both devices rehash them, because a cached hash may cover files that were lost.
func (p *Pass) equalSuffixes(ctx context.Context, j *Job, s *ssync.Job, offers []diskfile.Offer) map[string]bool {
	var suffixes []string
	for _, o := range offers {
		suffixes = append(suffixes, o.Hash.Suffix())
	}
	if suffixes = slices.Compact(suffixes); len(suffixes) == 0 {
		return nil
	}
	if _, err := p.Replicate(ctx, j, s.To, suffixes, ""); err != nil {
		return nil
	}
	remote, err := p.Hashes(ctx, j, s.To, "")
	if err != nil {
		return nil
	}
	local, err := j.Device.Hashes(ctx, j.Policy, j.Part, suffixes)
	if err != nil {
		return nil
	}
	equal := map[string]bool{}
	for _, suffix := range suffixes {
		equal[suffix] = sameContent(local[suffix], remote[suffix], s.Fragment)
	}
	return equal
}

// sameContent compares the hashes of a suffix; with erasure coding, those of the fragments that f names.
func sameContent(local, remote string, f *ssync.Fragment) bool {
	if local == "" || remote == "" || f == nil {
		return local != "" && local == remote
	}
	here, there := diskfile.SplitHash(local), diskfile.SplitHash(remote)
	onlyTombstones := f.Local.Fragment == diskfile.NoFragment
	return here[diskfile.NoFragment] == there[diskfile.NoFragment] && (onlyTombstones || here[f.Local.Fragment] == there[f.RemoteIndex])
}
