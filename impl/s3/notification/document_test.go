package notification_test

import (
	"encoding/xml"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/s3/notification"
)

func TestDocument(t *testing.T) {
	const text = `<NotificationConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">` +
		`<QueueConfiguration><Id>a</Id><Queue>arn:minio:sqs::q:webhook</Queue><Event>e</Event><Event>f</Event>` +
		`<Filter><S3Key><FilterRule><Name>prefix</Name><Value>p</Value></FilterRule>` +
		`<FilterRule><Name>suffix</Name><Value>s</Value></FilterRule></S3Key></Filter></QueueConfiguration>` +
		`<TopicConfiguration><Id>b</Id><Topic>arn:aws:sns:::t</Topic><Event>e</Event>` +
		`<Filter><S3Key><FilterRule><Name>Suffix</Name><Value>s</Value></FilterRule></S3Key></Filter></TopicConfiguration>` +
		`<CloudFunctionConfiguration><CloudFunction>arn:aws:lambda:::function:f</CloudFunction><Event>e</Event>` +
		`</CloudFunctionConfiguration></NotificationConfiguration>`
	rules := []notification.Rule{
		{ID: "a", Kind: "Queue", ARN: "arn:minio:sqs::q:webhook", Events: []string{"e", "f"}, Prefix: "p", Suffix: "s"},
		{ID: "b", Kind: "Topic", ARN: "arn:aws:sns:::t", Events: []string{"e"}, Suffix: "s"},
		{Kind: "CloudFunction", ARN: "arn:aws:lambda:::function:f", Events: []string{"e"}},
	}
	encoded, err := xml.Marshal(notification.Document{Rules: rules})
	require.NoError(t, err)
	require.Equal(t, text, string(encoded))

	var doc notification.Document
	require.NoError(t, xml.Unmarshal(encoded, &doc))
	require.Equal(t, rules, doc.Rules)
	for _, r := range rules {
		require.Equal(t, r.Kind, notification.KindOf(r.ARN))
	}
}
