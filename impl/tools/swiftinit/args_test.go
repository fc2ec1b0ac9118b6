package swiftinit

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/tools/configurations"
)

func TestSelectDaemons(t *testing.T) {
	rest := strings.Join(background(), " ")
	for _, c := range []struct {
		words, daemons string
		each           bool
		unknown        string
	}{
		{"object", "object-server", true, ""},
		{"object-server proxy", "object-server proxy-server", true, ""},
		{"object.2 object.1 object.2", "object-server.2 object-server.1", true, ""},
		{"object.2 object", "object-server", true, ""},
		{"main", "account-server container-server object-server proxy-server", false, ""},
		{"rest", rest, false, ""},
		{"all proxy", "account-server container-server object-server proxy-server " + rest, false, ""},
		{"account*", "account-server account-auditor account-reaper account-replicator", false, ""},
		{"*-audit", "account-auditor container-auditor object-auditor", false, ""},
		{"*-auditor", "account-auditor container-auditor object-auditor", false, ""},
		{"*-audi*", "account-auditor container-auditor object-auditor", false, ""},
		{"nobody* thing object", "object-server", false, "nobody* thing"},
	} {
		n := selectDaemons(strings.Fields(c.words))
		var names []string
		for _, d := range n.daemons {
			names = append(names, strings.TrimSuffix(d.Name+"."+d.Conf, "."))
		}
		require.Equal(t, c.daemons, strings.Join(names, " "), c.words)
		require.Equal(t, c.each, n.explicit, c.words)
		require.Equal(t, c.unknown, strings.Join(n.unknown, " "), c.words)
	}
}

func TestSplit(t *testing.T) {
	for args, want := range map[string]string{
		"object start":              "object|start",
		"object proxy NO_Wait":      "object proxy|no-wait",
		"start main":                "main|start",
		"start stop":                "start|stop",
		"object fly":                "object|fly",
		"reload-seamless proxy all": "proxy all|reload-seamless",
	} {
		daemons, command := split(strings.Fields(args))
		require.Equal(t, want, strings.Join(daemons, " ")+"|"+command, args)
	}
}

func TestFileNames(t *testing.T) {
	for _, c := range []struct{ daemon, conf, pid, back string }{
		{"object", "/etc/swift/object-server.conf", "/run/x/object-server.pid", ""},
		{"object-updater", "/etc/swift/object-server/1.conf", "/run/x/object-updater/1.pid", ""},
		{"proxy", "/etc/swift/proxy-server/proxy-noauth.conf.d", "/run/x/proxy-server/proxy-noauth.pid.d", ""},
		{"container-reconciler", "/etc/swift/container-reconciler.conf", "/run/x/container-reconciler.pid", ""},
		{"container-reconciler", "/etc/swift/container-server/r.conf", "/run/x/container-reconciler/container-server/r.pid", ""},
		{"object-expirer", "/etc/swift/object-server.conf", "/run/x/object-expirer.pid", ""},
		{"object-expirer", "/etc/swift/object-expirer.conf", "/run/x/object-expirer.pid", "/etc/swift/object-server.conf"},
	} {
		d := configurations.Parse(c.daemon)
		require.Equal(t, c.pid, pidFile(d, "/etc/swift", "/run/x", c.conf))
		if c.back == "" {
			c.back = c.conf
		}
		require.Equal(t, c.back, confOf(d, "/etc/swift", "/run/x", c.pid))
	}
}
