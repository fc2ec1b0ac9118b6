package replicate

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"apus/impl/client/info"
	"apus/impl/client/target"
	"apus/impl/journal"
	"apus/impl/lib/panics"
	"apus/impl/replicate/replica"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

// comparedVersions is about the number of versions that one call of Compare reads.
const comparedVersions = 500

// Compare compares one page of a bucket's keys, those that follow after.Object, with each destination. The result has the
// marker for the next page.
//
// expires reports that the bucket has lifecycle rules. Their delete markers are not replicated and cannot be told from
// those of clients, so a missing delete marker then does not count as a difference.
func (s *Service) Compare(ctx context.Context, after swift.Path, bucket *info.ContainerInfo, c *replication.Config, expires bool) (sum replication.Comparison, err error) {
	keys, err := s.keysAfter(ctx, after, comparedVersions)
	if err != nil || len(keys) == 0 {
		return sum, err
	}
	sum.Keys, sum.NextMarker = int64(len(keys)), url.QueryEscape(keys[len(keys)-1])
	for _, d := range c.Destinations {
		to, err := s.openDestination(ctx, after, bucket, d)
		if err != nil {
			return sum, err
		}
		results := make([]replication.Comparison, len(keys))
		var g panics.Group
		g.SetLimit(laneKeys)
		for i, key := range keys {
			g.Go(func() (err error) {
				k := s.sourceKey(swift.Path{Account: after.Account, Container: after.Container, Object: key}, bucket, c, d.ID)
				results[i], err = k.compare(ctx, d, to, expires)
				return err
			})
		}
		err = g.Wait()
		to.Transport.(*http.Transport).CloseIdleConnections()
		if err != nil {
			return sum, err
		}
		for _, r := range results {
			sum.Add(r)
		}
	}
	return sum, nil
}

// openDestination connects to a destination. Unless it fails, the caller closes the idle connections of its transport.
func (s *Service) openDestination(ctx context.Context, from swift.Path, bucket *info.ContainerInfo, d replication.Destination) (*replica.Destination, error) {
	t, err := s.journal.Target(ctx, d.Target)
	if err != nil {
		return nil, err
	}
	if !t.Serves(from.Account) {
		return nil, errRemoved
	}
	store, err := target.NewStore(s.host, t.Config)
	if err != nil {
		return nil, err
	}
	to, err := replica.Open(ctx, store, d.Bucket, replication.BucketID(from.Container, bucket.PutTimestamp))
	if err != nil {
		store.Transport.(*http.Transport).CloseIdleConnections()
	}
	return to, err
}

// CheckDestination returns an error unless a destination can take replicas now.
func (s *Service) CheckDestination(ctx context.Context, from swift.Path, bucket *info.ContainerInfo, d replication.Destination) error {
	to, err := s.openDestination(ctx, from, bucket, d)
	if err == nil {
		to.Transport.(*http.Transport).CloseIdleConnections()
	}
	return err
}

// compare counts each version of the key as equal at the destination, pending, different, or not selected by the rules.
// If any version differs, compare reads the queue and then compares again. Otherwise a version that is copied in between
// would have no task left, and would be reported as different.
func (k sourceKey) compare(ctx context.Context, d replication.Destination, to *replica.Destination, expires bool) (r replication.Comparison, err error) {
	all, err := k.versions(ctx, swift.Timestamp{}, replica.Latest)
	if err != nil {
		return r, err
	}
	selected := slices.DeleteFunc(slices.Clone(all), func(v version) bool { return v.isLink || !k.selects(v) })
	r.Unselected = int64(len(all) - len(selected))
	pair, versions := k.pairedWith(to, nil), pick(selected, k.selects)
	compare := func() ([]string, error) {
		reasons, err := pair.Compare(ctx, versions)
		if err != nil && !IsTransient(err) && ctx.Err() == nil { // the destination refuses this key
			return slices.Repeat([]string{journal.ErrorText(err)}, len(versions)), nil
		}
		return reasons, err
	}
	reasons, err := compare()
	if err != nil {
		return r, err
	}
	isPending := make([]bool, len(reasons))
	for i, reason := range reasons {
		if reason != "" {
			if isPending[i], err = k.isBehind(ctx, d, selected[i]); err != nil {
				return r, err
			}
		}
	}
	if slices.ContainsFunc(reasons, func(reason string) bool { return reason != "" }) { // it may have been copied since it was compared
		if reasons, err = compare(); err != nil {
			return r, err
		}
	}
	for i, v := range selected {
		switch {
		case reasons[i] == "":
			r.Equal++
		case isPending[i]:
			r.Pending++
		case v.Marker && expires:
			r.Unselected++
		default:
			difference := replication.Difference{Key: url.QueryEscape(k.Key.Object), Version: v.ID, Destination: d.Target + "/" + d.Bucket, Reason: reasons[i]}
			r.Add(replication.Comparison{Different: 1, Differences: []replication.Difference{difference}})
		}
	}
	return r, nil
}

// isBehind reports whether a version waits to be copied, and has not failed.
func (k sourceKey) isBehind(ctx context.Context, d replication.Destination, v version) (bool, error) {
	tasks, err := k.waiting(ctx, k.config, d, k.Key.Object, v)
	return slices.ContainsFunc(tasks, func(t task) bool { return t.Failure == "" }), err
}
