package s3api

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/replicate"
	"apus/impl/s3/chunks"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// replicationHandler serves the replication operations, and the extensions of package replication. Package replicate
// applies the rules.
type replicationHandler struct {
	call      *call
	config    *bucketConfig
	auth      *authorizer
	responder *responder
}

const (
	// checkTimeout limits the check of a new destination, and compareTimeout the comparison of some keys.
	checkTimeout   = 15 * time.Second
	compareTimeout = time.Hour
)

// readRules returns the bucket's settings and its replication configuration. It returns an error if the client may not
// administer the bucket, or if there is no configuration. The HEAD of checkBucket bypasses the cache.
func (h *replicationHandler) readRules() (*info.ContainerInfo, *replication.Config, error) {
	c := h.call
	if err := cmp.Or(h.auth.requireBucketAdmin(), c.checkBucket()); err != nil {
		return nil, nil, err
	}
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, nil, err
	} else if bucket.Sysmeta[replication.ConfigKey] == "" || c.services.Replicator == nil {
		return nil, nil, s3err.ReplicationConfigurationNotFound.New("BucketName", c.bucket)
	}
	rules, err := c.services.Replicator.Rules(bucket)
	return bucket, rules, err
}

func (h *replicationHandler) getBucketReplication() (*web.Response, error) {
	_, rules, err := h.readRules()
	if err != nil {
		return nil, err
	}
	return xmlResponse(rules.Document())
}

func (h *replicationHandler) deleteBucketReplication() (*web.Response, error) {
	return h.config.writeSetting(replication.ConfigSysmeta, "", http.StatusNoContent)
}

// putBucketReplication validates and stores the bucket's replication rules. If a rule has ExistingObjectReplication, it
// also starts a scan: a background task that lists the bucket and queues the existing keys for the rule's destination.
func (h *replicationHandler) putBucketReplication() (*web.Response, error) {
	c := h.call
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	bucket, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	text, err := c.readDocument(maxNotification)
	if err != nil {
		return nil, err
	}
	rules, err := parseReplication(text)
	switch {
	case err != nil:
		return nil, err
	case !c.services.hasTargets():
		return nil, s3err.NotImplemented.WithMessage("Replication needs the iam filter in this proxy's pipeline.")
	case !config.Truth(bucket.Sysmeta["versions-enabled"]):
		return nil, s3err.InvalidRequest.WithMessage("Versioning must be 'Enabled' on the bucket to apply a replication configuration.")
	}
	old, err := c.services.Replicator.Rules(bucket)
	if err != nil { // the new rules replace damaged ones
		old = &replication.Config{}
	}
	if err := h.resolve(rules, old); err != nil {
		return nil, err
	}
	r := c.request(http.MethodPost, c.bucket, "")
	if slices.ContainsFunc(rules.Destinations, func(d replication.Destination) bool { return rules.Scans(d.ID) }) {
		// A scan is identified by its timestamp, and is dropped once the stored rules have a later one. The new timestamp
		// must therefore exceed the last by at least a tick (10 µs), even if this proxy's clock is behind. ScanSysmeta
		// keeps the last timestamp when the rules are deleted or replaced.
		last, _ := swift.ParseTimestamp(bucket.Sysmeta[replication.ScanKey]) // zero if there was none
		rules.Scan = swift.NewTimestamp(max(c.now().Ticks(), last.Ticks()+1), 0)
		r.Header.Set(replication.ScanSysmeta, rules.Scan.Normal())
	}
	// The scans are queued before the POST stores the rules. In the other order, a failure in between would leave rules
	// whose existing objects are never copied. A scan whose rules are never stored does nothing.
	stored := encodeSetting(rules)
	if len(stored) > chunks.MaxLength {
		return nil, s3err.InvalidArgument.WithMessage("The rules take %d bytes to store, and the limit is %d. Use fewer or shorter ones.", len(stored), chunks.MaxLength)
	} else if err := chunks.Replace(r.Header, replication.ConfigSysmeta, stored); err != nil {
		return nil, err
	} else if err := c.services.Replicator.QueueScans(c.ctx, swiftPath(r), rules); err != nil {
		return nil, h.unavailable(err)
	} else if err := c.doDiscard(r); err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// resolve completes newly parsed rules. It turns the ARN of each rule into an entry of rules.Destinations, which it
// checks, and sets the time Since which the rule applies. old is the configuration that is being replaced. A destination
// that old has too keeps its ID, under which its pending work is queued, and an unchanged rule keeps its time.
func (h *replicationHandler) resolve(rules, old *replication.Config) error {
	for i := range rules.Rules {
		r := &rules.Rules[i]
		name, bucket, ok := destinationOf(rules.Role, r.ARN)
		if !ok {
			return s3err.Argument("Bucket", r.ARN, "The destination is invalid. Use arn:aws:s3:::BUCKET with the Role arn:aws:iam::ACCOUNT:role/TARGET, "+
				"or arn:minio:replication::TARGET:BUCKET.")
		}
		d := replication.Destination{ID: rand.Text()[:13], Target: strings.ToLower(name), Bucket: bucket}
		same := func(o replication.Destination) bool { return o.Target == d.Target && o.Bucket == d.Bucket }
		if j := slices.IndexFunc(rules.Destinations, same); j >= 0 {
			d = rules.Destinations[j]
		} else if j := slices.IndexFunc(old.Destinations, same); j >= 0 {
			d = old.Destinations[j]
		}
		if rules.Destination(d.ID) == nil {
			if rules.Destinations = append(rules.Destinations, d); len(rules.Destinations) > maxDestinations {
				return s3err.InvalidArgument.WithMessage("A bucket can have %d destinations.", maxDestinations)
			} else if err := h.admitDestination(d, old.Destination(d.ID) == nil); err != nil {
				return err
			}
		}
		r.Destination = d.ID
	}
	for i := range rules.Rules { // after the checks, which take time
		r := &rules.Rules[i]
		r.Since = h.call.now()
		for _, before := range old.Rules {
			if before.Selection == r.Selection && before.Priority == r.Priority {
				r.Since = before.Since
			}
		}
	}
	return nil
}

// admitDestination checks that the account may replicate to the destination's target, an S3 service that an administrator
// has registered. If the destination is new, it also contacts the target to check that the bucket there can take replicas.
// It does not contact the others, so that rules can be changed while a destination is down.
func (h *replicationHandler) admitDestination(d replication.Destination, isNew bool) error {
	c := h.call
	if ok, err := c.services.Replicator.MayReplicate(c.ctx, c.account(), d.Target); err != nil {
		return h.unavailable(err)
	} else if !ok {
		return s3err.Argument("Role", d.Target, "This account has no S3 target of that name. An administrator registers one with: apus target add")
	} else if !isNew {
		return nil
	}
	bucket, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, checkTimeout)
	defer cancel()
	if err := c.services.Replicator.CheckDestination(ctx, swift.Path{Account: c.account(), Container: c.bucket}, bucket, d); err != nil {
		return s3err.InvalidRequest.WithMessage("The bucket %q of the target %s cannot take replicas: %v", d.Bucket, d.Target, err)
	}
	return nil
}

