package fragments

import (
	"maps"
	"net/http"
	"strconv"

	"apus/impl/policy"
)

// archiveMetadata returns the footer metadata, which is known only after the archive has been
// sent. The override headers make containers list the object rather than the archive. They use
// the older names, which every object server supports. The request's footers may replace the
// overrides, but not the archive's ETag or the EC sysmeta.
func archiveMetadata(p *policy.EC, index int, archiveETag, objectETag string, length int64, footers http.Header) http.Header {
	size := strconv.FormatInt(length, 10)
	h := http.Header{
		"X-Backend-Container-Update-Override-Etag": {objectETag},
		"X-Backend-Container-Update-Override-Size": {size},
	}
	maps.Copy(h, footers)
	dropMeta(h)
	maps.Copy(h, http.Header{
		"Etag":      {archiveETag},
		metaIndex:   {strconv.Itoa(index)},
		metaETag:    {objectETag},
		metaLength:  {size},
		metaScheme:  {p.String()},
		metaSegment: {strconv.FormatInt(p.Segment, 10)},
	})
	return h
}
