package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware/all"
	"apus/impl/multipart/collector"
	"apus/impl/swift"
)

// DryRunResult holds the findings from checking a configuration without running a daemon.
type DryRunResult struct {
	// Unsupported lists the configured Swift features that apus does not implement. The daemon
	// would refuse to start with them.
	Unsupported []Feature
	// Advice holds the warnings that New would log.
	Advice []string
	// Encrypts is set for a proxy whose pipeline has the encryption filter.
	Encrypts bool
	// ClientWithoutKeys is the configuration of the daemon's internal client, if the daemon reads
	// objects through it and it has no encryption filter.
	ClientWithoutKeys string
}

// Feature is a configured feature that apus does not implement.
type Feature struct {
	Filter string // its name in the pipeline; empty for a storage policy
	Use    string // the "use" or factory in its section
	Err    error
}

// DryRun builds a daemon as [New] does, but omits unsupported features, so that the rest of
// the configuration is checked too. The error says why the daemon would still not start. The
// rings need not exist.
func DryRun(h *host.Host, kind Kind, conf string) (DryRunResult, error) {
	t, own := &DryRunResult{}, *h
	own.Log = slog.New(warningRecorder{conf, &t.Advice})
	_, err := (&Group{dryRun: t}).New(&own, kind, conf, nil)
	return *t, err
}

// warningRecorder is the log of a dry run. It collects the warnings of the daemon's components,
// each preceded by the name of the configuration file.
type warningRecorder struct {
	conf  string
	lines *[]string
}

func (warningRecorder) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (w warningRecorder) WithAttrs([]slog.Attr) slog.Handler         { return w }
func (w warningRecorder) WithGroup(string) slog.Handler              { return w }

func (w warningRecorder) Handle(_ context.Context, r slog.Record) error {
	line := w.conf + ": " + r.Message
	r.Attrs(func(a slog.Attr) bool {
		line += " " + a.String()
		return true
	})
	*w.lines = append(*w.lines, line)
	return nil
}

// noteEncryption records which of a daemon's pipelines have the encryption filter.
func (t *DryRunResult) noteEncryption(p *buildEnv) {
	encrypts := func(file *config.File) bool {
		filters, _, err := file.Pipeline()
		return err == nil && indexOf(filters, encryptionFilter) >= 0
	}
	switch {
	case p.kind == ProxyServer:
		t.Encrypts = encrypts(p.conf)
	case p.kind == ContainerSync, p.kind == ObjectExpirer && (expirerReadsObjects(p.own) || p.swift.Policies.HasStrong()): // the latter has records
		if file, err := p.internalConf(); err == nil && !encrypts(file) {
			t.ClientWithoutKeys = file.Path
		}
	}
}

// expirerReadsObjects reports whether the part collector or lifecycle rules are enabled.
func expirerReadsObjects(own *config.Section) bool {
	return collector.ReadConfig(own).Interval > 0 || own.Seconds("s3_lifecycle_interval", 0) > 0
}

// prune removes the filters that cannot be built from the pipeline.
func (t *DryRunResult) prune(file *config.File) {
	if !file.Has(mainPipeline) {
		return
	}
	line := file.Section(mainPipeline)
	text, _ := line.Lookup("pipeline")
	words := strings.Fields(text)
	if len(words) == 0 {
		return
	}
	app := words[len(words)-1]
	line.Set("pipeline", app)
	if _, _, err := file.Pipeline(); err != nil {
		line.Set("pipeline", text)
		return // New reports the error
	}
	var kept []string
	for _, word := range words[:len(words)-1] {
		line.Set("pipeline", word+" "+app)
		filters, _, err := file.Pipeline()
		if err == nil {
			err = checkFilterExists(file, filters[0])
		}
		if err != nil {
			section := file.Section("filter:" + word)
			t.Unsupported = append(t.Unsupported, Feature{word, section.String("use", section.String("paste.filter_factory", "")), err})
			continue
		}
		kept = append(kept, word)
	}
	line.Set("pipeline", strings.Join(append(kept, app), " "))
}

const mainPipeline = "pipeline:main"

// checkFilterExists returns an error if apus does not implement the filter.
func checkFilterExists(file *config.File, f config.Part) error {
	if all.Registry()[f.Use] != nil {
		return nil
	}
	return swift.E("daemon.New", file.Path, swift.Invalid,
		fmt.Errorf("[filter:%s] use = egg:swift#%s: apus has no such filter; check the name, or keep this server on Python Swift", f.Name, f.Use))
}
