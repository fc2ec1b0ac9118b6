package access

import (
	"net/http"
	"strings"

	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
)

// conditionValues asks its source for each condition key once: a policy can have hundreds of conditions on one body or object.
type conditionValues struct {
	source func(key string) ([]string, error)
	known  map[string][]string
	// anonymous is set while the keys that name the client have the value accesspolicy.Anonymous, and askedName once a policy has used one.
	anonymous, askedName bool
}

// get returns the values of a condition key, and remembers them for later calls. It serves as
// [accesspolicy.Request.Value].
func (c *conditionValues) get(key string) ([]string, error) {
	if c.anonymous && accesspolicy.NamesAnonymous(key) {
		c.askedName = true
		return []string{accesspolicy.Anonymous}, nil
	} else if values, ok := c.known[key]; ok {
		return values, nil
	}
	values, err := c.source(key)
	if err != nil {
		return nil, err
	} else if c.known == nil {
		c.known = map[string][]string{}
	}
	c.known[key] = values
	return values, nil
}

// forgetAnonymous stops get from returning "anonymous" for aws:userid and aws:PrincipalAccount, so that an unsigned
// request lacks these keys. It reports whether a policy has been given that value, and so might now decide differently.
func (c *conditionValues) forgetAnonymous() bool {
	c.anonymous = false
	return c.askedName
}

// TagValues returns the values of a condition key about tags. existing returns the object's tags, and requested those
// that the request would store. ok is false for other keys.
func TagValues(key string, existing, requested func() (tags.List, error)) (values []string, ok bool, err error) {
	const allKeys = "s3:requestobjecttagkeys"
	load := requested
	name, ok := strings.CutPrefix(key, accesspolicy.RequestTag)
	if !ok && key != allKeys {
		if name, ok = strings.CutPrefix(key, accesspolicy.ExistingTag); !ok {
			return nil, false, nil
		}
		load = existing
	}
	list, err := load()
	for _, t := range list {
		if key == allKeys {
			values = append(values, t.Key)
		} else if t.Key == name {
			values = append(values, t.Value)
		}
	}
	return values, true, err
}

// VersionIDs returns the values of the condition key s3:VersionId for a request that names the version id.
//
// A null version has two IDs: "null", and the timestamp under which it is or will be stored in the versions container.
// VersionIDs returns both, so that a client cannot evade a condition by using the other one. head returns the header of
// a majority's response to an S3 HEAD of a version, which need not exist.
func VersionIDs(id string, head func(id string) (http.Header, error)) ([]string, error) {
	if at, err := swift.ParseTimestamp(id); err == nil {
		id = at.Internal()
	} else if id == "" {
		return nil, nil
	} else if id != "null" {
		return []string{id}, nil
	}
	h, err := head(id)
	stored := versioned.ArchiveID(h)
	switch {
	case err != nil:
		return nil, err
	case stored != "" && h.Get("X-Object-Version-Id") == "null":
		return []string{"null", stored}, nil
	case stored != "" || id == "null":
		return []string{id}, nil
	}
	// The version does not exist, but another request may archive the null version under this ID before this one acts.
	if h, err = head("null"); err == nil && versioned.ArchiveID(h) == id {
		return []string{"null", id}, nil
	}
	return []string{id}, err
}
