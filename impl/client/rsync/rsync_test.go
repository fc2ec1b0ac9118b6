package rsync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
)

// The expected values are those of swift.common.utils.rsync_module_interpolation in Swift
// 2.30.1.
func TestModule(t *testing.T) {
	d := &ring.Device{
		IP: "10.0.0.1", Port: 6201, ReplicationIP: "fd00::1", ReplicationPort: 6301, Region: 1, Zone: 2, Device: "sdb1", Meta: "m",
	}
	for template, want := range map[string]string{
		"{replication_ip}::container":                 "[fd00::1]::container",
		"{ip}::object_{device}":                       "10.0.0.1::object_sdb1",
		"{{x}}{port}{replication_port}{region}{zone}": "{x}6201630112",
		"rsync://{meta}/a":                            "rsync://m/a",
		"plain":                                       "plain",
	} {
		got, err := Module(template, d)
		require.NoError(t, err, template)
		require.Equal(t, want, got)
	}
	got, err := Module("{replication_ip}::object", &ring.Device{ReplicationIP: "node-0.storage.example"})
	require.NoError(t, err)
	require.Equal(t, "node-0.storage.example::object", got)
	for _, template := range []string{"{", "}", "{ip", "{nonsense}", "x}y", "{}"} {
		_, err := Module(template, d)
		require.Error(t, err, template)
	}
}
