package versioning

import (
	"strings"

	"apus/impl/swift"
)

// reserved starts and separates the parts of names that clients cannot use.
const reserved = "\x00"

// hiddenPrefix is the name prefix of versions containers.
const hiddenPrefix = reserved + "versions" + reserved

// hiddenContainer returns the name of a container's versions container. A container with a
// reserved name has none.
func hiddenContainer(container string) (string, bool) {
	if strings.Contains(container, reserved) {
		return "", false
	}
	return hiddenPrefix + container, true
}

// clientContainer returns the container to which a versions container belongs. Any other name
// is returned unchanged.
func clientContainer(hidden string) string {
	name, ok := strings.CutPrefix(hidden, hiddenPrefix)
	if !ok || strings.Contains(name, reserved) {
		return hidden
	}
	return name
}

// versionPrefix returns the name prefix of an object's versions.
func versionPrefix(object string) string { return reserved + object + reserved }

// versionName returns the name of a version. The newest sorts first.
func versionName(object string, id swift.Timestamp) string {
	return versionPrefix(object) + id.Inverted().Internal()
}

// parseVersionName is the inverse of versionName. It returns false for any other name.
func parseVersionName(name string) (object, id string, ok bool) {
	object, t, ok := splitVersionName(name)
	if !ok {
		return "", "", false
	}
	return object, t.Internal(), true
}

// splitVersionName is parseVersionName with the id as a timestamp.
func splitVersionName(name string) (object string, id swift.Timestamp, ok bool) {
	parts := strings.Split(name, reserved)
	if len(parts) != 3 || parts[0] != "" {
		return "", id, false
	}
	t, err := swift.ParseTimestamp(parts[2])
	if err != nil {
		return "", id, false
	}
	return parts[1], t.Inverted(), true
}

// keyOfVersion returns the key and the id of the version at a path, or false if the path is not that of a version.
func keyOfVersion(p swift.Path) (key swift.Path, id swift.Timestamp, ok bool) {
	if key.Container = clientContainer(p.Container); key.Container == p.Container {
		return key, id, false
	}
	key.Account = p.Account
	key.Object, id, ok = splitVersionName(p.Object)
	return key, id, ok
}
