package events

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	lambda "github.com/aws/aws-lambda-go/events"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/target"
)

var kills = flag.Int("kills", 5, "how often to kill apus")

const (
	writers = 8
	// minWrites is the least number of acknowledged writes between two kills.
	minWrites = 200
	// settleTime is longer than a proxy needs to take over the lease of a killed one, and to look at its unfinished writes.
	settleTime = 25 * time.Second

	created, removed = "ObjectCreated:Put", "ObjectRemoved:Delete"
)

// In the bucket "minio" each target gets all events in MinIO's shape. Amazon's rules cannot overlap, so in the bucket
// "amazon" each gets those of the keys that begin with its name.
var targetNames = []string{"webhook", "amqp", "kafka"}

// write identifies a request and its event. No key is uploaded twice.
type write struct{ event, bucket, key string }

func (w write) goesTo(name string) bool { return w.bucket == "minio" || strings.HasPrefix(w.key, name) }

type outcome int

const (
	neverSent outcome = iota
	acknowledged
	refused
	unknown
)

// TestNoEventIsLost kills apus several times under load, and restarts each target while apus is delivering to it.
func TestNoEventIsLost(t *testing.T) {
	for name, flags := range map[string][]string{"default": nil, "strong": {"--consistency", "strong"}} {
		t.Run(name, func(t *testing.T) {
			receivers := map[string]receiver{"webhook": startWebhook(t), "amqp": startRabbitMQ(t).receiver(), "kafka": startKafka(t)}
			l := &load{cluster: startCluster(t, flags...), outcomes: map[write]outcome{}}
			for name, r := range receivers {
				l.putTarget(name, r.url)
			}
			l.subscribe()
			l.run(receivers)
			time.Sleep(settleTime)
			for _, name := range targetNames {
				l.check(name, receivers[name])
			}
		})
	}
}

type load struct {
	*cluster
	acknowledged atomic.Int64
	mu           sync.Mutex
	outcomes     map[write]outcome
}

func (l *load) subscribe() {
	for _, bucket := range []string{"minio", "amazon"} {
		var config notification.Configuration
		for _, name := range targetNames {
			rule := notification.NewConfig(notification.NewArn("minio", "sqs", "", name, name))
			if bucket == "amazon" {
				rule = notification.NewConfig(notification.NewArn("aws", "sqs", "us-east-1", "1", name))
				rule.AddFilterPrefix(name)
			}
			rule.ID = name
			rule.AddEvents(notification.ObjectCreatedAll, notification.ObjectRemovedAll)
			require.True(l.t, config.AddQueue(rule))
		}
		require.NoError(l.t, l.s3.MakeBucket(l.t.Context(), bucket, minio.MakeBucketOptions{}))
		require.NoError(l.t, l.s3.SetBucketNotification(l.t.Context(), bucket, config))
		got, err := l.s3.GetBucketNotification(l.t.Context(), bucket)
		require.NoError(l.t, err)
		require.Len(l.t, got.QueueConfigs, len(targetNames))
		for i, want := range config.QueueConfigs {
			q := got.QueueConfigs[i]
			require.Equal(l.t, []any{want.ID, want.Queue, want.Events}, []any{q.ID, q.Queue, q.Events})
			require.Equal(l.t, bucket == "amazon", q.Filter != nil && q.Filter.S3Key.FilterRules[0].Value == want.ID)
		}
	}
}

func (l *load) run(receivers map[string]receiver) {
	ctx, stop := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for writer := range writers {
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				l.writeKey(fmt.Sprintf("%s/%d ü+%d", targetNames[rand.N(len(targetNames))], writer, i))
			}
		})
	}
	work := func(least time.Duration) {
		goal := l.acknowledged.Load() + minWrites
		time.Sleep(least + rand.N(time.Second))
		require.Eventually(l.t, func() bool { return l.acknowledged.Load() >= goal }, 2*time.Minute, 10*time.Millisecond, "apus acknowledges too few writes")
	}
	for i := range *kills {
		// Every other process lives long enough to take over the leases, and is killed while it delivers.
		if work(time.Duration(1+i%2*14) * time.Second); i == 1 {
			for _, r := range receivers {
				r.stop()
			}
			work(time.Second)
			for _, r := range receivers {
				r.start()
			}
			work(10 * time.Second)
		}
		l.daemon.Kill()
		l.start()
	}
	work(0)
}