// unavailable logs an error of the Replicator, and returns the 503 that the client gets for it.
func (h *replicationHandler) unavailable(err error) error {
	h.call.client.Meta.Log.Error("cannot reach the record or the queue of a target", "err", err)
	return s3err.ServiceUnavailable.New()
}

// getReplicationProgress serves the extension GET /bucket?apus-replication, which reports how far replication has come.
func (h *replicationHandler) getReplicationProgress() (*web.Response, error) {
	bucket, rules, err := h.readRules()
	if err != nil {
		return nil, err
	}
	if !h.call.services.hasTargets() {
		return nil, notImplemented(replication.ProgressSubresource)
	}
	p, err := h.call.services.Replicator.Progress(h.call.ctx, bucket, rules)
	if err != nil {
		return nil, h.unavailable(err)
	}
	return xmlResponse(p)
}

// compareReplicas serves the extension GET /bucket?apus-comparison, which compares the next keys after the parameter
// marker with their replicas at the destinations. That can be slow, so the connection is kept alive meanwhile.
func (h *replicationHandler) compareReplicas() (*web.Response, error) {
	bucket, rules, err := h.readRules()
	if err != nil {
		return nil, err
	} else if !h.call.services.hasTargets() {
		return nil, notImplemented(replication.ComparisonSubresource)
	}
	return h.responder.withKeepAlive(compareTimeout, func(c *call) (*web.Response, error) {
		after := swift.Path{Account: c.account(), Container: c.bucket, Object: c.query.Get("marker")}
		result, err := c.services.Replicator.Compare(c.ctx, after, bucket, rules, chunks.HasKeyPrefix(bucket.Sysmeta, sysmetaKey(lifecycleSysmeta)))
		if err != nil { // the text of a 503 would describe this cluster
			return nil, map[bool]s3err.Code{true: s3err.InternalError, false: s3err.InvalidRequest}[replicate.IsTransient(err)].WithMessage("Cannot compare: %v", err)
		}
		return xmlResponse(result)
	})
}

// sysmetaKey returns the key in info.ContainerInfo.Sysmeta for a container sysmeta header.
func sysmetaKey(header string) string {
	return strings.ToLower(strings.TrimPrefix(header, "X-Container-Sysmeta-"))
}

// addReplicationStatus adds x-amz-replication-status to the response to a GET or HEAD.
func (c *call) addReplicationStatus(h http.Header) {
	if bucket, err := c.container(c.bucket); err == nil && !c.background && !c.followedSymlink(h) {
		if status := c.services.Replicator.VersionStatus(c.ctx, bucket, c.key, h); status != "" {
			h.Set(replication.StatusHeader, status)
		}
	}
}

// replicates reports whether the request is a write to a key that claims to come from another cluster's replication.
// admitReplica checks whether the client may send such a write.
func (c *call) replicates() bool {
	return c.key != "" && !isRead(c.client.Method) && c.header[replication.ReplicaHeader] != nil
}

// errPending returns the error for a version that still has to be replicated. It is an AccessDenied, so that a lifecycle
// pass skips the version without counting a failure, as it does for a locked one.
func errPending() error { return s3err.AccessDenied.WithReason("replication") }

// requireReplicated returns an error if a version may still have to be replicated. Lifecycle passes call it before a
// deletion, so that no version expires before it has reached its destinations.
func (c *call) requireReplicated(key, id string) error {
	bucket, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	pending, err := c.services.Replicator.IsPending(c.ctx, bucket, swift.Path{Account: c.account(), Container: c.bucket, Object: key}, id)
	if err == nil && pending {
		return errPending()
	}
	return err
}
