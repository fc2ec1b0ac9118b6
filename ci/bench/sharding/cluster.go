package sharding

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/ci/tenants"
	"apus/impl/swift"
	"apus/impl/tools/layout"
)

const replicas = 3

// cluster has a replica of the container on each of its nodes. Its proxy is always that of apus.
type cluster struct {
	load.Cluster
	session *tenants.Session
	files   []string // the container's databases, without an epoch
}

// start starts a cluster whose nodes run m, with copies of a database.
func (b *bench) start(ctx context.Context, name string, m peer.Implementation, database string, rows int, sharder ...string) (*cluster, error) {
	plan := b.Plan(name, m, replicas, replicas)
	plan.Proxies, plan.Default = []peer.Implementation{peer.Apus}, load.ServerOptions(0, "WARNING")
	plan.Tune = func(l *layout.Cluster) { l.PartPower = 3 } // few suffix directories to create
	up, err := b.Up(ctx, plan)
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: up}
	if err := c.ConfigureSharding(ctx, append(sharder, "log_level = INFO")...); err != nil {
		return nil, err
	}
	return c, c.fill(database, rows)
}

func (c *cluster) fill(database string, rows int) error {
	rings, err := c.Layout.Rings()
	if err != nil {
		return err
	}
	hasher, err := swift.NewHasher("", c.Layout.HashSuffix)
	if err != nil {
		return err
	}
	hash := hasher.Hash(containerPath())
	partition, text := fmt.Sprint(rings["container"].Partition(hash)), hash.String()
	for _, n := range c.Layout.Nodes {
		c.files = append(c.files, filepath.Join(n.DeviceDir, n.Devices[0], "containers", partition, text[len(text)-3:], text, text+".db"))
	}
	if err := install(database, rows, c.files); err != nil {
		return err
	}
	if c.session, err = tenants.Login(c.Auth[0], load.User, load.Key); err != nil {
		return err
	}
	_, _, err = c.do(http.MethodPut, "-other") // creates the account
	return err
}

// do sends a request for the path of the container followed by suffix.
func (c *cluster) do(method, suffix string) (http.Header, string, error) {
	path := "/" + containerPath().Container + suffix
	status, h, text, err := c.session.Try(method, path, "", "")
	if err == nil && status/100 != 2 {
		err = fmt.Errorf("%s %s: status %d", method, path, status)
	}
	return h, text, err
}

// page lists up to limit names after marker.
func (c *cluster) page(marker string, limit int) ([]string, error) {
	_, text, err := c.do(http.MethodGet, fmt.Sprintf("?limit=%d&marker=%s", limit, url.QueryEscape(marker)))
	return strings.Fields(text), err
}

// verify compares the entire listing with the initial names and the sorted names in added.
func (c *cluster) verify(ctx context.Context, initial names, added []string) error {
	done := 0
	for marker := ""; ctx.Err() == nil; {
		page, err := c.page(marker, 10_000)
		if err != nil {
			return err
		}
		for _, name := range page {
			switch {
			case len(added) > 0 && name == added[0]:
				added = added[1:]
			case done < initial.count && name == initial.at(done):
				done++
			default:
				return fmt.Errorf("the listing has %q after %q: a name is missing, repeated or unknown", name, marker)
			}
			marker = name
		}
		if len(page) > 0 {
			continue
		}
		if missing := initial.count - done + len(added); missing > 0 {
			return fmt.Errorf("the listing ends at %q and lacks %d names", marker, missing)
		}
		return nil
	}
	return ctx.Err()
}

// sharded returns the number of replicas that have removed their retiring file.
func (c *cluster) sharded() (n int) {
	for _, file := range c.files {
		fresh, _ := filepath.Glob(strings.TrimSuffix(file, ".db") + "_*.db") // the pattern is valid
		if _, err := os.Stat(file); os.IsNotExist(err) && len(fresh) == 1 {
			n++
		}
	}
	return n
}

// databaseBytes returns the size of the container databases of the first node.
func (c *cluster) databaseBytes() (size int64) {
	files, _ := filepath.Glob(filepath.Join(c.Layout.Nodes[0].DeviceDir, "*/containers/*/*/*/*.db")) // the pattern is valid
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			size += info.Size()
		}
	}
	return size
}
