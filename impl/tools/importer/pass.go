package importer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"net/http"
	"sync"
	"sync/atomic"

	"apus/impl/client/s3"
	"apus/impl/lib/panics"
)

// Size is the size of a listing.
type Size struct {
	Keys          int64 `json:"keys"`
	Versions      int64 `json:"versions"`
	DeleteMarkers int64 `json:"delete_markers"`
	Bytes         int64 `json:"bytes"`
}

func (s *Size) add(key []s3.Version) {
	s.Keys += int64(min(1, len(key)))
	for _, v := range key {
		if s.Bytes += v.Size; v.Marker {
			s.DeleteMarkers++
		} else {
			s.Versions++
		}
	}
}

// Digest identifies a listing.
type Digest uint64

func (d *Digest) add(key []s3.Version) {
	if len(key) > 0 {
		sum := sha256.Sum256(fmt.Appendf(nil, "%#v", key))
		*d += Digest(binary.BigEndian.Uint64(sum[:]))
	}
}

// Progress counts the work of passes.
type Progress struct {
	// Keys counts those of the source that are done, and Bytes what has been read from it.
	Keys, Bytes atomic.Int64
}

// Result describes a pass.
type Result struct {
	// Source is what its listing has shown.
	Source Size `json:"source"`
	// Copied and Removed count versions and delete markers, and Updated the changes of tags and locks.
	Copied      int64 `json:"copied"`
	CopiedBytes int64 `json:"copied_bytes"`
	Removed     int64 `json:"removed"`
	Updated     int64 `json:"updated"`
	// Unlisted counts those of the copies that the source's listing lacks, and other calls have revealed.
	Unlisted int64 `json:"unlisted"`
	// Unverified counts the copies whose ETag is no checksum of their content.
	Unverified int64 `json:"unverified"`
	// Redated and NewIDs count the versions that a comparison has found with a later Last-Modified, and with another ID.
	Redated int64 `json:"redated"`
	NewIDs  int64 `json:"new_version_ids"`
	// Unretained counts those that have no retention at the source, although they are younger than its default.
	Unretained int64 `json:"unretained"`
	// Changing counts the keys that were left for the next pass, because they had changed since the listing.
	Changing int64 `json:"changing"`
	// Differences counts the keys that a comparison has found to differ, and Failures those that have had an error.
	Differences int64 `json:"differences"`
	Failures    int64 `json:"failures"`
	// Problems describes the first of both.
	Problems []Problem `json:"problems,omitempty"`
}

// Problem is a key that is not the same in both buckets.
type Problem struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

const (
	maxProblems = 100
	// maxFailuresInRow ends a pass, if they are all of the kind that a store causes by being down.
	maxFailuresInRow = 10
)

// mode is what a pass does.
type mode int

const (
	copying    mode = iota // what the listings show to differ
	correcting             // also metadata, tags and locks
	auditing               // like correcting, but only for what another listing shows and the destination lacks (audit.go)
	comparing              // like correcting, but it changes nothing
)

// isFinal reports whether no later pass would notice a key that this one leaves.
func (m mode) isFinal() bool { return m == auditing || m == comparing }

// pass goes through both buckets once.
type pass struct {
	*Import
	mode      mode
	versioned bool
	listed    Digest // of the source

	mu            sync.Mutex // guards the rest
	result        Result
	failuresInRow int
}

func (i *Import) newPass(m mode) *pass {
	return &pass{Import: i, mode: m, versioned: i.settings.versioning != ""}
}

func (p *pass) count(change func(*Result)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.result)
}

// run makes the keys of both listings equal, or compares them.
func (p *pass) run(ctx context.Context) (Result, error) {
	source := func(ctx context.Context) iter.Seq2[[]s3.Version, error] { return p.From.Keys(ctx, p.versioned) }
	return p.each(ctx, source, func(ctx context.Context, k key) error {
		defer p.Progress.Keys.Add(int64(min(1, len(k.source))))
		return p.equalize(ctx, k)
	})
}

// lister lists the source.
type lister func(context.Context) iter.Seq2[[]s3.Version, error]

// each calls work concurrently for the keys of a listing and those of the destination, and records the outcomes.
func (p *pass) each(parent context.Context, source lister, work func(context.Context, key) error) (Result, error) {
	ctx, stop := context.WithCancelCause(parent)
	defer stop(nil)
	var g panics.Group
	g.SetLimit(p.Concurrency)
	for k, err := range merge(source(ctx), p.To.Keys(ctx, p.versioned)) {
		if err != nil || ctx.Err() != nil {
			stop(err)
			break
		}
		p.count(func(r *Result) { r.Source.add(k.source) })
		p.listed.add(k.source)
		g.Go(func() error {
			if err := p.note(ctx, k.name, work(ctx, k)); err != nil {
				stop(err)
			}
			return nil
		})
	}
	err := g.Wait()
	switch {
	case err != nil:
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case p.result.Failures > 0:
		err = fmt.Errorf("%d keys have had an error", p.result.Failures)
	}
	return p.result, err
}

// note records the outcome for a key. It returns an error if no other key can succeed either.
func (p *pass) note(ctx context.Context, key string, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, differs := err.(difference)
	switch {
	case err == nil:
		p.failuresInRow = 0
		return nil
	case ctx.Err() != nil:
		return nil
	case isFatal(err):
		return err
	case differs:
		p.result.Differences++
	default:
		p.result.Failures++
	}
	if len(p.result.Problems) < maxProblems {
		p.result.Problems = append(p.result.Problems, Problem{key, err.Error()})
	}
	if s3.IsTransient(err) {
		if p.failuresInRow++; p.failuresInRow >= maxFailuresInRow {
			return err
		}
	}
	return nil
}

func isFatal(err error) bool {
	return s3.Status(err) == http.StatusInsufficientStorage ||
		s3.HasCode(err, "NoSuchBucket", "InvalidBucketState", "InvalidAccessKeyId", "ExpiredToken", "RequestTimeTooSkewed")
}

// key is what both buckets have of one key, oldest first.
type key struct {
	name                string
	source, destination []s3.Version
	// misplaced reports that the source has listed it out of order, so that destination is unknown.
	misplaced bool
}

// merge pairs the keys of two listings. The destination's is sorted. A key that only it seems to have may follow in the source's.
func merge(source, destination iter.Seq2[[]s3.Version, error]) iter.Seq2[key, error] {
	return func(yield func(key, error) bool) {
		next, stop := iter.Pull2(destination)
		defer stop()
		have, err, _ := next()
		// skipTo yields the destination's keys before a name, or for "" all.
		skipTo := func(name string) bool {
			for ; err == nil && have != nil && (name == "" || have[0].Key < name); have, err, _ = next() {
				if !yield(key{name: have[0].Key, destination: have}, nil) {
					return false
				}
			}
			if err != nil {
				yield(key{}, err)
			}
			return err == nil
		}
		highest := ""
		for versions, failed := range source {
			if failed != nil {
				yield(key{}, failed)
				return
			}
			k := key{name: versions[0].Key, source: versions, misplaced: versions[0].Key <= highest}
			if highest = max(highest, k.name); !skipTo(k.name) {
				return
			} else if have != nil && have[0].Key == k.name {
				k.destination = have
				have, err, _ = next()
			}
			if !yield(k, nil) {
				return
			}
		}
		skipTo("")
	}
}
