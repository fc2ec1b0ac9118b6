package events

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	lambda "github.com/aws/aws-lambda-go/events"
	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"apus/impl/s3/notification"
)

func TestLambdaParsesAmazonsShape(t *testing.T) {
	rule := notification.Rule{ID: "rule", ARN: "arn:aws:sqs:::q", Region: "eu-west-1"}
	at := time.Date(2027, 1, 2, 3, 4, 5, 6_000_000, time.UTC)
	for _, name := range notification.Names() {
		for _, key := range []string{"k", "a b/c+d", "%2F%", "ü😀&=?#", "\"\\\n"} {
			var got lambda.S3Event
			require.NoError(t, json.Unmarshal(rule.Message(&notification.Event{
				Name: name, Time: at, Account: "AUTH_a", Bucket: "b", Key: key, Version: "v", Sequencer: "0A", Size: new(int64(5)), ETag: "e",
				Origin: notification.Origin{Principal: "p", Address: "192.0.2.1", RequestID: "tx"},
			}), &got))
			require.Equal(t, []lambda.S3EventRecord{{
				EventVersion: got.Records[0].EventVersion, EventSource: "aws:s3", AWSRegion: "eu-west-1", EventTime: at, EventName: string(name),
				PrincipalID: lambda.S3UserIdentity{PrincipalID: "p"}, RequestParameters: lambda.S3RequestParameters{SourceIPAddress: "192.0.2.1"},
				ResponseElements: map[string]string{"x-amz-request-id": "tx", "x-amz-id-2": "tx"},
				S3: lambda.S3Entity{
					SchemaVersion: "1.0", ConfigurationID: "rule",
					Bucket: lambda.S3Bucket{Name: "b", OwnerIdentity: lambda.S3UserIdentity{PrincipalID: "AUTH_a"}, Arn: "arn:aws:s3:::b"},
					Object: lambda.S3Object{Key: got.Records[0].S3.Object.Key, URLDecodedKey: key, Size: 5, VersionID: "v", ETag: "e", Sequencer: "0A"},
				},
			}}, got.Records)
		}
	}
}

func TestMinIOListens(t *testing.T) {
	s3 := startCluster(t).s3
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, s3.MakeBucket(ctx, "watched", minio.MakeBucketOptions{}))
	infos := s3.ListenBucketNotification(ctx, "watched", "in/", ".txt", []string{"s3:ObjectCreated:*", "s3:ObjectAccessed:*", "s3:ObjectRemoved:*"})
	put := func(key string) minio.UploadInfo {
		info, err := s3.PutObject(ctx, "watched", key, strings.NewReader("data"), 4, minio.PutObjectOptions{ContentType: "text/plain", UserMetadata: map[string]string{"Color": "red"}})
		require.NoError(t, err)
		return info
	}
	const probe, key = "in/probe.txt", "in/a b+ü%2F.txt"
	for len(infos) == 0 { // minio-go does not tell when it has connected
		put(probe)
		time.Sleep(200 * time.Millisecond)
	}
	put("out/a.txt")
	put("in/a.jpg")
	etag := put(key).ETag
	require.NoError(t, s3.RemoveObject(ctx, "watched", key, minio.RemoveObjectOptions{}))
	sequencers := map[string]string{}
	for len(sequencers) < 2 {
		info, ok := <-infos
		require.True(t, ok, "the events have not arrived")
		require.NoError(t, info.Err)
		for _, r := range info.Records {
			o := r.S3.Object
			if o.Key == probe {
				continue
			}
			require.Equal(t, []string{"watched", key}, []string{r.S3.Bucket.Name, o.Key})
			if sequencers[r.EventName] = o.Sequencer; r.EventName == "s3:ObjectCreated:Put" {
				require.Equal(t, []any{etag, int64(4), "text/plain", "red"}, []any{o.ETag, o.Size, o.ContentType, o.UserMetadata["X-Amz-Meta-Color"]})
			}
		}
	}
	require.Contains(t, sequencers, "s3:ObjectCreated:Put")
	require.Less(t, sequencers["s3:ObjectCreated:Put"], sequencers["s3:ObjectRemoved:Delete"])
}
