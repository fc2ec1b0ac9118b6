package s3api

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/middleware/s3api/fault"
	"apus/impl/web"
)

// The parts of an upload go with the object that was made of them. But two versions can
// be made of the same: by two requests to complete one upload, as when a client tries
// again too soon, and by a write that is refused after the object from before there were
// versions has been made one. Then the parts go with the last of them.

// partsToDelete are the parts that go with an object or version, whose header is given.
// They are those of its own upload, whatever else a list that was read later may name.
func (c *call) partsToDelete(key string, version url.Values, h http.Header) ([]piece, error) {
	id := h.Get(uploadIDSysmeta)
	if id == "" || !config.Truth(h.Get(largeObject)) {
		return nil, nil
	}
	if shared, err := c.sharesParts(key, version, h); err != nil || shared {
		return nil, err
	}
	parts, err := c.manifestOf(key, version)
	return slices.DeleteFunc(parts, func(p piece) bool {
		container, name := split(p.Path)
		return bucketOf(container) != c.bucket || container == c.bucket || !strings.HasPrefix(name, key+"/"+id+"/")
	}), err
}

// sharesParts tells whether another version is made of the same upload as the one whose
// header is given. The listing may be late, so the current one is asked itself.
func (c *call) sharesParts(key string, version url.Values, h http.Header) (bool, error) {
	have, err := c.container(c.bucket)
	upload := h.Get(uploadIDSysmeta)
	if err != nil || have.VersionsContainer() == "" || upload == "" {
		return false, err
	}
	own := *c // who may delete need not be allowed to read
	own.key, own.trusted = key, true
	id := cmp.Or(version.Get("version-id"), "null")
	current, err := own.headVersion(key, nil)
	if err != nil && !isFault(err, fault.NoSuchKey) {
		return false, err
	}
	if err == nil && versionOf(current.Header) != id && current.Header.Get(uploadIDSysmeta) == upload {
		return true, nil
	}
	list, shared := web.BareETag(h.Get("X-Manifest-Etag")), false
	err = own.eachVersion(key, func(row listed) error {
		if shared = row.Hash == list && versionID(row.VersionID) != id; shared {
			return errEnough
		}
		return nil
	})
	return shared, err
}

// versionOf is the id of the version that an answer is about.
func versionOf(h http.Header) string { return cmp.Or(h.Get("X-Object-Version-Id"), "null") }

// shareAccess gives the containers with parts the ACLs that a request has given their bucket:
// who can read the parts can read the objects.
func (c *call) shareAccess(given http.Header) error {
	have, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	for _, suffix := range slices.Compact([]string{"", have.Sysmeta[partsKey]}) {
		r := c.request(http.MethodPost, c.bucket+uploadsSuffix+suffix, "")
		for _, name := range [...]string{"X-Container-Read", "X-Container-Write"} {
			if v, ok := given[name]; ok {
				r.Header[name] = v
			}
		}
		if err := c.done(r); err != nil && !isFault(err, fault.NoSuchBucket) {
			return err
		}
	}
	return nil
}
