package ceilometer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
)

const (
	// startWait limits how long a starting daemon waits for Keystone.
	startWait = 5 * time.Second
	// After a failed lookup the pause is minLookupPause. It doubles up to maxLookupPause.
	minLookupPause = time.Second
	maxLookupPause = 5 * time.Minute
)

// ignoredProjects holds the IDs of the projects whose requests are not reported.
type ignoredProjects struct {
	configured []string         // IDs or names
	keystone   *keystone.Client // nil if all are IDs
	log        *slog.Logger
	ids        atomic.Pointer[[]string]
}

// readIgnoredProjects reads ignore_projects. It may have names only if auth_type is set, and then
// defaults to the project service.
func readIgnoredProjects(h *host.Host, opts *config.Section) (*ignoredProjects, error) {
	p := &ignoredProjects{configured: opts.List("ignore_projects"), log: h.Log}
	_, hasLogin := opts.Lookup("auth_type")
	if hasLogin {
		p.configured = opts.List("ignore_projects", "service")
	}
	p.ids.Store(&p.configured)
	if !hasLogin || len(p.configured) == 0 {
		keystone.ReadConfig(unusedOptions{opts}, "public") // templates set them regardless
		return p, nil
	}
	var err error
	p.keystone, err = keystone.New(h, keystone.ReadConfig(opts, "public"))
	return p, err
}

// unusedOptions marks options as known, without validating them.
type unusedOptions struct{ *config.Section }

func (unusedOptions) Fail(string, string) {}

func (p *ignoredProjects) contains(id string) bool { return slices.Contains(*p.ids.Load(), id) }

// resolveAtStart has the names looked up when the daemon starts. If Keystone fails, the daemon
// starts anyway, and reports the requests of those projects until a later lookup succeeds.
func (p *ignoredProjects) resolveAtStart(l *middleware.Lifecycle) {
	if p.keystone == nil {
		return
	}
	var running sync.WaitGroup
	stop := func() {}
	l.OnStart(func(ctx context.Context) error {
		wait, attempted := context.WithTimeout(ctx, startWait)
		defer attempted()
		ctx, stop = context.WithCancel(context.WithoutCancel(ctx))
		running.Go(func() { p.resolve(ctx, attempted) })
		<-wait.Done()
		return nil
	})
	l.OnStop(func(context.Context) {
		stop()
		running.Wait()
	})
}

// resolve looks the projects up until Keystone has responded for each. It calls attempted after
// each round.
func (p *ignoredProjects) resolve(ctx context.Context, attempted func()) {
	defer p.keystone.Close(ctx)
	pending := slices.Clone(p.configured)
	for pause := minLookupPause; ; pause = min(2*pause, maxLookupPause) {
		pending = slices.DeleteFunc(pending, func(name string) bool { return p.lookUp(ctx, name) })
		attempted()
		if len(pending) == 0 || host.Sleep(ctx, pause) != nil {
			return
		}
	}
}

func (p *ignoredProjects) lookUp(ctx context.Context, name string) (done bool) {
	found, err := p.keystone.ProjectIDs(ctx, name)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		p.log.Error("cannot look up a project of ignore_projects; its requests are reported meanwhile", "project", name, "error", err)
	case len(found) == 0:
		p.log.Warn("a project of ignore_projects does not exist in Keystone", "project", name)
	default:
		ids := slices.Concat(*p.ids.Load(), found)
		p.ids.Store(&ids)
	}
	return err == nil
}
