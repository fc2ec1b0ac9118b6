package entrypoint_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSettingsThatApusLacks(t *testing.T) {
	for _, c := range []struct{ args, env, refusal, warning string }{
		{env: "MINIO_UPDATE=off MINIO_CI_CD=1 MINIO_WORM=off MINIO_API_ROOT_ACCESS=on MINIO_DISTRIBUTED_MODE_ENABLED=no MINIO_CALLHOME_ENABLE=off"},
		{env: "MINIO_AUDIT_WEBHOOK_ENABLE_A=off MINIO_AUDIT_WEBHOOK_ENDPOINT_A=http://secret"},
		{env: "MINIO_KMS_SERVICE_HOST=10.0.0.1 MINIO_KMS_PORT=tcp://10.0.0.1:1"},
		{env: "MINIO_KMS_SECRET_KEY=secret MINIO_KMS_AUTO_ENCRYPTION=on MINIO_STORAGE_CLASS_STANDARD=EC:0"},
		{args: "/d2 /d3", env: "MINIO_STORAGE_CLASS_STANDARD=EC:2"},
		{env: "MINIO_PROMETHEUS_AUTH_TYPE=public", warning: "has no effect"},
		{env: "MINIO_API_URL=http://app", warning: "neither MinIO"},
		{env: "MINIO_DATA_DIR=/other", warning: "overrides it"},
		{env: "MINIO_WORM=on", refusal: "Object Lock"},
		{env: "MINIO_WORM_FILE=/f", refusal: "Object Lock"},
		{env: "MINIO_API_ROOT_ACCESS=off", refusal: "cannot be disabled"},
		{env: "MINIO_DISTRIBUTED_MODE_ENABLED=true", refusal: "run one container"},
		{env: "MINIO_KMS_KES_API_KEY=secret MINIO_IDENTITY_LDAP_SERVER_ADDR=a", refusal: "MINIO_KMS_KES_API_KEY is not supported"},
		{env: "MINIO_AUDIT_WEBHOOK_ENABLE=off MINIO_AUDIT_WEBHOOK_ENABLE_A=on", refusal: "MINIO_AUDIT_WEBHOOK_ENABLE_A"},
		{env: "MINIO_KMS_AUTO_ENCRYPTION=on", refusal: "needs a key"},
		{env: "MINIO_STORAGE_CLASS_STANDARD=EC:1", refusal: "loss of 0 of these 1 drives"},
		{args: "/d{2...8}", env: "MINIO_STORAGE_CLASS_RRS=EC:3", refusal: "set EC:2"},
		{env: "MINIO_STORAGE_CLASS_STANDARD=2", refusal: "like EC:2"},
		{args: "--sftp address=:22", refusal: "--sftp is not supported"},
		{args: "--config /config.yaml", refusal: "--config is not supported"},
	} {
		got, err := translate("server /d1 "+c.args, c.env, nil)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, c)
			require.NotContains(t, err.Error(), "=secret", c)
			continue
		}
		require.NoError(t, err, c)
		require.Equal(t, c.warning == "", got.Warnings == nil, "%v: %v", c, got.Warnings)
		require.Contains(t, strings.Join(got.Warnings, "\n"), c.warning, c)
	}
}

func TestDefaultSecretOfTheKey(t *testing.T) {
	got, err := translate("server /data", "", files{"run/secrets/kms_master_key": "my-key:a\n"})
	require.NoError(t, err)
	require.Equal(t, "my-key:a", got.Env["MINIO_KMS_SECRET_KEY"])
}
