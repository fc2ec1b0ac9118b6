package reaper_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

// A proxy without the s3api filter lets the account be deleted. A locked version and the parts
// of its bucket are kept until the retention ends.
func TestLockedVersionsOutlastTheAccount(t *testing.T) {
	withCluster(t, func(r *fixture) {
		link, version, part := r.versionedBucket()
		r.lock(link.Parent(), version)
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		for _, want := range []int{3, 0} {
			for range 3 {
				r.reap("")
				r.update()
			}
			r.expect("other containers", "AUTH_gone", 0, 0)
			if v, p := r.onPrimaries("object", "HEAD", version), r.onPrimaries("object", "HEAD", part); v != want || p != want {
				t.Errorf("%d copies of the version and %d of the part, want %d", v, p, want)
			}
			time.Sleep(time.Hour)
		}
	})
}

// versionedBucket creates a bucket with a link, a version and a part in AUTH_gone.
func (r *fixture) versionedBucket() (link, version, part swift.Path) {
	link = swift.Path{Account: "AUTH_gone", Container: "b", Object: "o"}
	version = swift.Path{Account: "AUTH_gone", Container: objectlock.VersionsOf("b"), Object: "\x00o\x001"}
	part = swift.Path{Account: "AUTH_gone", Container: "b+segments", Object: "o/id/1"}
	for _, p := range []swift.Path{link.Parent(), link, version.Parent(), version, part.Parent(), part} {
		r.Must("PUT", "/v1"+p.String(), "", "X-Allow-Reserved-Names", "true")
	}
	time.Sleep(time.Second)
	return link, version, part
}

// lock enables object lock for the bucket and retains the version for an hour.
func (r *fixture) lock(bucket, version swift.Path) {
	now := r.Proxy.Clock.Now()
	retention := objectlock.NewRetention(objectlock.Compliance, now.Add(time.Hour)).Encode()
	r.onPrimaries("container", "POST", bucket, "X-Timestamp", swift.TimestampOf(now).Normal(), objectlock.BucketHeader, "{}")
	r.onPrimaries("object", "POST", version, "X-Timestamp", swift.TimestampOf(now).Normal(), objectlock.RetentionHeader, retention)
}

// onPrimaries returns how many primary nodes of p respond to a request with 2xx.
func (r *fixture) onPrimaries(server, method string, p swift.Path, header ...string) (n int) {
	ring := r.Rings[server]
	for _, d := range ring.Primaries(ring.Partition(r.Swift.Hasher.Hash(p))) {
		if r.Direct(r.Nodes[d.Zone-1], server, method, p, append(header, "X-Backend-Allow-Reserved-Names", "true")...).Status/100 == 2 {
			n++
		}
	}
	return n
}

// After a ring change or an outage, most primaries may know nothing of a version.
func TestLockedVersionOnOneNode(t *testing.T) {
	t.Run("primary", func(t *testing.T) { testLockedVersionOn(t, 0) })
	t.Run("handoff", func(t *testing.T) { testLockedVersionOn(t, 3) })
}

// testLockedVersionOn stores the version on the node with an index among the primaries and handoffs, which is down at first.
func testLockedVersionOn(t *testing.T, index int) {
	trial.Run(t, 4, nil, func(t *testing.T, c *trial.Cluster) {
		r := &fixture{c, t}
		_, version, _ := r.versionedBucket()
		version.Object = "\x00o\x002"
		now, objects := r.Proxy.Clock.Now(), r.Rings["object"]
		stamp := swift.TimestampOf(now).Normal()
		part := objects.Partition(r.Swift.Hasher.Hash(version))
		holder := r.Nodes[slices.Concat(objects.Primaries(part), slices.Collect(objects.Handoffs(part)))[index].Zone-1]
		r.Direct(holder, "object", "PUT", version, "X-Timestamp", stamp, "Content-Type", "a/b", "Content-Length", "0", "X-Backend-Allow-Reserved-Names", "true",
			objectlock.RetentionHeader, objectlock.NewRetention(objectlock.Compliance, now.Add(time.Hour)).Encode())
		containers := r.Rings["container"]
		for _, d := range containers.Primaries(containers.Partition(r.Swift.Hasher.Hash(version.Parent()))) {
			r.Direct(r.Nodes[d.Zone-1], "container", "PUT", version, "X-Timestamp", stamp, "X-Size", "0", "X-Content-Type", "a/b", "X-Etag", "x", "X-Backend-Allow-Reserved-Names", "true")
		}
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		holder.Stop(daemon.ObjectServer)
		r.reap("log_level = CRITICAL")
		holder.Start(daemon.ObjectServer)
		for _, want := range []int{3, 0} {
			r.reap("")
			for _, m := range r.Nodes {
				m.Once(t.Context(), daemon.ObjectReplicator, "[object-replicator]\nbind_ip = "+m.IP+"\n", nil)
			}
			if n := r.onPrimaries("object", "HEAD", version); n != want {
				t.Errorf("%d copies of the version, want %d", n, want)
			}
			time.Sleep(time.Hour + time.Minute) // the retention must also end on the slowest clock
		}
	})
}

