package replicate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/journal"
	"apus/impl/lib/parsecache"
	"apus/impl/middleware"
	"apus/impl/policy"
	"apus/impl/s3/chunks"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/web"
)

// Service records and performs the bucket replication of one pipeline.
type Service struct {
	journal      *journal.Journal
	host         *host.Host
	next         web.Handler
	metrics      *event.Sink
	policies     *policy.Set
	listingLimit int
	localS3      LocalS3
	configs      parsecache.Cache[replication.Config]
}

// LocalS3 returns a transport that serves S3 reads of an account's objects within the process, as sub-requests of req.
type LocalS3 func(req *web.Request, account string) http.RoundTripper

var errNoS3 = errors.New("this proxy cannot copy objects, because its pipeline lacks the filter s3api; add it")

// New returns the service of a pipeline. next is the handler that follows the journaling filter. localS3 comes from the
// s3api filter. Without it, the service can record tasks but not perform them.
func New(env *middleware.Env, j *journal.Journal, next web.Handler, localS3 LocalS3) *Service {
	return &Service{
		journal:      j,
		host:         env.Host,
		next:         next,
		metrics:      env.Events,
		policies:     env.Swift.Policies,
		listingLimit: env.Swift.Limits.ContainerListingLimit,
		localS3:      localS3,
	}
}

// Rules returns the replication configuration of a bucket, which is empty if it has none. The caller must not change it.
func (s *Service) Rules(bucket *info.ContainerInfo) (*replication.Config, error) {
	if bucket.Sysmeta[replication.ConfigKey] == "" {
		return &noReplication, nil
	}
	text := chunks.JoinSysmeta(bucket.Sysmeta, replication.ConfigKey)
	return s.configs.Get("", text, func() (*replication.Config, int, error) {
		c := new(replication.Config)
		if err := json.Unmarshal([]byte(swift.Unquote(text)), c); err != nil {
			return nil, 0, fmt.Errorf("the bucket's replication rules are damaged; store them again: %w", err)
		}
		return c, len(text), nil
	})
}

var noReplication replication.Config

// readRules reads the settings of a bucket, and its replication configuration. A bucket that is gone has none.
func (s *Service) readRules(ctx context.Context, p swift.Path) (*info.ContainerInfo, *replication.Config, error) {
	bucket := info.RefreshContainer(ctx, s.next, s.journal.BaseRequest(), p.Account, p.Container)
	if bucket.Status >= http.StatusInternalServerError || bucket.Unconfirmed {
		return nil, nil, fmt.Errorf("cannot read the replication rules of %q from a majority", p.Container)
	}
	c, err := s.Rules(bucket)
	return bucket, c, err
}

// MayReplicate reports whether an account's buckets may have replication rules for a target.
func (s *Service) MayReplicate(ctx context.Context, account, name string) (bool, error) {
	if !journal.IsTargetName(name) {
		return false, nil
	}
	t, err := s.journal.Target(ctx, name)
	return t.Serves(account) && t.Replicates, err
}
