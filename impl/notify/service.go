package notify

import (
	"context"
	"strings"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/iam/directory"
	"apus/impl/journal"
	"apus/impl/lib/parsecache"
	"apus/impl/lib/wake"
	"apus/impl/middleware"
	"apus/impl/s3/notification"
	"apus/impl/web"
)

// Service records and delivers the events of one pipeline.
type Service struct {
	journal   *journal.Journal
	host      *host.Host
	next      web.Handler
	metrics   *event.Sink
	keys      directory.Keyring
	parsed    parsecache.Cache[[]notification.Rule]
	listeners listeners
}

// New returns the service of a pipeline. next is the handler that follows the journaling filter. keys seal the events in
// the queues. Without them, the service can record events but not deliver them.
func New(env *middleware.Env, j *journal.Journal, next web.Handler, keys directory.Keyring) *Service {
	s := &Service{
		journal: j,
		host:    env.Host,
		next:    next,
		metrics: env.Events,
		keys:    keys,
	}
	s.listeners = listeners{Service: s, added: wake.New()}
	return s
}

// TargetOf returns the name of the target that an ARN stands for, or "" if the account may use none.
func (s *Service) TargetOf(ctx context.Context, account, arn string) (string, error) {
	for _, name := range notification.TargetNames(arn) {
		name = strings.ToLower(name)
		if !journal.IsTargetName(name) {
			continue
		}
		t, err := s.journal.Target(ctx, name)
		if err != nil || t.Serves(account) && !t.Replicates {
			return t.Name, err
		}
	}
	return "", nil
}
