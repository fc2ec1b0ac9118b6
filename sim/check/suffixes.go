package check

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/host"
	"apus/impl/swift"
)

// SuffixHashes computes the suffix hashes of a partition directory from the names of its
// files, as replication does, and lists its tombstones. It shares no code with the object
// server, so that it is an independent check.
//
// The hash of a suffix is the MD5 over its hash directories, in order. Each contributes the
// timestamp and extension of its current .meta, the same for its current .ts or .data, and, if
// a .meta has a separate content type timestamp, that timestamp and "_ctype".
//
// For erasure-coded policies there is one MD5 per fragment index, formatted as "0=<MD5>
// 3=<MD5> None=<MD5>"; see effectiveFragments.
func SuffixHashes(fsys host.FS, dir string, erasureCoded bool) (hashes map[string]string, tombstones []string, err error) {
	hashes = map[string]string{}
	suffixes, err := list(fsys, dir)
	if err != nil {
		return nil, nil, err
	}
	for _, suffix := range suffixes {
		if len(suffix) != 3 {
			continue
		}
		names, err := list(fsys, path.Join(dir, suffix))
		if err != nil {
			return nil, nil, err
		}
		of := map[string]string{}
		any := false
		for _, hash := range names {
			files, err := list(fsys, path.Join(dir, suffix, hash))
			if err != nil {
				return nil, nil, err
			}
			var tombstone string
			if erasureCoded {
				tombstone = effectiveFragments(files, of)
			} else {
				var text string
				text, tombstone = effective(files, false)
				of[""] += text
			}
			any = any || len(files) > 0
			if tombstone != "" {
				tombstones = append(tombstones, path.Join(suffix, hash, tombstone))
			}
		}
		if any {
			hashes[suffix] = sums(of)
		}
	}
	return hashes, tombstones, nil
}

// sums formats the MD5 of each text, prefixed with its name if it has one.
func sums(texts map[string]string) string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		sum := md5.Sum([]byte(texts[name]))
		digest := hex.EncodeToString(sum[:])
		if name != "" {
			digest = name + "=" + digest
		}
		out = append(out, digest)
	}
	return strings.Join(out, " ")
}

// Suffixes lists the suffixes of a partition directory, joined by dashes.
func Suffixes(fsys host.FS, dir string) (string, error) {
	names, err := list(fsys, dir)
	var out []string
	for _, n := range names {
		if len(n) == 3 {
			out = append(out, n)
		}
	}
	return strings.Join(out, "-"), err
}

func list(fsys host.FS, dir string) ([]string, error) {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if err != nil {
		err = fmt.Errorf("check.SuffixHashes: %w", err)
	}
	return names, err
}

// effective returns the text that the files of one hash directory contribute to the hash of
// their suffix. With erasure coding, Swift keeps a .meta file that has the timestamp of the data.
func effective(files []string, erasureCoded bool) (text, tombstone string) {
	var base, meta, typed swift.Timestamp
	var ext string
	for _, f := range files {
		if ts, e, ok := fileTimestamp(f); ok && (e == ".data" || e == ".ts") && (ts.After(base) || ts == base && e == ".ts") {
			base, ext = ts, e
			tombstone = ""
			if e == ".ts" {
				tombstone = f
			}
		}
	}
	if ext == "" {
		return "", ""
	}
	for _, f := range files {
		ts, e, ok := fileTimestamp(f)
		applies := ext == ".data" && (ts.After(base) || erasureCoded && ts == base)
		if !ok || e != ".meta" || !applies {
			continue
		}
		if ts.After(meta) {
			meta = ts
		}
		if ct := typeTimestamp(f, ts); ct.After(base) && ct.After(typed) {
			typed = ct
		}
	}
	if !meta.IsZero() {
		text = meta.Internal() + ".meta"
	}
	text += base.Internal() + ext
	if !typed.IsZero() {
		text += typed.Internal() + "_ctype"
	}
	return text, tombstone
}

// effectiveFragments adds the contribution of one erasure-coded hash directory to the hashes
// of its suffix. Each fragment at least as new as the newest durable write contributes its
// timestamp under its index. Everything else goes under "None": the metadata and that write's
// timestamp with ".durable", or the tombstone if there is no durable write.
func effectiveFragments(files []string, to map[string]string) (tombstone string) {
	var deleted, durable swift.Timestamp
	fragments := map[swift.Timestamp]map[int]bool{}
	var rest []string
	for _, f := range files {
		ts, ext, ok := fileTimestamp(f)
		switch {
		case !ok:
		case ext == ".ts" && ts.After(deleted):
			deleted, tombstone = ts, f
		case ext == ".meta":
			rest = append(rest, f)
		case ext == ".data":
			parts := strings.Split(strings.TrimSuffix(f, ext), "#")
			n, err := strconv.Atoi(parts[min(1, len(parts)-1)])
			if err != nil {
				continue
			}
			if fragments[ts] == nil {
				fragments[ts] = map[int]bool{}
			}
			fragments[ts][n] = true
			if len(parts) > 2 && ts.After(durable) {
				durable = ts
			}
		}
	}
	if !durable.After(deleted) {
		durable = swift.Timestamp{}
	}
	for _, ts := range slices.SortedFunc(maps.Keys(fragments), func(a, b swift.Timestamp) int { return b.Compare(a) }) {
		if !ts.After(deleted) || ts.Before(durable) {
			continue
		}
		for _, n := range slices.Sorted(maps.Keys(fragments[ts])) {
			to[strconv.Itoa(n)] += ts.Internal()
		}
	}
	switch {
	case !durable.IsZero():
		text, _ := effective(append(rest, durable.Internal()+".data"), true)
		to["None"] += strings.Replace(text, durable.Internal()+".data", durable.Internal()+".durable", 1)
		return ""
	case tombstone != "":
		to["None"] += deleted.Internal() + ".ts"
	}
	return tombstone
}

// typeTimestamp returns the content type timestamp in the name of a .meta file,
// "<time>-<difference in hexadecimal ticks>.meta", or zero if there is none.
func typeTimestamp(name string, ts swift.Timestamp) swift.Timestamp {
	stem := strings.TrimSuffix(name, ".meta")
	i := strings.LastIndexAny(stem, "+-")
	if i <= 0 {
		return swift.Timestamp{}
	}
	var delta int64
	if _, err := fmt.Sscanf(stem[i+1:], "%x", &delta); err != nil {
		return swift.Timestamp{}
	}
	if stem[i] == '-' {
		delta = -delta
	}
	return swift.NewTimestamp(ts.Ticks()+delta, 0)
}
