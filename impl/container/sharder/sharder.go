package sharder

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/replicator"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Agent is the User-Agent of the sharder's requests.
const Agent = "Swift Container Sharder"

// Sharder is the container-sharder daemon.
type Sharder struct {
	options
	host       *host.Host
	swift      *config.Swift
	events     *event.Sink
	replicator *replicator.Replicator
	logs       *decisionLogs

	continuous bool // it makes more than one pass
	// waiting has the databases that needed a decision in the last pass, and the ranges that needed
	// cleaving, and since when.
	waiting map[string]host.Stopwatch
	// replicationTime has the seconds that this process has spent replicating the shards of a database.
	replicationTime map[string]float64
	// warned has the periodic warnings that were logged since warnedSince.
	warned      map[[2]string]bool
	warnedSince host.Stopwatch
	// audited has the shards that were in step with their root at an audit since auditedSince.
	audited      map[string]bool
	auditedSince host.Stopwatch
	// ordinary has the databases of the last pass that neither shard nor should. They are not opened until they change.
	ordinary map[broker.Version]bool
	quiet    sweep.Quiet

	// Report, if set, receives the stats after each pass and every stats_interval during it.
	Report func(Stats)
}

// New returns a sharder. The client is used for the decision logs of automatic sharding.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings replicator.Rings, client *internalclient.Client, ev *event.Sink) (*Sharder, error) {
	s := &Sharder{
		options: readOptions(opts), host: h, swift: sw, events: ev,
		replicator: replicator.NewForSharder(h, sw, opts, rings, ev),
		logs:       &decisionLogs{client: client, swift: sw, rings: rings},
		warned:     map[[2]string]bool{}, warnedSince: host.StartStopwatch(), replicationTime: map[string]float64{},
	}
	if err := s.limits.Validate(); err != nil {
		return nil, swift.E("sharder.New", "[container-sharder]", swift.Invalid, err)
	}
	return s, nil
}

// Run makes a pass every interval until ctx ends.
func (s *Sharder) Run(ctx context.Context) error {
	s.replicator.ClearOverrides()
	s.continuous = true
	pool := s.replicator.NewPool()
	defer pool.Close()
	sweep.Every(ctx, s.interval, s.host.Log, s.events, func() error {
		err := s.runPass(ctx, pool)
		if err != nil && ctx.Err() == nil {
			s.events.Tick("", "errors")
			s.host.Log.Error("Container sharder cycle failed", "error", err.Error())
		}
		return err
	})
	return nil
}

// Once makes one pass, which covers all writes acknowledged before the call.
func (s *Sharder) Once(ctx context.Context) error {
	if err := host.Sleep(ctx, store.VisibilityDelay); err != nil {
		return err
	}
	s.audited = nil
	pool := s.replicator.NewPool()
	defer pool.Close()
	return s.runPass(ctx, pool)
}

// pass is one pass over all local databases.
type pass struct {
	*Sharder
	session       *replicator.Session
	pool          *store.Pool
	tally         *tally
	stillWaiting  map[string]host.Stopwatch // becomes Sharder.waiting
	stillOrdinary map[broker.Version]bool
}

func (s *Sharder) runPass(ctx context.Context, pool *store.Pool) error {
	session, err := s.replicator.NewSession(ctx, pool)
	if err != nil {
		return err
	}
	defer session.Close()
	s.host.Log.Info("Container sharder cycle starting", "auto_shard", s.autoShard)
	if s.audited == nil || s.auditedSince.Elapsed() >= fullAuditInterval {
		s.audited, s.auditedSince = map[string]bool{}, host.StartStopwatch()
	}
	p := &pass{Sharder: s, session: session, pool: pool, tally: newTally(s.events), stillWaiting: map[string]host.Stopwatch{}}
	p.stillOrdinary = map[broker.Version]bool{}
	began, reported := host.StartStopwatch(), host.StartStopwatch()
	for replica := range session.Replicas(ctx, p.skipOrdinary) {
		p.visit(ctx, replica)
		if reported.Elapsed() >= s.statsInterval {
			p.report(ctx, slog.LevelInfo, began.Elapsed())
			reported = host.StartStopwatch()
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s.waiting, s.ordinary = p.stillWaiting, p.stillOrdinary
	visited := p.tally.values["visited"]
	p.report(ctx, s.quiet.Level(visited["attempted"]+visited["failure"] == 0), began.Elapsed())
	s.host.Log.Info(fmt.Sprintf("Container sharder cycle completed: %.02fs", began.Elapsed().Seconds()))
	return nil
}

func (p *pass) report(ctx context.Context, level slog.Level, elapsed time.Duration) {
	p.tally.log(ctx, p.host.Log, level)
	if p.Report != nil {
		p.Report(Stats{Stats: p.session.Stats(), Sharding: p.tally.categories(p.candidatesLimit), Duration: elapsed})
	}
}

func (s *Sharder) now() swift.Timestamp { return swift.TimestampOf(s.host.Clock.Now()) }

// isOlder reports whether the timestamp in text lies more than age in the past.
func (s *Sharder) isOlder(text string, age time.Duration) bool {
	at, err := swift.ParseTimestamp(text)
	return err == nil && s.host.Clock.Now().Sub(at.Time()) > age
}

// isPastReclaimAge reports whether the timestamp in text is so old that what it dates may be discarded.
func (s *Sharder) isPastReclaimAge(text string) bool {
	at, err := swift.ParseTimestamp(text)
	return err == nil && s.host.ConfirmsAge(at.Time(), s.reclaimAge)
}
