package info

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"apus/impl/web"
)

// Many namespaces are cached in parts, because memcached limits the size of an entry and each object
// write decodes one. A part ends with a pair that has the next lower bound and no container. The index
// has the format of namespaces too, with the keys of the parts. Swift's proxies read neither.
const (
	namespacesPerPart = 128
	indexPrefix       = "parts-of-"
)

// isWhole reports whether n is not a part.
func (n Namespaces) isWhole() bool { return n[0][0] == "" && n[len(n)-1][1] != "" }

func storeNamespaces(ctx context.Context, req *web.Request, key string, n Namespaces, ttl time.Duration) {
	if len(n) <= namespacesPerPart {
		storeShared(ctx, req, key, n, ttl)
		return
	}
	var index Namespaces
	for at := 0; at < len(n); at += namespacesPerPart {
		end := min(at+namespacesPerPart, len(n))
		part, partKey := slices.Clone(n[at:end]), "shard-updating-part/"+rand.Text()
		if end < len(n) {
			part = append(part, [2]string{n[end][0], ""})
		}
		storeShared(ctx, req, partKey, part, ttl)
		index = append(index, [2]string{part[0][0], partKey})
	}
	storeShared(ctx, req, indexPrefix+key, index, ttl)
}

// loadNamespaces returns the cached namespaces, or nil. Unless object is empty, it may return only the
// part that includes that name.
func loadNamespaces(ctx context.Context, req *web.Request, key, object string) *Namespaces {
	get := func(key string) *Namespaces {
		if entry, ok := req.Meta.Cache.Get(ctx, key); ok {
			return decoded(req, key, entry, decodeNamespaces)
		}
		return nil
	}
	if n := get(key); n != nil {
		return n
	}
	index := get(indexPrefix + key)
	switch {
	case index == nil:
		return nil
	case object != "":
		return get(index.valueOf(object))
	}
	var all Namespaces
	for _, entry := range *index {
		part := get(entry[1])
		if part == nil {
			return nil
		}
		all = append(all, (*part)[:min(len(*part), namespacesPerPart)]...)
	}
	return &all
}
