package scan

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/multipart"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/secretusage"
	"apus/impl/swift"
)

// objectItem returns the item for the metadata of an object file.
func objectItem(file string, md diskfile.Metadata, counts secretusage.Counts) (*item, error) {
	name, err := swift.ParsePath(md[diskfile.KeyName])
	return &item{file: file, name: name, values: values(md), counts: counts}, err
}

func (w *walker) objectLog(ctx context.Context) error {
	return w.objects.EachLogged(func(file string, md diskfile.Metadata) error {
		it, err := objectItem(file, md, secretusage.Counts{Pending: 1})
		if it.readOnly = true; err == nil {
			_, err = w.examine(ctx, it)
		}
		w.fail(ctx, file, err)
		return ctx.Err()
	})
}

func (w *walker) objectDir(ctx context.Context, dir position) {
	w.eachFile(ctx, dir, func(file string) error {
		name, ok := diskfile.ParseName(path.Base(file))
		if !ok || name.Ext != diskfile.ExtData && name.Ext != diskfile.ExtMeta {
			return nil
		}
		return w.withFile(ctx, file, func(f host.File) error { return w.objectFile(ctx, f, name) })
	})
}

func (w *walker) withFile(ctx context.Context, file string, do func(host.File) error) error {
	if err := w.fileLimit.Wait(ctx, 1); err != nil {
		return err
	}
	f, err := w.host.FS.OpenFile(file, host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer f.Close() // only read from
	return do(f)
}

// isUnencrypted reports whether a .data file holds a client's data in plaintext. The records of
// multipart uploads are never encrypted, and hold none.
func isUnencrypted(md diskfile.Metadata) bool {
	return md[atrest.BodyMetaHeader] == "" && md[diskfile.KeyContentLength] != "0" &&
		!strings.HasPrefix(md[diskfile.KeyName], "/"+multipart.Account+"/")
}

func (w *walker) objectFile(ctx context.Context, f host.File, name diskfile.Name) error {
	md, err := diskfile.ReadMetadata(f)
	if swift.KindOf(err) == swift.Corrupt && !errors.Is(err, host.ErrIO) && w.isObsolete(f.Name()) {
		return nil // it needs no secret, and the auditor, which reads only current files, would never remove it
	} else if err != nil {
		return err
	}
	counts := secretusage.Counts{MetaFiles: 1}
	if name.Ext == diskfile.ExtData {
		counts = secretusage.Counts{DataFiles: 1}
		if isUnencrypted(md) {
			w.tally.Unencrypted++
		}
	}
	it, err := objectItem(f.Name(), md, counts)
	if err != nil {
		return err
	}
	replacement, err := w.examine(ctx, it)
	if replacement == nil {
		return err
	}
	err = w.objects.ReplaceMetadata(f, diskfile.Metadata(replacement), w.rewrap.AllowOverflow, func(n int) error { return w.byteRate.Wait(ctx, n) })
	w.replaced(it, replacement, err)
	if errors.Is(err, diskfile.ErrUnconfirmed) { // left for the next pass
		return nil
	}
	if errors.Is(err, diskfile.ErrWouldOverflow) && w.rewrap.TooLarge != nil {
		w.rewrap.TooLarge(it.file, it.name.String())
	}
	return err
}

func (w *walker) updateDir(ctx context.Context, dir position) {
	w.eachFile(ctx, dir, func(file string) error {
		return w.withFile(ctx, file, func(f host.File) error { return w.updateFile(ctx, f) })
	})
}

func (w *walker) updateFile(ctx context.Context, f host.File) error {
	const etagHeader = "X-Etag"
	u, err := diskfile.ReadUpdate(f)
	if err != nil {
		return err
	}
	name := swift.Path{Account: u.Account, Container: u.Container, Object: u.Object}
	it := listingItem(f.Name(), name, u.Headers[etagHeader], secretusage.Counts{Pending: 1})
	replacement, err := w.examine(ctx, it)
	if replacement == nil {
		return err
	}
	u.Headers[etagHeader] = replacement[atrest.ListingEtagHeader]
	err = w.objects.ReplaceUpdate(f, u)
	w.replaced(it, replacement, err)
	return err
}

// isObsolete reports whether a newer file in its directory has superseded an object file.
func (w *walker) isObsolete(file string) bool {
	entries, _ := w.host.FS.ReadDir(path.Dir(file)) // without them, it is not
	var files []string
	for _, e := range entries {
		files = append(files, e.Name())
	}
	name, _ := diskfile.ParseName(path.Base(file))
	have := diskfile.Select(files)
	if name.EC {
		have = diskfile.SelectFragment(files, diskfile.FragmentPrefs{})
	}
	return slices.Contains(have.Obsolete, name)
}
