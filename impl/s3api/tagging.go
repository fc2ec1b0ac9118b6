package s3api

import (
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/client/info"
	"apus/impl/journal"
	"apus/impl/s3/chunks"
	"apus/impl/s3/notification"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

const (
	tagHeader     = "X-Amz-Tagging"
	tagDirective  = "X-Amz-Tagging-Directive"
	objectTags    = objectlock.TagsPrefix
	containerTags = "X-Container-Sysmeta-S3api-Tagging"

	// maxTagging limits the size of a tagging document, in which every character may be
	// escaped.
	maxTagging = 256 << 10
)

// taggingHandler serves the tagging operations of buckets and objects, and sets the tags of new
// objects.
type taggingHandler struct {
	call     *call
	config   *bucketConfig
	versions *versioningHandler
	metadata *metadataUpdater
}

// getTagging returns the tags of a bucket, an object or a version. For a bucket without tags
// it returns NoSuchTagSet.
func (h *taggingHandler) getTagging() (*web.Response, error) {
	c := h.call
	r := c.request(http.MethodHead, c.bucket, c.key)
	name := containerTags
	if c.key != "" {
		query := url.Values{}
		if err := h.versions.addVersionID(query); err != nil {
			return nil, err
		}
		r.SetQuery(withoutSegments(query))
		name = objectTags
	}
	if c.background {
		info.RequireMajority(r)
	}
	resp, err := c.readAuthorized(c.object(), r)
	if err != nil {
		return nil, err
	}
	resp.Discard()
	list := tags.Decode(chunks.Join(resp.Header, name))
	if len(list) == 0 && c.key == "" {
		return nil, s3err.NoSuchTagSet.New("BucketName", c.bucket)
	}
	result, err := xmlResponse(list.Document())
	if v, ok := resp.Header["X-Object-Version-Id"]; ok && err == nil {
		result.Header["X-Object-Version-Id"] = v
	}
	return result, err
}

func (h *taggingHandler) putTagging() (*web.Response, error) {
	text, err := h.call.readDocument(maxTagging)
	if err != nil {
		return nil, err
	}
	limit := tags.MaxPerObject
	if h.call.key == "" {
		limit = tags.MaxPerBucket
	}
	list, err := tags.Parse(text, limit)
	if err != nil {
		return nil, err
	}
	return h.setTags(list, http.StatusOK)
}

func (h *taggingHandler) deleteTagging() (*web.Response, error) {
	return h.setTags(nil, http.StatusNoContent)
}

// setTags replaces the tags of the request's bucket, object or version, and returns an empty response with status.
func (h *taggingHandler) setTags(list tags.List, status int) (*web.Response, error) {
	if h.call.key == "" {
		return h.config.writeSetting(containerTags, list.Encode(), status)
	}
	event := notification.PutTagging
	if h.call.client.Method == http.MethodDelete {
		event = notification.DeleteTagging
	}
	version, err := h.metadata.update(objectTags, func(post, object http.Header) error {
		post.Set(swift.BackendEvent, string(event))
		post.Set(journal.PostVersionHeader, object.Get("X-Object-Version-Id"))
		return chunks.Set(post, objectTags, list.Encode())
	})
	if err != nil {
		return nil, err
	}
	resp := web.Empty(status)
	if version != "" {
		resp.Header.Set("X-Object-Version-Id", version)
	}
	return resp, nil
}

// setObjectTags gives a new object the tags in x-amz-tagging.
func (h *taggingHandler) setObjectTags(r *web.Request) error {
	v := h.call.header.Get(tagHeader)
	if v == "" {
		return nil
	}
	list, err := tags.FromHeader(v)
	if err != nil {
		return err
	}
	return chunks.Set(r.Header, objectTags, list.Encode())
}

// setCopyTags gives a copy the tags of its source, unless the client replaces them.
func (h *taggingHandler) setCopyTags(r *web.Request, o *sourceObject) error {
	c := h.call
	switch v := c.header.Get(tagDirective); {
	case v == "REPLACE":
		list, err := tags.FromHeader(c.header.Get(tagHeader))
		if err != nil {
			return err
		}
		return chunks.Replace(r.Header, objectTags, list.Encode())
	case v != "" && v != "COPY":
		return s3err.Argument("x-amz-tagging-directive", v, "Unknown tagging directive.")
	case c.header.Get(tagHeader) != "":
		return s3err.InvalidRequest.WithMessage("x-amz-tagging needs x-amz-tagging-directive: REPLACE when an object is copied.")
	}
	return chunks.Set(r.Header, objectTags, chunks.Join(o.header, objectTags))
}

// addTagCount adds x-amz-tagging-count to a response.
func addTagCount(h http.Header) {
	if n := len(tags.Decode(chunks.Join(h, objectTags))); n > 0 {
		h.Set("X-Amz-Tagging-Count", strconv.Itoa(n))
	}
}
