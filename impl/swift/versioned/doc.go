// Package versioned defines how Swift's object versioning stores a key: the names of its versions, the headers that
// identify them, and the state of the key in its bucket. It does no I/O. Package versioning is the filter.
//
// # Storage format
//
// The versions of the objects in container c are stored in a hidden container with the
// reserved name "\0versions\0c". A version of object o is named "\0o\0" followed by the
// inverted timestamp of its write, so that the newest is listed first. The timestamp is the
// version's id. c has the sysmeta Versions-Enabled (True or False) and Versions-Container, the
// encoded name of the versions container.
//
// For each existing object, c itself holds a static symlink to the current version. Its
// timestamp is the version's with offset 1. The sysmeta Versions-Symlink identifies it, and
// flags for the symlink filter let it target a reserved name and not count as a hop. A
// deletion is a version too, an empty object of type archive.DeleteMarker, and it removes the
// link. Any other object in c was written while versioning was off: its id is "null", and it
// becomes a version when it is overwritten.
//
// In S3 the null version keeps its id when it is overwritten. Its row then has [NullParameter].
package versioned
