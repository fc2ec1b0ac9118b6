package diskfile

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"path"
	"strconv"
	"strings"

	"apus/impl/host"
	"apus/impl/storage/label"
	"apus/impl/storage/redolog"
	"apus/impl/swift"
)

// maxInspected is the size of the largest body that is read for a sample.
const maxInspected = 64 << 20

// LabelData describes objects to package label. With readBodies, samples also compare bodies with their ETags.
func LabelData(fsys host.FS, hasher swift.Hasher, readBodies bool) label.Data {
	return label.Data{
		Server: "object", Extensions: []string{".data", ".meta", ".ts"}, LogDir: redoDir, NeedsAttributes: true,
		Inspector: func(device string) (func(string) label.Condition, func()) {
			log := redolog.NewIndex(fsys, path.Join(device, redoDir), hashDirOf)
			return func(file string) label.Condition {
				c := inspect(fsys, hasher, file, readBodies)
				if c == label.NoAttributes || c == label.Corrupt { // as after a power cut, until the log is replayed
					_ = log.Find(strings.TrimPrefix(path.Dir(file), device+"/"), func(string, []byte) { c = label.Unknown })
				}
				return c
			}, func() {}
		},
	}
}

func inspect(fsys host.FS, hasher swift.Hasher, file string, readBody bool) label.Condition {
	f, err := fsys.OpenFile(file, host.ReadOnly, 0)
	if err != nil {
		return label.Unknown
	}
	defer f.Close() // only read
	m, err := ReadMetadata(f)
	switch {
	case errors.Is(err, errNoMetadata), errors.Is(err, host.ErrUnsupported):
		return label.NoAttributes
	case label.IsReadError(err):
		return label.Unknown
	case swift.Is(err, swift.Corrupt):
		return label.Corrupt
	case err != nil:
		return label.Unknown
	}
	name, err := swift.ParsePath(m[KeyName])
	switch {
	case err != nil:
		return label.Corrupt
	case hasher.Hash(name).String() != path.Base(path.Dir(file)):
		return label.Misplaced
	case readBody && path.Ext(file) == ".data":
		return inspectBody(f, m)
	}
	return label.Intact
}

func inspectBody(f host.File, m Metadata) label.Condition {
	size, err := strconv.ParseInt(m[KeyContentLength], 10, 64)
	if err != nil {
		return label.Corrupt
	}
	size, sum := max(size, 0), md5.New()
	if size > maxInspected {
		return label.Unknown
	}
	f.DropCache(0, size)
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return label.Unknown
	}
	if hex.EncodeToString(sum.Sum(nil)) != m[KeyETag] {
		return label.Corrupt
	}
	return label.Intact
}
