package driver

import (
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"apus/impl/s3/replication"
	"apus/sim/reference"
)

// AddSite registers the S3 store at an address as a replication target for the owner's account. That store must have the same owner.
func (e *Endpoint) AddSite(ctx context.Context, name, addr string) error {
	owner := users[reference.Owner]
	address := "s3+http://" + url.QueryEscape(owner.Name) + "@" + addr
	if _, err := e.administrator().Call(ctx, "PutTarget", "Target", name, "Url", address, "Token", owner.Key, "Accounts", "test"); err != nil {
		return fmt.Errorf("registering the target %s: %w", name, err)
	}
	return nil
}

func (b *Bucket) s3Call(ctx context.Context, kind reference.Kind, d Delivery) *call {
	return &call{Bucket: b, ctx: ctx, op: &reference.Op{Kind: kind}, Delivery: d, start: b.Now()}
}

// PutReplication stores the bucket's replication configuration, which the model does not know.
func (b *Bucket) PutReplication(ctx context.Context, document string, d Delivery) reference.Result {
	c := b.s3Call(ctx, reference.PutSetting, d)
	return c.upload(c.request(http.MethodPut, "").subresource("replication"), document).Result
}

// Progress returns the progress of the bucket's only replication rule.
func (b *Bucket) Progress(ctx context.Context, proxy int) (replication.RuleProgress, reference.Result) {
	var p replication.Progress
	c := b.s3Call(ctx, reference.GetSetting, Delivery{Proxy: proxy})
	resp := c.send(c.request(http.MethodGet, "").subresource(replication.ProgressSubresource))
	if !resp.decode(&p) || len(p.Rules) == 0 {
		return replication.RuleProgress{}, resp.Result
	}
	return p.Rules[0], resp.Result
}

// Stored is a version as replication must preserve it. Only Status is set unless that is 200.
type Stored struct {
	Status                        int
	Content, Metadata, Tags, Hold string
	// Replication is its replication status, and Source the ID that a copy in a store with its own IDs has at its source.
	Replication, Source string
}

// Inspect reads a version with GET or HEAD. Only GET yields its content and its tags.
func (b *Bucket) Inspect(ctx context.Context, method, key, id string, proxy int) Stored {
	c := b.s3Call(ctx, reference.Get, Delivery{Proxy: proxy})
	resp := c.send(c.request(method, key).param("versionId", id))
	if resp.Truncated {
		return Stored{}
	} else if !resp.OK() {
		return Stored{Status: resp.Status}
	}
	h := resp.header
	s := Stored{
		Status: resp.Status, Content: fmt.Sprintf("%d bytes with the MD5 %x", len(resp.text), md5.Sum([]byte(resp.text))),
		Metadata: fmt.Sprintf("%q", []string{h.Get(c.metadataHeader()), h.Get("Content-Type"), h.Get("Cache-Control")}),
		Hold:     fmt.Sprint(h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"), Replication: h.Get(replication.StatusHeader),
	}
	if s.Source, _, _ = strings.Cut(h.Get(replication.SourceMeta), " "); method == http.MethodGet {
		tags := c.send(c.request(method, key).param("versionId", id).subresource("tagging"))
		s.Status, s.Tags = tags.Status, tags.withTags().Fields[reference.Value]
	}
	return s
}

// Attributes is what clients can change about a version.
type Attributes struct {
	Tags, Mode string
	Until      time.Time
	Hold       bool
}

// Attributes reads those of a key's current version.
func (b *Bucket) Attributes(ctx context.Context, key string, proxy int) (Attributes, error) {
	c := b.s3Call(ctx, reference.Get, Delivery{Proxy: proxy})
	head, tags := c.send(c.request(http.MethodHead, key)), c.send(c.request(http.MethodGet, key).subresource("tagging"))
	if !head.OK() || !tags.OK() {
		return Attributes{}, fmt.Errorf("%q gets %v, and its tags %v", key, head.Result, tags.Result)
	}
	h := head.header
	until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date")) // zero without a retention
	return Attributes{
		Tags: tags.withTags().Fields[reference.Value], Mode: h.Get("X-Amz-Object-Lock-Mode"), Until: until,
		Hold: h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON",
	}, nil
}
