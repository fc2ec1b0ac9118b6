package general

import (
	"bytes"
	"slices"
	"strings"

	"apus/sim/check"
	"apus/sim/reference"
)

// checkPlaintext reports content or metadata that reaches a disk of a cluster that encrypts.
func (r *run) checkPlaintext(file string, data []byte) {
	switch {
	case r.cluster == nil || r.cluster.Encryption() == nil || r.failed():
	case bytes.Contains(data, []byte(reference.Watermark)):
		r.violate("plaintext/body", "", "an object's body was written unencrypted to %s", file)
	case bytes.Contains(data, []byte("X-Object-Meta-")):
		r.violate("plaintext/metadata", "", "an object's metadata was written unencrypted to %s", file)
	}
}

// plaintextETags returns a violation if a container database of a cluster that encrypts has the
// MD5 of a plain object.
func (r *run) plaintextETags(seen *check.Seen) []check.Violation {
	i := slices.IndexFunc(seen.Rows, func(row check.Row) bool {
		return !row.Deleted && row.Size > 0 && strings.HasPrefix(row.Type, "text/") && row.StoredETag == row.ETag && !strings.Contains(row.ETag, ";")
	})
	if i < 0 || r.cluster.Encryption() == nil {
		return nil
	}
	row := seen.Rows[i]
	return []check.Violation{{Property: "plaintext", Kind: "etag", Path: row.Container + "/" + row.Name, Text: row.Device.String() + " lists the unencrypted ETag " + row.ETag}}
}
