package entrypoint_test

import (
	"encoding/pem"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
)

func TestTargets(t *testing.T) {
	for name, c := range map[string]struct {
		env      string // W_ stands for MINIO_NOTIFY_WEBHOOK_
		want     []aio.Target
		warnings string // one word of each
		refusal  string
	}{
		"default ID": {env: "W_ENABLE=True W_ENDPOINT=http://a W_QUEUE_DIR=/q W_QUEUE_LIMIT=1", want: []aio.Target{{Name: "_-webhook", URL: "http://a"}}},
		"two IDs": {
			env:  "W_ENABLE_MY_APP=on W_ENDPOINT_MY_APP=http://a W_AUTH_TOKEN_MY_APP_FILE=/token W_ENABLE_b=on W_ENDPOINT_b=http://b",
			want: []aio.Target{{Name: "my_app-webhook", URL: "http://a", Token: "secret"}, {Name: "b-webhook", URL: "http://b"}},
		},
		"ID like a file": {
			env:  "W_ENABLE=on W_ENDPOINT=http://a W_ENABLE_FILE=on W_ENDPOINT_FILE=http://b",
			want: []aio.Target{{Name: "_-webhook", URL: "http://a"}, {Name: "file-webhook", URL: "http://b"}},
		},
		"brokers": {
			env: "MINIO_NOTIFY_KAFKA_ENABLE_1=on MINIO_NOTIFY_KAFKA_BROKERS_1=a:1,b:2 MINIO_NOTIFY_KAFKA_TOPIC_1=t MINIO_NOTIFY_KAFKA_TLS_1=on " +
				"MINIO_NOTIFY_KAFKA_TLS_SKIP_VERIFY_1=on MINIO_NOTIFY_KAFKA_SASL_1=on MINIO_NOTIFY_KAFKA_SASL_USERNAME_1=u MINIO_NOTIFY_KAFKA_SASL_PASSWORD_1=p#@ " +
				"MINIO_NOTIFY_AMQP_ENABLE_1=on MINIO_NOTIFY_AMQP_URL_1=amqp://u:p@mq MINIO_NOTIFY_AMQP_EXCHANGE_1=x MINIO_NOTIFY_AMQP_EXCHANGE_TYPE_1=fanout",
			want: []aio.Target{
				{Name: "1-amqp", URL: "amqp://u:p@mq?durable=false&exchange=x&exchange_type=fanout"},
				{Name: "1-kafka", URL: "kafka://u:p%23%40@a:1,b:2/t?insecure=true&sasl=plain&tls=true"},
			},
		},
		"same name": {
			env:     "W_ENABLE_A=on W_ENDPOINT_A=http://a W_ENABLE_a=on W_ENDPOINT_a=http://b",
			refusal: "twice",
		},
		"client certificate": {env: "W_ENABLE=on W_ENDPOINT=http://a W_CLIENT_CERT=/c", refusal: "WEBHOOK_CLIENT_CERT"},
		"disabled":           {env: "W_ENABLE_1=off W_ENDPOINT_1=http://a"},
		"not enabled":        {env: "W_ENDPOINT_1=http://a", warnings: "MINIO_NOTIFY_WEBHOOK_ENABLE"},
		"invalid switch":     {env: "W_ENABLE=yes W_ENDPOINT=http://a", refusal: "on or off"},
		"no endpoint":        {env: "W_ENABLE_1=on W_ENDPOINT_1=", refusal: "MINIO_NOTIFY_WEBHOOK_ENDPOINT_1"},
		"invalid endpoint":   {env: "W_ENABLE=on W_ENDPOINT=u:secret@a", refusal: "URL"},
		"other types":        {env: "MINIO_NOTIFY_REDIS_ENABLE_1=on MINIO_NOTIFY_REDIS_PASSWORD_1=secret", refusal: "only to webhook"},
		"other type, off":    {env: "MINIO_NOTIFY_NATS_ENABLE=off"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := translate("server /data", strings.ReplaceAll(c.env, "W_", "MINIO_NOTIFY_WEBHOOK_"), files{"token": "secret\n"})
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				require.NotContains(t, err.Error(), "secret")
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got.Targets)
			require.Len(t, got.Warnings, len(strings.Fields(c.warnings)), got.Warnings)
			for i, word := range strings.Fields(c.warnings) {
				require.Contains(t, got.Warnings[i], word)
				require.NotContains(t, got.Warnings[i], "secret")
			}
		})
	}
}

func TestTargetsTrustMinIOsAuthorities(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	env := strings.ReplaceAll("W_ENABLE_A=on W_ENDPOINT_A=https://a W_ENABLE_B=on W_ENDPOINT_B=http://b", "W_", "MINIO_NOTIFY_WEBHOOK_")
	got, err := translate("server /data", env, files{"root/.minio/certs/CAs/ca.crt": ca, "root/.minio/certs/CAs/notes": "text", "root/.minio/certs/CAs/..data/": ""})
	require.NoError(t, err)
	require.Equal(t, []aio.Target{{Name: "a-webhook", URL: "https://a", CACert: []byte(ca + "\n")}, {Name: "b-webhook", URL: "http://b"}}, got.Targets)
}
