package aio

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"apus/impl/web"
)

// EventName is the type of an event, as Amazon names it in a notification configuration.
type EventName string

// The types of events.
const (
	ObjectCreatedPut                       EventName = "s3:ObjectCreated:Put"
	ObjectCreatedPost                      EventName = "s3:ObjectCreated:Post"
	ObjectCreatedCopy                      EventName = "s3:ObjectCreated:Copy"
	ObjectCreatedCompleteMultipartUpload   EventName = "s3:ObjectCreated:CompleteMultipartUpload"
	ObjectRemovedDelete                    EventName = "s3:ObjectRemoved:Delete"
	ObjectRemovedDeleteMarkerCreated       EventName = "s3:ObjectRemoved:DeleteMarkerCreated"
	ObjectTaggingPut                       EventName = "s3:ObjectTagging:Put"
	ObjectTaggingDelete                    EventName = "s3:ObjectTagging:Delete"
	LifecycleExpirationDelete              EventName = "s3:LifecycleExpiration:Delete"
	LifecycleExpirationDeleteMarkerCreated EventName = "s3:LifecycleExpiration:DeleteMarkerCreated"
)

// Event describes a change of an object, through either API.
type Event struct {
	Name EventName
	Time time.Time
	// Key is not percent-encoded.
	Bucket, Key string
	// VersionID is empty in a bucket that has never had versioning.
	VersionID string
	// Sequencer orders the events of a key, when compared as a string. It is empty for a change of tags.
	Sequencer string
	// Size, ETag, ContentType and Metadata are set only for a new object. The ETag has no quotes, and
	// the names in Metadata are in lower case, without x-amz-meta-.
	Size              int64
	ETag, ContentType string
	Metadata          map[string]string
}

// eventBuffer is the capacity of the channel of Events, so that a test can write first and receive afterwards.
const eventBuffer = 10_000

// Events returns the events of a bucket of the first user, for the changes that begin after it has
// returned. The bucket needs no notification configuration. An event can arrive more than once, and
// out of order. names selects types of events, and may have wildcards such as "s3:ObjectCreated:*".
// The default is all.
//
// The channel is closed when ctx is canceled, the cluster ends or the bucket is deleted. It is also
// closed if the receiver falls behind by much more than 10,000 events.
func (c *Cluster) Events(ctx context.Context, bucket string, names ...EventName) (<-chan Event, error) {
	if err := (Bucket{Name: bucket}).validate(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lab.running.Err() != nil {
		return nil, errors.New("the cluster has ended")
	}
	req := listenRequest(bucket, names)
	if err := c.sign(req); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.lab.running, cancel)
	// The request bypasses the proxy's port, where a fault plan could end it.
	resp := c.front.proxy.Serve(ctx, req)
	if !resp.OK() {
		defer cancel()
		defer stop()
		text, _ := resp.ReadAll(1 << 10) // only used in the error message
		return nil, fmt.Errorf("cannot listen to bucket %s: status %d: %s", bucket, resp.Status, text)
	}
	events := make(chan Event, eventBuffer)
	c.listeners.Go(func() {
		defer close(events)
		defer cancel()
		defer stop()
		defer resp.Body.Close() // only read from
		decodeEvents(ctx, resp.Body, events)
	})
	return events, nil
}

// listenRequest returns an unsigned request for ListenBucketNotification.
func listenRequest(bucket string, names []EventName) *web.Request {
	if len(names) == 0 {
		names = []EventName{"s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectTagging:*", "s3:LifecycleExpiration:*"}
	}
	query := url.Values{"ping": {"10"}}
	for _, name := range names {
		query.Add("events", string(name))
	}
	req := web.NewRequest(http.MethodGet, "/"+bucket)
	req.RawQuery = query.Encode()
	return req
}

// decodeEvents sends the events in a response to a channel, until the response or ctx ends.
func decodeEvents(ctx context.Context, body io.Reader, events chan<- Event) {
	for lines := json.NewDecoder(body); ; {
		var line struct{ Records []record }
		if lines.Decode(&line) != nil {
			return
		}
		for _, r := range line.Records {
			select {
			case events <- r.event():
			case <-ctx.Done():
				return
			}
		}
	}
}

// record is an event in MinIO's shape.
type record struct {
	EventName EventName
	EventTime time.Time
	S3        struct {
		Bucket struct{ Name string }
		Object struct {
			Key, VersionID, Sequencer, ETag, ContentType string
			Size                                         int64
			UserMetadata                                 map[string]string
		}
	}
}

func (r record) event() Event {
	o := r.S3.Object
	e := Event{
		Name: r.EventName, Time: r.EventTime, Bucket: r.S3.Bucket.Name, Key: o.Key, VersionID: o.VersionID, Sequencer: o.Sequencer,
		Size: o.Size, ETag: o.ETag, ContentType: o.ContentType,
	}
	switch e.Name {
	case "s3:ObjectCreated:PutTagging":
		e.Name = ObjectTaggingPut
	case "s3:ObjectCreated:DeleteTagging":
		e.Name = ObjectTaggingDelete
	}
	for header, value := range o.UserMetadata {
		if name, ok := strings.CutPrefix(strings.ToLower(header), "x-amz-meta-"); ok {
			if e.Metadata == nil {
				e.Metadata = map[string]string{}
			}
			e.Metadata[name] = value
		}
	}
	return e
}
