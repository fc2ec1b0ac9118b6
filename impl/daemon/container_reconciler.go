package daemon

import (
	"fmt"
	"slices"

	"apus/impl/container/reconciler"
	"apus/impl/swift"
)

// plainPipeline is the default pipeline for a reconciler whose file has none.
const plainPipeline = `[pipeline:main]
pipeline = catch_errors proxy-server
[app:proxy-server]
use = egg:swift#proxy
[filter:catch_errors]
use = egg:swift#catch_errors
`

// transformingFilters are the filters that present objects differently from how they are
// stored.
var transformingFilters = [...]string{"copy", "dlo", "slo", "symlink", "versioned_writes"}

func buildContainerReconciler(p *buildEnv) (worker, error) {
	plain := *p
	if !p.conf.Has("pipeline:main") {
		conf, err := p.builtInConf(plainPipeline, "the built-in pipeline")
		if err != nil {
			return nil, err
		}
		plain.conf = conf
	}
	filters, _, err := plain.conf.Pipeline()
	if err != nil {
		return nil, err
	}
	for _, f := range filters {
		if slices.Contains(transformingFilters[:], f.Use) {
			return nil, swift.E("daemon.New", p.conf.Path, swift.Invalid, fmt.Errorf(
				"the reconciler's pipeline must not have the filter %s: objects would not be moved unchanged", f.Use))
		}
	}
	client, app, err := plain.internalClient(reconciler.Agent)
	if err != nil {
		return nil, err
	}
	p.clientSections, p.advice = plain.clientSections, plain.advice
	r, err := reconciler.New(p.host, p.swift, p.own, p.rings, client, p.events)
	if err != nil {
		return nil, err
	}
	return withProxy{background{r}, app}, nil
}
