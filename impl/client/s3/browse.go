package s3

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// This file has the listings that a person browses: those of buckets, and of objects with common prefixes.

// ListedBucket is an entry of ListBuckets.
type ListedBucket struct {
	Name string
	// CreationDate is as the store has sent it, normally in RFC 3339.
	CreationDate string
}

// ListBuckets returns the store's buckets.
func (s *Store) ListBuckets(ctx context.Context) ([]ListedBucket, error) {
	var all []ListedBucket
	query := url.Values{}
	for {
		var doc struct {
			Buckets           []ListedBucket `xml:"Buckets>Bucket"`
			ContinuationToken string
		}
		err := s.Bucket("").decode(ctx, request{method: http.MethodGet, query: query}, "ListAllMyBucketsResult", &doc)
		if err != nil {
			return nil, err
		}
		all = append(all, doc.Buckets...)
		if doc.ContinuationToken == "" || doc.ContinuationToken == query.Get("continuation-token") {
			return all, nil
		}
		query.Set("continuation-token", doc.ContinuationToken)
	}
}

// Buckets returns the names of the store's buckets.
func (s *Store) Buckets(ctx context.Context) (names []string, err error) {
	all, err := s.ListBuckets(ctx)
	for _, b := range all {
		names = append(names, b.Name)
	}
	return names, err
}

// Item is an object or a common prefix. A common prefix has only a Key.
type Item struct {
	Key      string
	IsPrefix bool
	// ETag has no quotes.
	ETag         string
	Size         int64
	LastModified time.Time
}

// List yields the result of ListObjectsV2: for each page its objects, and then its common prefixes.
// The delimiter may be empty. Unlike Entries, List does not repeat a request that has failed.
func (b *Bucket) List(ctx context.Context, prefix, delimiter string) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		// A policy can allow the empty prefix, but not a missing one.
		next := &cursor{Values: url.Values{"list-type": {"2"}, "encoding-type": {"url"}, "prefix": {prefix}}}
		if delimiter != "" {
			next.Set("delimiter", delimiter)
		}
		for {
			items, more, err := b.nextItems(ctx, next)
			if err != nil {
				yield(Item{}, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if !more {
				return
			}
		}
	}
}

// nextItems reads the page at a cursor, and advances the cursor.
func (b *Bucket) nextItems(ctx context.Context, next *cursor) (items []Item, more bool, err error) {
	var p page
	if err := b.decode(ctx, request{method: http.MethodGet, query: next.Values}, "ListBucketResult", &p); err != nil {
		return nil, false, err
	}
	if err = p.normalize(); err == nil {
		err = next.advance(&p)
	}
	if err == nil {
		items, err = p.items()
	}
	if err != nil {
		return nil, false, fmt.Errorf("listing %s: %w", b, err)
	}
	return items, *p.IsTruncated, nil
}

// items returns the objects and the common prefixes of a normalized page.
func (p *page) items() (items []Item, err error) {
	for _, e := range p.Entries {
		items = append(items, Item{Key: e.Key, ETag: strings.Trim(e.ETag, `"`), Size: e.Size, LastModified: e.LastModified})
	}
	for _, prefix := range p.Prefixes {
		if strings.EqualFold(p.EncodingType, "url") {
			if prefix, err = url.QueryUnescape(prefix); err != nil {
				return nil, err
			}
		}
		items = append(items, Item{Key: prefix, IsPrefix: true})
	}
	return items, nil
}
