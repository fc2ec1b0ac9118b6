// Package importer copies a bucket from any S3 store into a closed bucket of apus (package imports), and opens that once both are equal.
//
// It keeps no state of its own. A pass merges the listings of both buckets, and makes each key of the destination equal to the
// source's (key.go). It can therefore be interrupted at any time, and its memory depends only on the versions of the largest key.
//
// A listing shows neither metadata nor tags nor locks. [Import.Finish] reads those of every version: once to correct them, and once
// more to compare. It opens the bucket only if that finds no difference, and if three listings of the source are the same.
// In between, it asks the source in other ways for what its listing may lack (audit.go).
package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"apus/impl/client/s3"
	"apus/impl/lib/keylock"
	"apus/impl/s3/imports"
)

// Config describes the import of one bucket.
type Config struct {
	From, To *s3.Bucket
	// Concurrency is the number of keys that are copied at once.
	Concurrency int
	// Without names those of [Settings] that are neither read nor brought.
	Without []string
	// Unchecked copies the objects whose content contradicts their ETags.
	Unchecked bool
	// IgnoreCount opens the bucket although the source counts more objects than it reveals.
	IgnoreCount bool
	// Progress counts while a pass runs. Several imports can share it.
	Progress *Progress
}

// Import is the import of one bucket. One of its methods may run at a time.
type Import struct {
	Config
	// Omissions describes what the source has, and the import cannot bring.
	Omissions []string
	// Caveats describes what Finish could not verify.
	Caveats []string
	// Finished reports that the bucket is open. Nothing is left to do.
	Finished bool

	settings bucketSettings
	refused  []*SettingError
	state    imports.State
	keys     keylock.Map
}

// Prepare reads the source's settings, and creates the destination unless an earlier run has.
func Prepare(ctx context.Context, c Config) (*Import, error) {
	i := &Import{Config: c}
	if !imports.IsSource(c.From.String()) {
		return nil, fmt.Errorf("the source %q is too long, or has characters other than ASCII's", c.From)
	}
	c.To.Header.Set(imports.SourceHeader, c.From.String())
	err := s3.Retry(ctx, func() (err error) {
		if i.settings, err = i.readSource(ctx); err == nil {
			i.Omissions, err = i.omissions(ctx)
		}
		return err
	})
	if err == nil {
		err = s3.Retry(ctx, func() error { return i.prepareDestination(ctx) })
	}
	for _, e := range i.refused {
		i.Omissions = append(i.Omissions, e.Error())
	}
	return i, err
}

func (i *Import) prepareDestination(ctx context.Context) error {
	state, err := i.To.Import(ctx)
	if s3.HasCode(err, "NoSuchBucket") {
		h := http.Header{}
		if i.settings.locked {
			h.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
		}
		if err = i.To.Create(ctx, h); err == nil || s3.HasCode(err, "BucketAlreadyOwnedByYou") {
			state, err = i.To.Import(ctx)
		}
	}
	switch {
	case s3.Status(err) == http.StatusNotImplemented:
		return fmt.Errorf("the destination must be an apus that has \"apus import\": %w", err)
	case err != nil:
		return err
	case state.Source == "":
		return fmt.Errorf("the bucket %s exists already, and an import needs a new one; delete it, or import into another account", i.To)
	case state.Source != i.From.String():
		return fmt.Errorf("the bucket %s is an import from %s, and not from %s; name that source, or import into another account", i.To, state.Source, i.From)
	case !state.Closed:
		i.Finished = true
		return nil
	}
	i.state = state
	if err := i.checkKind(ctx); err != nil {
		return err
	} else if err := i.setVersioning(ctx, false); err != nil {
		return err
	} else if err := i.bringSettings(ctx); err != nil {
		return err
	}
	return i.To.AbortUploads(ctx) // of a run that was killed
}

// Copy copies what the listings show to differ. Its result is valid with an error too.
func (i *Import) Copy(ctx context.Context) (Result, error) {
	return i.newPass(copying).run(ctx)
}

// ErrSourceChanged means that the source has changed during Finish.
var ErrSourceChanged = errors.New("the source has changed during the last pass")

// Finish makes a last pass and compares both buckets. If they are equal, it opens the destination. compared is nil unless the
// comparison has begun. A setting that cannot be brought is a [*SettingError], because a bucket without it may be unsafe.
func (i *Import) Finish(ctx context.Context) (copied Result, compared *Result, err error) {
	if len(i.refused) > 0 {
		return copied, nil, i.refused[0]
	}
	last, comparison := i.newPass(correcting), i.newPass(comparing)
	if copied, err = last.run(ctx); err != nil {
		return copied, nil, err
	}
	if err = i.audit(ctx, &copied); err != nil {
		return copied, nil, err
	}
	result, err := comparison.run(ctx)
	if err != nil {
		return copied, &result, err
	}
	var now bucketSettings
	_, listed, err := i.Survey(ctx)
	if err == nil {
		err = s3.Retry(ctx, func() (err error) {
			now, err = i.readSource(ctx)
			return err
		})
	}
	switch {
	case err != nil:
	case last.listed != listed || comparison.listed != listed || !i.settings.sameKind(now):
		err = ErrSourceChanged
	case result.Differences > 0:
		err = fmt.Errorf("%w, or the import cannot make %d keys equal", ErrSourceChanged, result.Differences)
	default:
		i.settings = now
		if err = s3.Retry(ctx, func() error { return i.open(ctx) }); err == nil {
			i.Finished, err = true, s3.Retry(ctx, func() error { return i.confirmSettings(ctx) })
		}
	}
	return copied, &result, err
}

func (i *Import) open(ctx context.Context) error {
	if state, err := i.To.Import(ctx); err != nil || !state.Closed { // the response to an earlier attempt was lost
		return err
	}
	for _, step := range []func(context.Context) error{i.To.AbortUploads, i.bringSettings} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if len(i.refused) > 0 {
		return i.refused[0]
	} else if err := i.setVersioning(ctx, true); err != nil {
		return err
	}
	return i.To.Open(ctx)
}

// Abandon opens a bucket as it is. It first deletes the lifecycle rules and the Allow statements of the policy, which would
// delete or reveal an incomplete copy.
func Abandon(ctx context.Context, from, to *s3.Bucket) error {
	to.Header.Set(imports.SourceHeader, from.String())
	state, err := to.Import(ctx)
	if err != nil {
		return err
	}
	if !state.Closed {
		return to.Open(ctx)
	}
	policy, err := to.Setting(ctx, bucketPolicy)
	if err != nil {
		return err
	}
	if err := keepDenies(ctx, to, policy); err != nil {
		return err
	}
	if err := deleteSetting(ctx, to, "lifecycle"); err != nil {
		return err
	}
	return to.Open(ctx)
}

// Survey lists the source, and returns its size and a digest of the listing.
func (i *Import) Survey(ctx context.Context) (size Size, listed Digest, err error) {
	return i.survey(ctx, i.From)
}

func (i *Import) survey(ctx context.Context, b *s3.Bucket) (size Size, listed Digest, err error) {
	for versions, err := range b.Keys(ctx, i.settings.versioning != "") {
		if err != nil {
			return size, listed, err
		}
		size.add(versions)
		listed.add(versions)
	}
	return size, listed, nil
}
