package store

import (
	"context"
	"path"
	"strings"
	"time"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/storage/label"
	"apus/impl/swift"
)

// inspectTimeout is how long a sample waits for a locked database.
const inspectTimeout = 100 * time.Millisecond

// LabelData describes the databases of a kind to package label.
func LabelData(h *host.Host, hasher swift.Hasher, kind *broker.Kind) label.Data {
	data := label.Data{
		Server: strings.TrimSuffix(kind.Datadir, "s"), Extensions: []string{".db"},
		Inspector: func(string) (func(string) label.Condition, func()) {
			files := broker.NewFiles(h, inspectTimeout)
			return func(file string) label.Condition { return inspect(files.File(kind, file, file), hasher, file) }, files.Close
		},
	}
	if kind == broker.Containers {
		data.LogDir = logDir
	}
	return data
}

func inspect(f *broker.File, hasher swift.Hasher, file string) label.Condition {
	defer f.Close()
	var name swift.Path
	err := f.Transact(context.Background(), false, func(t *broker.Tx) (err error) { name, err = t.Name(); return err })
	switch {
	case broker.IsCorrupt(err):
		return label.Corrupt
	case err != nil:
		return label.Unknown
	case hasher.Hash(name).String() != path.Base(path.Dir(file)):
		return label.Misplaced
	}
	return label.Intact
}
