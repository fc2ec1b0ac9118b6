package s3

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// This file has the other ways to learn what a bucket holds, for callers that cannot afford to miss what Keys does not yield.

// relistPageSize is a prime, so that the pages of both listings end at different keys.
const relistPageSize = 997

// Relist is like Keys, but fails in other ways. It lists objects with the first version of ListObjects. It ignores the store's markers,
// and begins each page after the last entry but one of the page before. It ends only at a page that has nothing new.
// A store that does not sort its keys may leave some out, so only what it yields means something.
func (b *Bucket) Relist(ctx context.Context, versioned bool) iter.Seq2[[]Version, error] {
	return byKey(func(yield func(Version, error) bool) {
		next := cursor{Values: url.Values{}}
		if versioned {
			next.Set("versions", "")
		}
		for {
			entries, err := b.pageByPosition(ctx, &next, versioned)
			if err != nil {
				yield(Version{}, fmt.Errorf("listing %s: %w", b, err))
			}
			if len(entries) == 0 {
				return
			}
			for _, e := range entries {
				if !yield(e.version(versioned), nil) {
					return
				}
			}
		}
	})
}

// pageByPosition returns the next entries of Relist, or none at the end, and moves the cursor past them.
func (b *Bucket) pageByPosition(ctx context.Context, next *cursor, versioned bool) ([]entry, error) {
	p, err := b.page(ctx, next.Values, relistPageSize)
	if err != nil {
		return nil, err
	}
	entries := p.Entries
	if *p.IsTruncated && len(entries) > 1 {
		entries = entries[:len(entries)-1]
	}
	if len(entries) > 0 && !next.move(positionOf(entries[len(entries)-1], versioned)) {
		return entries, nil
	}
	if *p.IsTruncated {
		return nil, errNoLaterPage
	}
	return nil, nil
}

// positionOf returns the parameters of the page that follows an entry.
func positionOf(e entry, versioned bool) map[string]string {
	if versioned {
		return map[string]string{"key-marker": e.Key, "version-id-marker": e.version(true).ID}
	}
	return map[string]string{"marker": e.Key}
}

// minioMetadata is the file that makes a directory on MinIO's drives an object.
const minioMetadata = "xl.meta"

// Below returns the keys that begin with that of an object and a slash. MinIO stores them, but omits them from the bucket's listing
// if they are on the same drives as the object: it does not look into a directory that has its file of metadata.
// It does look if the folder object KEY/ exists, and the prefix excludes the name of that file. Below tries the prefixes in ASCII.
func (b *Bucket) Below(ctx context.Context, versioned bool, key string) ([]string, error) {
	folder := key + "/"
	keys, err := b.keysWith(ctx, versioned, folder)
	if err != nil || !slices.Contains(keys, folder) {
		return keys, err
	}
	for n := range len(minioMetadata) {
		for next := ' '; next <= '~'; next++ {
			more, err := b.keysWith(ctx, versioned, folder+minioMetadata[:n]+string(next))
			if err != nil {
				return nil, err
			}
			keys = append(keys, more...)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// keysWith returns the keys with a prefix. There are none if the store refuses that as a name.
func (b *Bucket) keysWith(ctx context.Context, versioned bool, prefix string) (keys []string, _ error) {
	for versions, err := range byKey(b.Entries(ctx, versioned, prefix)) {
		if Status(err) == http.StatusBadRequest || HasCode(err, "NoSuchKey") {
			break
		}
		if err != nil {
			return nil, err
		}
		keys = append(keys, versions[0].Key)
	}
	return keys, nil
}

// Usage is what a store says of a bucket apart from its listings.
type Usage struct {
	IsMinIO bool
	// Keys is MinIO's count, which is as old as the last pass of its scanner. Objects is Ceph's, of versions and of the parts of
	// unfinished uploads. Each is 0 if the store does not reveal it.
	Keys, Objects int64
}

const (
	// minioOwner is the owner of every object in MinIO's listings. Unlike the Server header, it passes a reverse proxy.
	minioOwner = "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4"
	cephCount  = "X-Rgw-Object-Count"
)

// Usage returns the bucket's usage. A refusal is no error.
func (b *Bucket) Usage(ctx context.Context) (u Usage, _ error) {
	h, body, err := b.call(ctx, request{method: http.MethodGet, query: url.Values{"max-keys": {"1"}}})
	u.IsMinIO = strings.Contains(h.Get("Server"), "MinIO") || bytes.Contains(body, []byte(minioOwner))
	switch {
	case IsTransient(err):
	case u.IsMinIO:
		u.Keys, err = b.minioKeys(ctx)
	default: // recent versions of Ceph count only if they are asked to
		h, _, err = b.call(ctx, request{method: http.MethodHead, query: url.Values{"read-stats": {"true"}}})
		u.Objects, _ = strconv.ParseInt(h.Get(cephCount), 10, 64) // other stores lack it
	}
	if IsTransient(err) {
		return u, err
	}
	return u, ctx.Err()
}

// minioKeys reads the bucket's count from the one call of MinIO's administration that every user may make.
func (b *Bucket) minioKeys(ctx context.Context) (int64, error) {
	_, body, err := b.Bucket("minio").call(ctx, request{method: http.MethodGet, key: "admin/v3/accountinfo"})
	var account struct {
		Buckets []struct {
			Name    string
			Objects int64
		}
	}
	if err == nil {
		err = json.Unmarshal(body, &account)
	}
	for _, bucket := range account.Buckets {
		if bucket.Name == b.Name {
			return bucket.Objects, nil
		}
	}
	return 0, err
}
