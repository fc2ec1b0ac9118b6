package versioning

import "apus/impl/swift"

// Stored returns the path of an object's version in hidden, the versions container named in
// the container's settings. Only pre-authorized requests that allow reserved names can access
// it.
func Stored(object swift.Path, hidden string, id swift.Timestamp) swift.Path {
	return swift.Path{Account: object.Account, Container: hidden, Object: versionName(object.Object, id)}
}
