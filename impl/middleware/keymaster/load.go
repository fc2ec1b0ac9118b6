package keymaster

import (
	"context"
	"fmt"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/atrest"
)

const mainPipeline = "pipeline:main"

// Load returns the root secrets that a file configures, without building a pipeline. The file
// either has a pipeline with keymasters, as a proxy's or an internal client's does, or is one
// that keymaster_config_path names. kinds is all.Keymasters(). The last keymaster has the active
// secret. Without a pipeline that is the last section, and Load logs a warning if there are several.
func Load(ctx context.Context, h *host.Host, name string, kinds []Kind) (*atrest.Secrets, error) {
	file, err := config.Load(h.FS, name)
	if err != nil {
		return nil, err
	}
	loaders, err := findLoaders(h, file, kinds)
	if err = file.Join(err); err != nil {
		return nil, err
	}
	if len(loaders) == 0 {
		return nil, fmt.Errorf("%s configures no keymaster; name a proxy's configuration file or the one at its %s", name, pathOption)
	}
	if last := loaders[len(loaders)-1]; len(loaders) > 1 && !file.Has(mainPipeline) {
		h.Log.Warn("the file has several keymasters and no pipeline, so the last section's secret is taken as active; "+
			"check that this keymaster is also the last in the proxies' pipeline", "file", name, "section", last.name, activeOption, last.active)
	}
	var secrets *atrest.Secrets
	for _, l := range loaders {
		inner, err := l.load(ctx)
		if err != nil {
			return nil, err
		}
		secrets = inner.Or(secrets)
	}
	return secrets, nil
}

// findLoaders returns the keymasters of a file, outermost first.
func findLoaders(h *host.Host, file *config.File, kinds []Kind) (loaders []loader, err error) {
	var parts []config.Part
	read := Kind.fromSection
	if file.Has(mainPipeline) {
		if parts, _, err = file.Pipeline(); err != nil {
			return nil, err
		}
		read = Kind.fromFilter
	} else {
		for _, name := range file.Sections() {
			parts = append(parts, config.Part{Use: name, Options: file.Section(name)})
		}
	}
	for _, part := range parts {
		for _, k := range kinds {
			if k.Name != part.Use {
				continue
			}
			l, err := read(k, h, part.Options)
			if err != nil {
				return nil, err
			}
			loaders = append(loaders, l)
		}
	}
	return loaders, nil
}
