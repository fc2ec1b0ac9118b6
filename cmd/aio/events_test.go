package aio_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func ExampleCluster_Events() {
	ctx := context.Background()
	cluster, err := aio.Start(ctx, aio.Config{Buckets: []aio.Bucket{{Name: "photos", Anonymous: aio.AccessPublic}}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	events, err := cluster.Events(ctx, "photos")
	if err != nil {
		log.Fatal(err)
	}

	req, _ := http.NewRequest(http.MethodPut, cluster.Endpoint+"/photos/pets/cat.jpg", strings.NewReader("meow"))
	resp, err := cluster.Client().Do(req)
	if err != nil {
		log.Fatal(err)
	}
	resp.Body.Close()

	e := <-events
	fmt.Println(e.Name, e.Key, e.Size)
	// Output: s3:ObjectCreated:Put pets/cat.jpg 4
}

func TestEvents(t *testing.T) {
	c := aiotest.Start(t, aio.Config{Nodes: 1, TLS: true, Region: "eu-west-1", Users: []aio.User{{AccessKey: "me", SecretKey: "secret"}}, Buckets: []aio.Bucket{{Name: "one", Anonymous: aio.AccessPublic}}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	all, err := c.Events(ctx, "one")
	require.NoError(t, err)
	removals, err := c.Events(t.Context(), "one", "s3:ObjectRemoved:*")
	require.NoError(t, err)

	me, path := anonymous(t, c), " /one/a/b%20%2B%25"
	put := me.do("PUT"+path, "text", "Content-Type", "text/plain", "X-Amz-Meta-Color", "red")
	require.Equal(t, 200, put.status, put.body)
	created := receive(t, all)
	assert.WithinDuration(t, time.Now(), created.Time, time.Minute)
	assert.Equal(t, aio.Event{
		Name: aio.ObjectCreatedPut, Time: created.Time, Bucket: "one", Key: "a/b +%", Sequencer: created.Sequencer,
		Size: 4, ETag: strings.Trim(put.header.Get("ETag"), `"`), ContentType: "text/plain", Metadata: map[string]string{"color": "red"},
	}, created)
	owner(t, c).do("PUT /one/plain", "")
	receive(t, all)
	owner(t, c).do("PUT /one/plain?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
	assert.Equal(t, aio.ObjectTaggingPut, receive(t, all).Name)
	me.do("DELETE"+path, "")
	assert.Equal(t, aio.ObjectRemovedDelete, receive(t, removals).Name)
	assert.Greater(t, receive(t, all).Sequencer, created.Sequencer)

	_, err = c.Events(ctx, "absent")
	assert.ErrorContains(t, err, "NoSuchBucket")
	_, err = c.Events(ctx, "one", "put")
	assert.ErrorContains(t, err, "not supported")
	cancel()
	assert.Zero(t, receive(t, all))
	require.NoError(t, c.Close())
	assert.Zero(t, receive(t, removals))
	_, err = c.Events(t.Context(), "one")
	assert.ErrorContains(t, err, "has ended")
}
