package check

import (
	"cmp"
	"fmt"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
)

// mergeRows keeps the newest row of each name. At the same timestamp a
// deletion wins, as in Swift.
func mergeRows(rows []Row) map[swift.Path]*Row {
	merged := map[swift.Path]*Row{}
	for i := range rows {
		r := &rows[i]
		p := r.ObjectPath()
		old := merged[p]
		if old == nil || r.Timestamp.After(old.Timestamp) || r.Timestamp == old.Timestamp && r.Deleted {
			merged[p] = r
		}
	}
	return merged
}

func compareRow(rec *Record, row *Row) (kind, text string) {
	live := rec != nil && !rec.Tombstone
	listed := row != nil && !row.Deleted
	switch {
	case live && !listed:
		return "missing", "the object exists but is in no listing"
	case listed && !live:
		return "ghost", fmt.Sprintf("%s lists the object with timestamp %s, but it does not exist", row.Device, row.Timestamp.Normal())
	case !live:
		return "", ""
	}
	etag, _, _ := strings.Cut(row.ETag, ";")
	want := rec.MD5
	if target := rec.Metadata["X-Object-Sysmeta-Symlink-Target-Etag"]; target != "" && strings.HasPrefix(row.ETag, target) && strings.Contains(row.ETag, "; slo_etag=") {
		want = target // the link that completes a large object is listed with the ETag of its manifest
	}
	// As in Swift, an override outlasts a POST that changes the content type.
	wantType := cmp.Or(rec.Metadata["X-Object-Sysmeta-Container-Update-Override-Content-Type"], rec.Metadata["Content-Type"])
	if row.Size != rec.Size || strings.TrimSpace(etag) != want || mediaType(row.Type) != mediaType(wantType) ||
		model.ValueOfType(row.Type) != model.ValueOfType(wantType) {
		return "wrong", fmt.Sprintf("the row on %s has %d bytes, %s, %s; the object has %d bytes, %s, %s",
			row.Device, row.Size, row.ETag, row.Type, rec.Size, rec.MD5, rec.Metadata["Content-Type"])
	}
	return "", ""
}

func mediaType(contentType string) string {
	kind, _, _ := strings.Cut(contentType, ";")
	return kind
}
