package daemon_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/sim/trial"
)

func TestPlaceOfEncryption(t *testing.T) {
	sections := "[app:proxy-server]\nuse = egg:swift#proxy\n[filter:keymaster]\nuse = egg:swift#keymaster\nencryption_root_secret = " + strings.Repeat("a", 44) + "\n"
	for _, name := range []string{"encryption", "proxy_logging", "slo"} {
		sections += "[filter:" + name + "]\nuse = egg:swift#" + name + "\n"
	}
	trial.Run(t, 1, nil, func(t *testing.T, c *trial.Cluster) {
		for pipeline, want := range map[string]string{
			"slo keymaster encryption":           "",
			"keymaster slo encryption":           "",
			"keymaster encryption proxy_logging": "", // copy and dlo are inserted before encryption
			"encryption":                         "put keymaster, kms_keymaster or kmip_keymaster before it",
			"encryption keymaster":               "put keymaster, kms_keymaster or kmip_keymaster before it",
			"keymaster encryption slo":           "the filter slo does not work after encryption",
		} {
			const name = "/etc/swift/other.conf"
			c.Proxy.Write(name, "[pipeline:main]\npipeline = "+pipeline+" proxy-server\n"+sections)
			if _, err := daemon.New(c.Proxy.Host("other"), daemon.ProxyServer, name, nil); want == "" {
				require.NoError(t, err, pipeline)
			} else {
				require.ErrorContains(t, err, want, pipeline)
			}
		}
	})
}
