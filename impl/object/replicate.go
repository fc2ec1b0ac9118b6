package object

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/lib/pickle"
	"apus/impl/storage/diskfile"
	"apus/impl/web"
)

// HashTag returns the ETag of a REPLICATE response whose hashes have the given sum (see
// diskfile.HashSum). If a replicator sends it in If-None-Match, an apus server with the same
// hashes responds 304; Python Swift responds with the hashes.
func HashTag(sum string) string {
	if sum == "" {
		return ""
	}
	return `"apus-1-` + sum + `"`
}

// replicate handles REPLICATE. Without suffixes in the path, it returns the hash of every
// suffix in the partition. With suffixes, which rsync has just written to, it invalidates
// their hashes and returns None. It also fsyncs their files, which rsync does not do, because
// the sender may remove its own copies after the response.
func (c *call) replicate(ctx context.Context) *web.Response {
	if c.suffixes != "" {
		suffixes := strings.Split(c.suffixes, "-")
		err := c.dev.InvalidateSuffixes(c.policy, c.part, suffixes)
		// The files are synced even after an error, because SSYNC would confirm them.
		return c.pickleResponse(nil, cmp.Or(err, c.dev.SyncSuffixes(ctx, c.policy, c.part, suffixes)))
	}
	var sum diskfile.HashSum
	var err error
	if theirs := c.Header.Get("If-None-Match"); theirs != "" {
		if sum, err = c.dev.HashSum(ctx, c.policy, c.part); err == nil && theirs == HashTag(sum.Sum) {
			return web.Empty(http.StatusNotModified)
		}
	}
	if sum.Hashes == nil && err == nil {
		sum.Hashes, err = c.dev.Hashes(ctx, c.policy, c.part, nil)
	}
	return c.pickleResponse(hashDict(sum.Hashes, c.policy.EC != nil), err)
}

// pickleResponse returns a response with v pickled as its body, or an error response if err is
// not nil.
func (c *call) pickleResponse(v any, err error) *web.Response {
	var body []byte
	if err == nil {
		body, err = pickle.Encode(v, pickle.Protocol2)
	}
	if err != nil {
		return c.errorResponse(err)
	}
	return web.Text(http.StatusOK, string(body), "text/html; charset=UTF-8")
}

// hashDict returns the hashes sorted by suffix. An unknown hash is None, which never matches a
// peer's. For an erasure-coded policy it is omitted instead, because Swift's reconstructor
// expects a dict and abandons the partition if it finds None.
func hashDict(hashes map[string]string, ec bool) pickle.Dict {
	d := make(pickle.Dict, 0, len(hashes))
	for _, suffix := range slices.Sorted(maps.Keys(hashes)) {
		if hash := hashes[suffix]; hash != "" || !ec {
			d = append(d, pickle.Item{Key: suffix, Value: diskfile.FormatHash(hash)})
		}
	}
	return d
}