func TestFastClockEndsNoRetention(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		r := &fixture{c, t}
		link, version, _ := r.versionedBucket()
		r.lock(link.Parent(), version)
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		for _, m := range r.Nodes {
			m.Clock.Step(2 * time.Hour)
			r.reapOn(t.Context(), m, "")
			m.Clock.Step(-2 * time.Hour)
		}
		if n := r.onPrimaries("object", "HEAD", version); n != 3 {
			t.Errorf("%d copies of the version, want 3", n)
		}
	})
}

func TestInconclusiveLookupKeepsLink(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		r := &fixture{c, t}
		link, version, _ := r.versionedBucket()
		r.lock(link.Parent(), version)
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		// The only server that responds has missed the POST that enabled object lock.
		now := swift.TimestampOf(r.Proxy.Clock.Now().Add(time.Second)).Normal()
		r.Direct(r.Nodes[0], "container", "POST", link.Parent(), "X-Timestamp", now, objectlock.BucketHeader, "")
		r.Nodes[1].Stop(daemon.ContainerServer)
		r.Nodes[2].Stop(daemon.ContainerServer)
		r.reap("log_level = CRITICAL")
		if n := r.onPrimaries("object", "HEAD", link); n != 3 {
			t.Errorf("%d copies of the link, want 3", n)
		}
	})
}

func TestLockedVersionKeepsPartsWithoutBucket(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		r := &fixture{c, t}
		link, version, part := r.versionedBucket()
		r.lock(link.Parent(), version)
		r.Must("DELETE", "/v1"+link.String(), "")
		time.Sleep(time.Second)
		if n := r.onPrimaries("container", "DELETE", link.Parent(), "X-Timestamp", swift.TimestampOf(r.Proxy.Clock.Now()).Normal()); n != 3 {
			t.Fatalf("%d replicas of the bucket were deleted", n)
		}
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		for _, want := range []int{3, 0} {
			for range 2 {
				r.reap("")
				r.update()
			}
			if n := r.onPrimaries("object", "HEAD", part); n != want {
				t.Errorf("%d copies of the part, want %d", n, want)
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestVersionListedOnlyByStoppedNodeKeepsParts(t *testing.T) {
	for _, bucketDeleted := range []bool{false, true} {
		trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
			r := &fixture{c, t}
			link, version, part := r.versionedBucket()
			r.lock(link.Parent(), version)
			now := func() string { return swift.TimestampOf(r.Proxy.Clock.Now()).Normal() }
			if bucketDeleted {
				r.Must("DELETE", "/v1"+link.String(), "")
				time.Sleep(time.Second)
				r.onPrimaries("container", "DELETE", link.Parent(), "X-Timestamp", now())
			}
			for _, m := range r.Nodes[:2] { // as if they had missed the row
				r.Direct(m, "container", "DELETE", version, "X-Timestamp", now(), "X-Backend-Allow-Reserved-Names", "true")
			}
			r.update()
			r.Must("DELETE", "/v1/AUTH_gone", "")
			r.Nodes[2].Stop(daemon.ContainerServer)
			for range 4 {
				r.reap("log_level = CRITICAL")
			}
			if n := r.onPrimaries("object", "HEAD", part); n != 3 {
				t.Errorf("bucket deleted = %t: %d copies of the part, want 3", bucketDeleted, n)
			}
		})
	}
}

func TestBucketWithoutLockIsReapedWhileNodeIsDown(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		r := &fixture{c, t}
		link, version, part := r.versionedBucket()
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		servers := []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}
		for _, kind := range servers {
			r.Nodes[2].Stop(kind)
		}
		for range 4 {
			for _, m := range r.Nodes[:2] {
				r.reapOn(t.Context(), m, "log_level = CRITICAL")
				m.Once(t.Context(), daemon.ContainerReplicator, "[container-replicator]\nlog_level = CRITICAL\nbind_ip = "+fmt.Sprint(m.IP), nil)
			}
		}
		for _, kind := range servers {
			r.Nodes[2].Start(kind)
		}
		for _, p := range []swift.Path{link, version} {
			if o, c := r.onPrimaries("object", "HEAD", p), r.onPrimaries("container", "HEAD", p.Parent()); o != 1 || c != 1 {
				t.Errorf("%q: %d copies of the object and %d of its container, want those of the stopped node", p, o, c)
			}
		}
		r.Pass("", daemon.ContainerReplicator) // parts wait for all replicas of the versions container
		r.reap("")
		if n := r.onPrimaries("object", "HEAD", part); n != 0 {
			t.Errorf("%d copies of the part remain", n)
		}
	})
}

// A device that does not vote may lack a lock that a quorum has acknowledged, as the new one of a moving replica does.
func TestStrongLockNeedsAQuorumOfVoters(t *testing.T) {
	tune := func(l *layout.Cluster) { l.Policies = []layout.Policy{{Name: "gold", Replicas: 3, Strong: true}} }
	trial.Run(t, 3, tune, func(t *testing.T, c *trial.Cluster) {
		r := &fixture{c, t}
		c.Pass("", daemon.ContainerReplicator, daemon.ObjectReplicator)
		_, version, _ := r.versionedBucket()
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		require.NoError(t, c.Nodes[1].FS().RemoveAll("/srv/node/d1/ballots/objects"))
		c.Nodes[2].Stop(daemon.ObjectServer)
		r.reap("")
		c.Nodes[2].Start(daemon.ObjectServer)
		require.Equal(t, 3, r.onPrimaries("object", "HEAD", version))
		r.reap("")
		require.Zero(t, r.onPrimaries("object", "HEAD", version))
	})
}
