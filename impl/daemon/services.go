package daemon

import (
	"cmp"
	"context"
	"sync"

	"apus/impl/iam"
	"apus/impl/iam/directory"
	"apus/impl/journal"
	"apus/impl/lib/panics"
	"apus/impl/middleware"
	"apus/impl/middleware/journaling"
	"apus/impl/middleware/quota"
	"apus/impl/middleware/versionedwrites/legacy"
	"apus/impl/notify"
	"apus/impl/replicate"
	"apus/impl/s3api"
	"apus/impl/web"
)

// services connects the filters of one pipeline that need each other.
//
// They need each other in both directions: s3api calls bucket replication, for example, which reads objects through
// s3api. And an operator's file decides which filters exist. So the daemon first builds all filters, and passes each to
// add. Then connect builds the services of the change journal, and gives each filter what it needs.
//
// If a pipeline has a filter twice, the others use the innermost one.
type services struct {
	iam        *iam.Service               // nil without the iam filter
	users      middleware.ConfiguredUsers // nil without tempauth
	s3         []s3api.Filter
	versioning []legacy.Filter
	journals   []*journalServices
}

// add takes note of a filter, which is outside of those added before. It returns the handler to use in its place.
func (s *services) add(use string, env *middleware.Env, handler web.Handler) web.Handler {
	switch use {
	case "iam":
		s.iam = cmp.Or(s.iam, iam.ServiceOf(handler))
	case "tempauth":
		s.users = cmp.Or(s.users, handler.(middleware.ConfiguredUsers))
	case "s3api":
		s.s3 = append(s.s3, handler.(s3api.Filter))
	case "account_quotas", "container_quotas":
		for _, later := range s.versioning {
			later.AddQuota(handler.(quota.Archiver))
		}
	case "versioned_writes":
		s.versioning = append(s.versioning, handler.(legacy.Filter))
		return s.addJournal(env, handler)
	}
	return handler
}

// addJournal returns a journaling filter in front of next.
func (s *services) addJournal(env *middleware.Env, next web.Handler) web.Handler {
	j := &journalServices{env: env, filter: &journaling.Filter{Next: next}}
	env.Lifecycle.OnStart(j.start)
	env.Lifecycle.OnStop(j.stop)
	s.journals = append(s.journals, j)
	return j.filter
}

// connect follows the last call of add. The administrators of targetsAccount, unless that is empty, may manage targets.
func (s *services) connect(targetsAccount string) {
	var localS3 replicate.LocalS3
	if len(s.s3) > 0 {
		localS3 = s.s3[0].LocalS3
	}
	for _, j := range s.journals {
		j.build(s.iam, localS3)
	}

	forS3 := s3api.Services{IAM: s.iam}
	if len(s.journals) > 0 {
		f := s.journals[0].filter
		forS3.Notifier, forS3.Replicator, forS3.Completions = f.Notifier, f.Replicator, f
	}
	for _, f := range s.s3 {
		f.Connect(forS3)
	}

	if s.iam == nil {
		return
	}
	s.iam.SetConfiguredUsers(s.users)
	if len(s.journals) > 0 {
		s.iam.AddOperations(journal.Admin{Journal: s.journals[0].journal, Account: targetsAccount})
	}
}

// targetReports returns the state of the journal's targets, as this proxy has last seen it.
func (s *services) targetReports() []journal.Report {
	if len(s.journals) == 0 {
		return nil
	}
	return s.journals[0].journal.Reports()
}

// journalServices holds a journaling filter and the services behind it, and runs their background work.
type journalServices struct {
	env     *middleware.Env
	filter  *journaling.Filter
	journal *journal.Journal
	// delivers is false in a pipeline without the iam filter. Its writes are recorded, and the proxies deliver them.
	delivers bool
	cancel   context.CancelFunc // nil unless the work has started
	running  sync.WaitGroup
}

// build builds the services. Either argument is nil if the pipeline lacks the filter that it comes from.
func (j *journalServices) build(identities *iam.Service, localS3 replicate.LocalS3) {
	var keys directory.Keyring
	if identities != nil {
		keys, j.delivers = identities.Keys(), true
	}
	next := j.filter.Next
	j.journal = journal.New(j.env, next, identities)
	j.filter.Notifier = notify.New(j.env, j.journal, next, keys)
	j.filter.Replicator = replicate.New(j.env, j.journal, next, localS3)
}

func (j *journalServices) start(ctx context.Context) error {
	if !j.delivers {
		return nil
	}
	ctx, j.cancel = context.WithCancel(ctx)
	log := j.env.Host.Log
	j.running.Go(func() {
		panics.Run(log, "the delivery of events", func() { j.journal.Run(ctx, j.newConsumer) })
	})
	j.running.Go(func() {
		panics.Run(log, "the delivery to listeners", func() { j.filter.Notifier.ServeListeners(ctx) })
	})
	return nil
}

func (j *journalServices) stop(context.Context) {
	if j.cancel != nil {
		j.cancel()
	}
	j.running.Wait()
}

func (j *journalServices) newConsumer(r *journal.Runner) journal.Consumer {
	if r.Target.Replicates {
		return j.filter.Replicator.NewConsumer(r)
	}
	return j.filter.Notifier.NewConsumer(r)
}
