package cluster

import (
	"context"

	"apus/impl/daemon"
	"apus/impl/host"
)

// EditProxyConf changes proxy-server.conf of one proxy after another, and restarts it.
func (c *Cluster) EditProxyConf(ctx context.Context, edit func(text string) string) error {
	const name, maxSize = swiftDir + "/proxy-server.conf", 1 << 20
	for _, m := range c.proxies {
		err := m.setUp(func(fs host.FS) error {
			text, err := host.ReadFile(fs, name, maxSize)
			if err != nil {
				return err
			}
			return replaceFile(fs, name, edit(string(text)))
		})
		if err != nil {
			return err
		}
		if err := m.find(string(daemon.ProxyServer)).restart(ctx); err != nil {
			return err
		}
	}
	return nil
}
