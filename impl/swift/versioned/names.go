package versioned

import (
	"strings"

	"apus/impl/swift"
)

// containerPrefix is the name prefix of versions containers.
const containerPrefix = swift.Reserved + "versions" + swift.Reserved

// ContainerOf returns the name of a bucket's versions container. The bucket must not have a reserved name.
func ContainerOf(bucket string) string { return containerPrefix + bucket }

// Container is like ContainerOf for any container. One with a reserved name has no versions container.
func Container(bucket string) (string, bool) {
	if strings.Contains(bucket, swift.Reserved) {
		return "", false
	}
	return ContainerOf(bucket), true
}

// BucketOf returns the bucket to which a versions container belongs. Any other name is returned unchanged.
func BucketOf(container string) string {
	name, ok := strings.CutPrefix(container, containerPrefix)
	if !ok || strings.Contains(name, swift.Reserved) {
		return container
	}
	return name
}

// Prefix returns the name prefix of a key's versions.
func Prefix(key string) string { return swift.Reserved + key + swift.Reserved }

// Name returns the name of a version in the versions container. The ID is inverted, so that the newest version sorts
// first: version 1700000000.00000 of the key "o" is named "\x00o\x008299999999.99999".
func Name(key string, id swift.Timestamp) string {
	return Prefix(key) + id.Inverted().Internal()
}

// ParseName is the inverse of Name. It returns false unless name consists of a key and a timestamp in that form.
func ParseName(name string) (key string, id swift.Timestamp, ok bool) {
	parts := strings.Split(name, swift.Reserved)
	if len(parts) != 3 || parts[0] != "" {
		return "", id, false
	}
	t, err := swift.ParseTimestamp(parts[2])
	if err != nil {
		return "", id, false
	}
	return parts[1], t.Inverted(), true
}

// Path returns the path of a key's version. container is the versions container that the bucket's settings name.
// Only requests that allow reserved names can access the path.
func Path(key swift.Path, container string, id swift.Timestamp) swift.Path {
	return swift.Path{Account: key.Account, Container: container, Object: Name(key.Object, id)}
}

// ParsePath returns the key and the id of the version at a path, or false if the path is not that of a version.
func ParsePath(p swift.Path) (key swift.Path, id swift.Timestamp, ok bool) {
	if key.Container = BucketOf(p.Container); key.Container == p.Container {
		return key, id, false
	}
	key.Account = p.Account
	key.Object, id, ok = ParseName(p.Object)
	return key, id, ok
}