// writeKey uploads a key, and sometimes deletes it. One upload in ten has a wrong checksum.
func (l *load) writeKey(key string) {
	ctx, w, options := l.t.Context(), write{created, []string{"minio", "amazon"}[rand.N(2)], key}, minio.PutObjectOptions{}
	md5 := ""
	if rand.N(10) == 0 {
		md5 = "AAAAAAAAAAAAAAAAAAAAAA=="
	}
	_, err := minio.Core{Client: l.s3}.PutObject(ctx, w.bucket, key, strings.NewReader(key), int64(len(key)), md5, "", options)
	if l.record(w, err); err == nil && rand.N(4) == 0 {
		w.event = removed
		l.record(w, l.s3.RemoveObject(ctx, w.bucket, key, minio.RemoveObjectOptions{}))
	}
}

func (l *load) record(w write, err error) {
	result := unknown
	switch {
	case err == nil:
		result = acknowledged
		l.acknowledged.Add(1)
	case minio.ToErrorResponse(err).StatusCode/100 == 4:
		result = refused
	default:
		time.Sleep(100 * time.Millisecond) // apus is down
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outcomes[w] = result
}

// parse reads a message with the library that its consumers would use.
func parse(t *testing.T, m target.Message) (w write) {
	var info notification.Info
	require.NoError(t, json.Unmarshal(m.Body, &info))
	require.Len(t, info.Records, 1)
	if r := info.Records[0]; r.S3.Bucket.Name == "minio" {
		key, err := url.QueryUnescape(r.S3.Object.Key)
		require.NoError(t, err)
		require.Regexp(t, "^s3:", r.EventName)
		w = write{strings.TrimPrefix(r.EventName, "s3:"), "minio", key}
	} else {
		var event lambda.S3Event
		require.NoError(t, json.Unmarshal(m.Body, &event))
		r := event.Records[0]
		w = write{r.EventName, r.S3.Bucket.Name, r.S3.Object.URLDecodedKey}
	}
	require.Contains(t, []string{"", w.bucket + "/" + w.key}, m.Key)
	return w
}

// check requires an event for each acknowledged write, and an effect for each other event.
func (l *load) check(name string, r receiver) {
	t, copies, received, missing := l.t, map[write]int{}, 0, []write(nil)
	var counts [unknown + 1]int
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Second) {
		for _, m := range r.take() {
			copies[parse(t, m)]++
			received++
		}
		missing, counts = nil, [unknown + 1]int{}
		for w, result := range l.outcomes {
			if !w.goesTo(name) {
				continue
			} else if counts[result]++; result == acknowledged && copies[w] == 0 {
				missing = append(missing, w)
			}
		}
		if len(missing) == 0 || time.Now().After(deadline) {
			break
		}
	}
	assert.Empty(t, missing[:min(len(missing), 10)], "%s lacks the events of %d acknowledged writes", name, len(missing))
	assert.NotZero(t, counts[refused])
	unacknowledged := 0
	for w := range copies {
		switch result := l.outcomes[w]; {
		case result == neverSent || result == refused || !w.goesTo(name):
			t.Errorf("%s has the event %v, but there was no such write", name, w)
		case result == unknown:
			unacknowledged++
			assert.Eventually(t, func() bool { return l.hasEffect(w) }, 2*time.Minute, 100*time.Millisecond, "%s has the event %v without an effect", name, w)
		}
	}
	t.Logf("%s: %d writes acknowledged, %d refused, %d failed; %d events received: %d missing, %d duplicates, %d of failed writes that took effect",
		name, counts[acknowledged], counts[refused], counts[unknown], received, len(missing), received-len(copies), unacknowledged)
}

func (l *load) hasEffect(w write) bool {
	_, err := l.s3.StatObject(l.t.Context(), w.bucket, w.key, minio.StatObjectOptions{})
	if w.event == removed {
		return minio.ToErrorResponse(err).Code == minio.NoSuchKey
	}
	return err == nil
}
