package notification

import (
	"encoding/json"
	"maps"
	"net/url"
	"strings"
)

// record is an element of Records, in Amazon's "Event message structure" and with MinIO's additions.
type record struct {
	EventVersion      string            `json:"eventVersion"`
	EventSource       string            `json:"eventSource"`
	Region            string            `json:"awsRegion"`
	Time              string            `json:"eventTime"`
	Name              string            `json:"eventName"`
	User              identity          `json:"userIdentity"`
	RequestParameters map[string]string `json:"requestParameters"`
	ResponseElements  map[string]string `json:"responseElements"`
	S3                struct {
		SchemaVersion string `json:"s3SchemaVersion"`
		Configuration string `json:"configurationId"`
		Bucket        bucket `json:"bucket"`
		Object        object `json:"object"`
	} `json:"s3"`
	Source map[string]string `json:"source,omitempty"`
}

type identity struct {
	Principal string `json:"principalId"`
}

type bucket struct {
	Name  string   `json:"name"`
	Owner identity `json:"ownerIdentity"`
	ARN   string   `json:"arn"`
}

type object struct {
	Key         string            `json:"key"`
	Size        *int64            `json:"size,omitempty"`
	ETag        string            `json:"eTag,omitempty"`
	ContentType string            `json:"contentType,omitempty"`
	Metadata    map[string]string `json:"userMetadata,omitempty"`
	Version     string            `json:"versionId,omitempty"`
	Sequencer   string            `json:"sequencer,omitempty"`
}

// amazon returns the record of an event in Amazon's shape.
func (r *Rule) amazon(e *Event) record {
	out := record{
		EventVersion: "2.1", EventSource: "aws:s3", Region: r.Region, Time: e.Time.UTC().Format("2006-01-02T15:04:05.000Z"), Name: string(e.Name),
		User: identity{e.Principal}, RequestParameters: map[string]string{"sourceIPAddress": e.Address},
		ResponseElements: map[string]string{"x-amz-request-id": e.RequestID, "x-amz-id-2": e.RequestID},
	}
	if e.Name.Tags() || e.Name.group() == Expire.group() {
		out.EventVersion = "2.3"
	}
	out.S3.SchemaVersion, out.S3.Configuration = "1.0", r.ID
	out.S3.Bucket = bucket{e.Bucket, identity{e.Account}, "arn:aws:s3:::" + e.Bucket}
	out.S3.Object = object{
		Key: strings.ReplaceAll(url.QueryEscape(e.Key), "%2F", "/"), Size: e.Size, ETag: e.ETag, Version: e.Version, Sequencer: e.Sequencer,
	}
	return out
}

// minio returns the record of an event in MinIO's shape.
func (r *Rule) minio(e *Event) record {
	out := r.amazon(e)
	out.EventVersion, out.EventSource, out.Name = "2.0", "minio:s3", namePrefix+string(r.name(e.Name))
	if e.Name.Tags() {
		out.Name = namePrefix + map[Name]string{PutTagging: "ObjectCreated:PutTagging", DeleteTagging: "ObjectCreated:DeleteTagging"}[e.Name]
	}
	out.RequestParameters["principalId"], out.RequestParameters["region"] = e.Principal, r.Region
	out.Source = map[string]string{"host": e.Address, "port": "", "userAgent": e.UserAgent}
	if e.Name.group() == Expire.group() { // MinIO's consumers recognize an expiry by this
		out.Source["userAgent"] = "Internal: [ILM-Expiry]"
	}
	o := &out.S3.Object
	if o.Key, o.ContentType = url.QueryEscape(e.Key), e.ContentType; e.Name.Creates() {
		o.Metadata = map[string]string{"content-type": e.ContentType}
		maps.Copy(o.Metadata, e.Metadata)
	}
	return out
}

type message struct {
	EventName string `json:",omitempty"`
	Key       string `json:",omitempty"`
	Records   []record
}

func (m message) encode() []byte {
	text, _ := json.Marshal(m) // strings and numbers cannot fail
	return text
}

// Message returns the JSON that the rule's target gets for an event.
func (r *Rule) Message(e *Event) []byte {
	if !r.IsMinIO() {
		return message{Records: []record{r.amazon(e)}}.encode()
	}
	one := r.minio(e)
	return message{one.Name, e.Bucket + "/" + e.Key, []record{one}}.encode()
}

// Line returns the line of an event in the response to ListenBucketNotification. As at MinIO, its key is not percent-encoded.
func (r *Rule) Line(e *Event) []byte {
	one := r.minio(e)
	one.S3.Object.Key = e.Key
	return append(message{Records: []record{one}}.encode(), '\n')
}
