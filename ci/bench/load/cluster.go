package load

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"apus/ci/interop/peer"
)

// Plan describes an apus cluster that runs in one process and does not log requests.
func Plan(dir string, nodes, replicas int) peer.Plan {
	apus := []peer.Implementation{peer.Apus}
	options := slices.DeleteFunc(peer.Common(), func(line string) bool { return strings.HasPrefix(line, "log_level") })
	return peer.Plan{
		Dir: dir, Storage: slices.Repeat(apus, nodes), Proxies: apus, Replicas: replicas, OneProcess: true,
		Default: append(options, "log_level = ERROR"),
	}
}

// StartProxy starts a copy of c's first proxy in its own process. It returns the process, which
// the caller must stop, and a copy of e that uses it.
func StartProxy(ctx context.Context, bin *peer.Binaries, ports *peer.Ports, c *peer.Cluster, e Endpoint) (*peer.Daemon, *Endpoint, error) {
	first := c.Layout.Proxies[0]
	text, err := os.ReadFile(filepath.Join(first.ConfDir, "proxy-server.conf"))
	if err != nil {
		return nil, nil, err
	}
	port, err := ports.Take()
	if err != nil {
		return nil, nil, err
	}
	conf := filepath.Join(c.Dir, "separate-proxy.conf")
	changed := strings.Replace(string(text), fmt.Sprint("bind_port = ", first.Port), fmt.Sprint("bind_port = ", port), 1)
	if err := os.WriteFile(conf, []byte(changed), 0o600); err != nil {
		return nil, nil, err
	}
	e.Host = fmt.Sprintf("%s:%d", first.IP, port)
	d, err := bin.Serve(ctx, peer.Apus, "proxy-server", first.SwiftDir, conf, conf+".log", e.Host)
	return d, &e, err
}

// MinIOEnvironment returns the environment for a server that takes MinIO's command line, and the key that it sets.
// With CI, MinIO accepts drives on the root file system. It is to contact no other host, and to serve no console.
func MinIOEnvironment(home string) (Credentials, []string) {
	keys := Credentials{AccessKey: "benchmark", SecretKey: "benchmark", Region: "us-east-1"}
	return keys, []string{
		"MINIO_ROOT_USER=" + keys.AccessKey, "MINIO_ROOT_PASSWORD=" + keys.SecretKey, "HOME=" + home, "CI=true",
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off",
	}
}
