package agent

import (
	"fmt"
	"io/fs"
	"path"
	"slices"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/host/memory"
)

// Check builds every daemon as it would start if the directory had some configuration files. It returns their warnings.
func (d Dir) Check(h *host.Host, files map[string]string) (advice []string, err error) {
	staged := overlay{FS: h.FS, top: memory.New(maxDocument, h.Clock), dir: string(d), files: files}
	for name, text := range files {
		if err := host.ReplaceFile(staged.top, "/"+name, []byte(text)); err != nil {
			return nil, err
		}
	}
	trial := *h
	trial.FS = staged
	for _, kind := range daemon.Kinds() {
		name := string(kind.Home()) + ".conf"
		text, configured := files[name]
		if !configured {
			continue
		}
		if file, err := config.Parse(text, name); err == nil && !kind.IsServer() && !file.Has(string(kind)) {
			continue
		}
		result, err := daemon.DryRun(&trial, kind, d.file(name))
		if err == nil && len(result.Unsupported) > 0 {
			err = result.Unsupported[0].Err
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kind, err)
		}
		advice = append(advice, result.Advice...)
	}
	slices.Sort(advice)
	return slices.Compact(advice), nil
}

// overlay shows other contents for some files of a directory.
type overlay struct {
	host.FS
	top   host.FS
	dir   string
	files map[string]string
}

func (o overlay) resolve(name string) (host.FS, string) {
	if _, staged := o.files[path.Base(name)]; staged && path.Dir(name) == o.dir {
		return o.top, "/" + path.Base(name)
	}
	return o.FS, name
}

func (o overlay) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	fsys, name := o.resolve(name)
	return fsys.OpenFile(name, flag, perm)
}

func (o overlay) Stat(name string) (fs.FileInfo, error) {
	fsys, name := o.resolve(name)
	return fsys.Stat(name)
}
