package importer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"apus/impl/client/s3"
)

// This file looks for what the source has and does not list. The copy and the comparison would both miss that.

// ErrUncounted means that the source counts more objects than any call reveals.
var ErrUncounted = errors.New("the source may have objects that it does not list")

// audit copies what other calls reveal and the destination lacks, and adds that to the result of the last pass.
// It then requires that the destination has as many objects as the source counts.
func (i *Import) audit(ctx context.Context, last *Result) error {
	i.Caveats = nil
	var usage s3.Usage
	err := s3.Retry(ctx, func() (err error) {
		usage, err = i.From.Usage(ctx)
		return err
	})
	if err != nil {
		return err
	}
	p := i.newPass(auditing)
	found, err := p.each(ctx, i.relist(false), func(ctx context.Context, k key) error {
		if err := p.bringMissing(ctx, k); err != nil || !usage.IsMinIO {
			return err
		}
		return p.bringBelow(ctx, k.name)
	})
	if err == nil && p.versioned {
		found, err = p.each(ctx, i.relist(true), p.bringMissing)
	}
	last.addAudit(found)
	switch {
	case err != nil:
		return err
	case found.Differences > 0:
		return fmt.Errorf("%w, or its listings contradict each other in %d keys", ErrSourceChanged, found.Differences)
	}
	return i.checkUsage(ctx, usage)
}

func (r *Result) addAudit(found Result) {
	r.Unlisted = found.Copied
	r.Copied += found.Copied
	r.CopiedBytes += found.CopiedBytes
	r.Removed += found.Removed
	r.Updated += found.Updated
	r.Unverified += found.Unverified
	r.Differences += found.Differences
	r.Failures += found.Failures
	r.Problems = append(r.Problems, found.Problems...)
}

// relist returns the second listing of the source. If the source cannot give all of it, it ends early, with a caveat.
func (i *Import) relist(versioned bool) lister {
	return func(ctx context.Context) iter.Seq2[[]s3.Version, error] {
		return func(yield func([]s3.Version, error) bool) {
			for versions, err := range i.From.Relist(ctx, versioned) {
				if err != nil && ctx.Err() == nil && !s3.IsTransient(err) {
					i.Caveats = append(i.Caveats, fmt.Sprintf("that the listing is complete, because a second one has failed: %v", err))
					return
				}
				if !yield(versions, err) {
					return
				}
			}
		}
	}
}

// bringMissing makes a key equal, unless the destination has all that the second listing shows of it.
func (p *pass) bringMissing(ctx context.Context, k key) error {
	if len(align(k.source, k.destination, dates{}).add) == 0 {
		return nil
	}
	k.misplaced = true // so that both sides are read again
	return p.equalize(ctx, k)
}

// bringBelow makes the keys equal that MinIO may hide behind an object.
func (p *pass) bringBelow(ctx context.Context, name string) error {
	if strings.HasSuffix(name, "/") {
		return nil
	}
	names, err := p.From.Below(ctx, p.versioned, name)
	if err != nil {
		return err
	}
	for _, hidden := range names {
		k := key{name: hidden, source: []s3.Version{{Key: hidden}}, misplaced: true}
		if err := p.note(ctx, hidden, p.equalize(ctx, k)); err != nil {
			return err
		}
	}
	return nil
}

const (
	minioHides = "MinIO does not list a key such as reports/q1.csv while reports is an object too"
	minioLags  = "its count lags behind by a pass of its scanner, so wait if you have just deleted objects. " + minioHides +
		"; create the empty object reports/ there, which lets the import find it"
	cephCounts = "Ceph also counts the parts of unfinished uploads, so abort those, and check the bucket's index with radosgw-admin"
)

// checkUsage compares the source's counts with the destination. A lower count proves nothing, since it may be old.
func (i *Import) checkUsage(ctx context.Context, usage s3.Usage) error {
	switch {
	case usage.IsMinIO && usage.Keys == 0:
		i.Caveats = append(i.Caveats, "that no key is hidden: "+minioHides+", and it has no count of this bucket")
	case usage.IsMinIO:
		i.Caveats = append(i.Caveats, "that no key is hidden: "+minioHides+", and with several drives does not count it either")
	}
	if usage.Keys == 0 && usage.Objects == 0 {
		return nil
	}
	have, _, err := i.survey(ctx, i.To)
	if err != nil {
		return err
	}
	counted, found, remedy := usage.Objects, have.Versions, cephCounts
	if usage.IsMinIO {
		counted, found, remedy = usage.Keys, have.Keys, minioLags
	}
	switch {
	case counted <= found:
		return nil
	case i.IgnoreCount:
		i.Caveats = append(i.Caveats, fmt.Sprintf("that the source counts %d objects by mistake; the import has found %d", counted, found))
		return nil
	}
	return fmt.Errorf("%w: it counts %d, and the import has found %d; %s", ErrUncounted, counted, found, remedy)
}
