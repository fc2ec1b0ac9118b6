package notification

import (
	"bytes"
	"encoding/json"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	amazonRule = Rule{ID: "rule", ARN: "arn:aws:sqs:::q", Region: "eu-west-1"}
	minioRule  = Rule{ID: "rule", ARN: "arn:minio:sqs::1:webhook", Region: "eu-west-1"}
)

func upload() *Event {
	return &Event{
		Name: Put, Time: time.Date(2027, 1, 2, 4, 4, 5, 600_000_001, time.FixedZone("", 3600)), Account: "AUTH_a", Bucket: "b", Key: "a b/ü+.jpg",
		Version: "v", Sequencer: "0A", Size: new(int64(0)), ETag: "e", ContentType: "image/jpeg", Metadata: map[string]string{"X-Amz-Meta-M": "n"},
		Principal: "p", Address: "192.0.2.1", RequestID: "tx", UserAgent: "curl",
	}
}

func TestAmazonShape(t *testing.T) {
	require.JSONEq(t, `{"Records": [{
		"eventVersion": "2.1", "eventSource": "aws:s3", "awsRegion": "eu-west-1", "eventTime": "2027-01-02T03:04:05.600Z",
		"eventName": "ObjectCreated:Put", "userIdentity": {"principalId": "p"}, "requestParameters": {"sourceIPAddress": "192.0.2.1"},
		"responseElements": {"x-amz-request-id": "tx", "x-amz-id-2": "tx"},
		"s3": {"s3SchemaVersion": "1.0", "configurationId": "rule",
			"bucket": {"name": "b", "ownerIdentity": {"principalId": "AUTH_a"}, "arn": "arn:aws:s3:::b"},
			"object": {"key": "a+b/%C3%BC%2B.jpg", "size": 0, "eTag": "e", "versionId": "v", "sequencer": "0A"}}
	}]}`, string(amazonRule.Message(upload())))
}

func TestMinIOShape(t *testing.T) {
	records := func(key string) string {
		return `"Records": [{
		"eventVersion": "2.0", "eventSource": "minio:s3", "awsRegion": "eu-west-1", "eventTime": "2027-01-02T03:04:05.600Z",
		"eventName": "s3:ObjectCreated:Put", "userIdentity": {"principalId": "p"},
		"requestParameters": {"sourceIPAddress": "192.0.2.1", "principalId": "p", "region": "eu-west-1"},
		"responseElements": {"x-amz-request-id": "tx", "x-amz-id-2": "tx"},
		"s3": {"s3SchemaVersion": "1.0", "configurationId": "rule",
			"bucket": {"name": "b", "ownerIdentity": {"principalId": "AUTH_a"}, "arn": "arn:aws:s3:::b"},
			"object": {"key": "` + key + `", "size": 0, "eTag": "e", "versionId": "v", "sequencer": "0A", "contentType": "image/jpeg",
				"userMetadata": {"content-type": "image/jpeg", "X-Amz-Meta-M": "n"}}},
		"source": {"host": "192.0.2.1", "port": "", "userAgent": "curl"}}]`
	}
	require.JSONEq(t, `{"EventName": "s3:ObjectCreated:Put", "Key": "b/a b/ü+.jpg", `+records("a+b%2F%C3%BC%2B.jpg")+`}`, string(minioRule.Message(upload())))
	require.JSONEq(t, `{`+records("a b/ü+.jpg")+`}`, string(minioRule.Line(upload())))
}

func decode(t *testing.T, text []byte) (message, record) {
	var m message
	require.NoError(t, json.Unmarshal(text, &m))
	require.Len(t, m.Records, 1)
	return m, m.Records[0]
}

func TestNamesAndVersionsInRecords(t *testing.T) {
	for name, want := range map[Name]struct{ version, minio string }{
		Complete:      {"2.1", "s3:ObjectCreated:CompleteMultipartUpload"},
		Marker:        {"2.1", "s3:ObjectRemoved:DeleteMarkerCreated"},
		Expire:        {"2.3", "s3:ObjectRemoved:Delete"},
		ExpireMarker:  {"2.3", "s3:ObjectRemoved:DeleteMarkerCreated"},
		PutTagging:    {"2.3", "s3:ObjectCreated:PutTagging"},
		DeleteTagging: {"2.3", "s3:ObjectCreated:DeleteTagging"},
	} {
		e := &Event{Name: name, Bucket: "b", Key: "k"}
		_, amazon := decode(t, amazonRule.Message(e))
		require.Equal(t, []any{string(name), want.version, object{Key: "k"}}, []any{amazon.Name, amazon.EventVersion, amazon.S3.Object})
		m, minio := decode(t, minioRule.Message(e))
		require.Equal(t, []string{want.minio, want.minio, "2.0"}, []string{m.EventName, minio.Name, minio.EventVersion})
	}
}

func TestNamesAndMetadataStayData(t *testing.T) {
	for _, odd := range []string{
		`"}}}],"Key":"other`, `\`, "line\r\n{\"Records\":[]}\n", "\x00\x1b\u2028", "<script>&amp;", "a+b c", "%2F", "%252F%", "../..//", "?a=b#c", "日本語😀",
	} {
		e := upload()
		e.Key, e.ContentType, e.UserAgent, e.Metadata = odd, odd, odd, map[string]string{odd: odd}
		for _, rule := range []Rule{amazonRule, minioRule} {
			_, r := decode(t, rule.Message(e))
			key, err := url.QueryUnescape(r.S3.Object.Key)
			require.NoError(t, err)
			require.Equal(t, odd, key)
		}
		m, _ := decode(t, minioRule.Message(e))
		require.Equal(t, "b/"+odd, m.Key)
		line := minioRule.Line(e)
		require.Equal(t, len(line)-1, bytes.IndexAny(line, "\r\n"))
		_, r := decode(t, line)
		require.Equal(t, []string{odd, odd, odd, odd}, []string{r.S3.Object.Key, r.S3.Object.ContentType, r.Source["userAgent"], r.S3.Object.Metadata[odd]})
	}
}
