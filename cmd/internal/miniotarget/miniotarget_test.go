package miniotarget_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/internal/miniotarget"
)

func settings(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.SplitSeq(text, ";") {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	return all
}

func TestConvert(t *testing.T) {
	for _, c := range []struct{ kind, settings, url, warning string }{
		{"webhook", "endpoint=http://app:3000/in?a=b;queue_dir=/q;queue_limit=10;comment=x", "http://app:3000/in?a=b", ""},
		{"webhook", "endpoint=https://app;client_cert=/c", "https://app", "client_cert"},
		{"kafka", "brokers=a:1, b:2;topic=t;sasl_username=unused;tls_skip_verify=on;tls_client_auth=0", "kafka://a:1,b:2/t", ""},
		{"kafka", "brokers=a:1;topic=t;tls=on;tls_skip_verify=on;sasl=on;sasl_username=u;sasl_password=p@/;sasl_mechanism=SHA512",
			"kafka://u:p%40%2F@a:1/t?insecure=true&sasl=scram-sha-512&tls=true", ""},
		{"kafka", "brokers=a:1;topic=t;sasl=on;sasl_username=u;sasl_password=p", "kafka://u:p@a:1/t?sasl=plain", ""},
		{"kafka", "brokers=a:1;topic=t;tls=true", "kafka://a:1/t", "tls"},
		{"amqp", "url=amqp://u:p@mq:5672;exchange=x;exchange_type=fanout", "amqp://u:p@mq:5672?durable=false&exchange=x&exchange_type=fanout", ""},
		{"amqp", "url=amqp://mq/%2F;exchange=x;routing_key=a&b;durable=on;auto_deleted=on;mandatory=off;internal=off;delivery_mode=2",
			"amqp://guest:guest@mq/%2F?auto_delete=true&exchange=x&mandatory=false&routing_key=a%26b", ""},
		{"amqp", "url=amqps://u:p@mq/v?heartbeat=1;exchange=x;durable=on", "amqps://u:p@mq/v?exchange=x", "url"},
	} {
		got, warnings, err := miniotarget.Convert(c.kind, "ID", settings(c.settings))
		require.NoError(t, err, c.settings)
		assert.Equal(t, miniotarget.Target{Name: "id-" + c.kind, URL: c.url}, got)
		var keys []string
		for _, w := range warnings {
			keys = append(keys, w.Key)
		}
		assert.Equal(t, c.warning, strings.Join(keys, " "), c.settings)
	}
	for kind, text := range map[string]string{"webhook": "auth_token=s3cret", "kafka": "brokers=a:1", "amqp": "url=amqp://u:s3cret%@mq", "redis": "address=a:1"} {
		_, _, err := miniotarget.Convert(kind, "", settings(text))
		require.Error(t, err, kind)
		assert.NotContains(t, err.Error(), "s3cret")
	}
}
