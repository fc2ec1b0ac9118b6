package diskfile

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"apus/impl/assert"
	"apus/impl/lib/panics"
	"apus/impl/rare"
	"apus/impl/storage/redolog"
	"apus/impl/swift"
)

// Commit links the file into the hash directory and returns once the write is durable. It
// stores md with X-Timestamp and the object's name added. A conflict with the files on disk is
// an error of kind swift.Conflict that wraps *StaleError.
//
//  1. The metadata and the block checksums are stored in the file (storeMetadata).
//  2. A file that bypasses the write-ahead log is synced, together with its suffix's line
//     in hashes.invalid (syncContent).
//  3. The remaining steps hold the object's lock (publish). The files in the hash directory
//     determine whether the write is superseded (listOrCreateDir, checkConflict).
//  4. A small file is made durable in the log (appendToLog).
//  5. The file is linked. A logged file is then complete, and its suffix is invalidated
//     shortly afterwards (linkLogged). Any other file is hidden from readers until its name
//     is durable (linkAndSync).
//  6. Obsolete files are removed asynchronously (removeObsolete). Close waits for that.
func (w *Writer) Commit(ts swift.Timestamp, md Metadata) error {
	defer w.release()
	return w.commit(ts, md)
}

func (w *Writer) commit(ts swift.Timestamp, md Metadata) error {
	const op = "diskfile.Commit"
	name, err := w.storeMetadata(ts, md)
	if err != nil {
		return wrapError(op, w.obj.Dir, err)
	}
	if assert.Thorough() {
		w.assertReadBack(name)
	}
	if err := w.refuseOverflow(); err != nil {
		return err
	}
	w.invalidation = w.obj.newInvalidation()
	if w.logged = w.useLog(); !w.logged {
		if err := w.syncContent(); err != nil {
			return wrapError(op, w.obj.Dir, err)
		}
	}
	return w.publish(name)
}

// storeMetadata stores the metadata in the file and returns the file's future name.
func (w *Writer) storeMetadata(ts swift.Timestamp, md Metadata) (Name, error) {
	md = md.Clone()
	md[KeyName] = w.obj.Path.String()
	if md[KeyTimestamp] == "" || w.ext != ExtMeta {
		md[KeyTimestamp] = ts.Internal()
	}
	w.metadata = md
	var err error
	if w.ext == ExtTombstone {
		w.pickle, err = w.writeTombstoneMetadata(md)
	} else {
		w.pickle, err = writeMetadata(w.file, md, w.size, w.obj.dev.xfsInodeSize.Load())
	}
	var contentTime swift.Timestamp
	if w.ext == ExtMeta {
		contentTime, _ = swift.ParseTimestamp(md[KeyContentTime])
	}
	name := Name{File: FormatName(ts, w.ext, contentTime), Ext: w.ext, Timestamp: ts, ContentType: contentTime}
	if w.isEC {
		w.name.File, w.name.Timestamp = FormatFragment(ts, w.name.Fragment, false), ts
		name = w.name
	}
	if err == nil && w.blocks != nil && w.size > maxUnsummed {
		err = w.storeBlockSums(name)
	}
	return name, err
}

// syncContent makes the file, its line in hashes.invalid and its update slot durable.
func (w *Writer) syncContent() error {
	if err := w.invalidation.write(); err != nil {
		return err
	}
	syncFiles := func() error { return concurrently(w.invalidation.sync, w.file.Sync) }
	err := w.obj.dev.commit(
		func() error { return w.obj.Slot.syncWith(syncFiles) },
		func() error { return errors.Join(w.invalidation.checkSynced(), w.file.Settled(), w.obj.Slot.settled()) },
	)
	w.contentSynced = err == nil
	if err == nil && w.size >= dropCacheMinSize {
		w.file.DropCache(0, w.size)
	}
	return err
}

// dropCacheMinSize is the size from which a body is dropped from the page cache once it is on
// disk. For smaller bodies the system call costs more than it saves.
const dropCacheMinSize = 64 << 10

// publish is the part of Commit that holds the object's lock.
//
// A rehash in this process sees the object either before or after it. A rehash by another
// process is detected after the file is linked.
func (w *Writer) publish(name Name) error {
	unlock := w.obj.lock()
	defer func() {
		if w.cleanupDone == nil { // otherwise the cleanup goroutine unlocks
			unlock()
		}
	}()
	files, err := w.install(name)
	if assert.Thorough() && !w.isEC && w.ext != ExtMeta {
		assert.That(!w.obj.obsolete(files, name.File), "a PUT or DELETE is linked only if it is the newest", files)
	}
	if len(files) <= 1 { // no older files, so the cleanup is quick
		w.removeObsolete(files, name)
		return err
	}
	w.cleanupDone = make(chan struct{})
	go func() {
		defer close(w.cleanupDone)
		defer unlock()
		panics.Run(w.obj.dev.m.host.Log, "the removal of obsolete files", func() { w.removeObsolete(files, name) })
	}()
	return err
}

// install links the file and returns the resulting contents of the hash directory, or nil if
// the file was not linked. The caller holds the object's lock.
func (w *Writer) install(name Name) ([]string, error) {
	const op = "diskfile.Commit"
	o := w.obj
	syncErr := o.syncFailedWrites()
	files, made, err := w.listOrCreateDir()
	if err != nil {
		return nil, wrapError(op, o.Dir, err)
	}
	if files, err = w.excludeOtherBodies(files, name); err != nil {
		return nil, err
	}
	if made {
		defer w.removeDirUnlessLinked()
	}
	visible := o.visible(files)
	known, err := o.withPacked(visible)
	if err != nil {
		return nil, wrapError(op, o.Dir, err)
	}
	switch same, err := w.checkConflict(known, name); {
	case same && w.Promise != nil:
		return nil, wrapError(op, o.Dir, o.checkPromise(w.Promise))
	case same || err != nil:
		return nil, err
	}
	if syncErr != nil {
		if same, err := w.checkConflict(files, name); err != nil || same {
			return nil, wrapError(op, o.Dir, syncErr) // the outcome depends on a write that is not durable yet
		}
	}
	if err := o.checkMeta(visible); err != nil && w.canReplaceData(visible, name) {
		return nil, wrapError(op, o.Dir, err)
	}
	if w.Promise != nil {
		done, err := o.holdPromise(w.Promise, known, syncErr)
		if err != nil {
			return nil, wrapError(op, o.Dir, err)
		}
		defer done()
	}
	if name.EC && !name.Durable && slices.Contains(files, name.File) { // see checkConflict
		if err := w.prepareReplace(); err != nil {
			return nil, wrapError(op, o.Dir, err)
		}
		files = slices.DeleteFunc(files, func(f string) bool { return f == name.File })
	}
	target := path.Join(o.Dir, name.File)
	entry, err := w.appendToLog(name.File)
	switch dirMissing := len(files) == 0 && !made; {
	case err != nil:
	case entry != nil:
		err = w.linkLogged(entry, target, dirMissing)
	case syncErr != nil:
		err = syncErr // another name would not become durable either, and its body would be left behind
	default:
		err = w.linkAndSync(target, o.replacedBy(name.File, visible), dirMissing)
	}
	if errors.Is(err, fs.ErrExist) { // another process was faster
		return nil, w.resolveRace(name)
	}
	if err != nil {
		return nil, wrapError(op, target, err)
	}
	if w.linkedPath = target; !w.isEC {
		w.done = true
		err = w.file.Close()
	}
	o.relink(name.File)
	return append(files, name.File), wrapError(op, target, err)
}

// removeDirUnlessLinked removes the hash directory of a write that has failed, if that is empty.
func (w *Writer) removeDirUnlessLinked() {
	if w.linkedPath == "" {
		w.obj.dev.removeDir(w.obj.Dir)
	}
}

// prepareReplace gives the file a temporary name, so that link renames it over an existing
// unconfirmed fragment, and a crash leaves one of the two.
func (w *Writer) prepareReplace() error {
	o := w.obj
	if w.tmp != "" {
		return nil
	}
	tmp := tempName(path.Join(o.dev.Path, o.Policy.TmpDir()))
	if _, err := o.dev.makeDir(path.Dir(tmp)); err != nil {
		return err
	}
	if err := w.file.LinkTo(tmp); err != nil {
		return err
	}
	w.tmp = tmp
	return nil
}

// listOrCreateDir lists the hash directory. If Open did not find the directory, it tries to
// create it instead, which saves a system call. A .meta file never needs a new directory.
func (w *Writer) listOrCreateDir() (files []string, made bool, err error) {
	o := w.obj
	if w.ext != ExtMeta && o.absent.Swap(false) {
		if made, err = o.makeDir(); made || err != nil {
			return nil, made, err
		}
	}
	files, err = o.list()
	return o.withPendingReplay(files), false, err
}

// checkConflict returns an error if the files on disk supersede the write. same is true if an
// identical file exists, in which case the write succeeds without doing anything.
func (w *Writer) checkConflict(files []string, name Name) (same bool, err error) {
	tooLate := func(ts swift.Timestamp) error {
		return swift.E("diskfile.Commit", w.obj.Dir, swift.Conflict, &StaleError{ts})
	}
	for _, f := range files {
		if f == name.File {
			if w.equals(f) {
				rare.WriteRepeated.Hit()
				return true, nil
			}
			if s := confirmedSet(w.obj.classify(files).Fragments); name.EC && (s == nil || s.Timestamp != name.Timestamp) {
				break // an unconfirmed fragment is replaced by the last write
			}
			return false, tooLate(name.Timestamp)
		}
	}
	if w.isEC { // any of several writes may still be confirmed
		return false, nil
	}
	have := w.obj.classify(files)
	if w.ext == ExtMeta {
		if have.Data == nil || have.Data.Timestamp.After(name.Timestamp) {
			m := &Missing{}
			if have.newest() != nil {
				m.Timestamp = have.newest().Timestamp
			}
			if have.Data != nil {
				return false, tooLate(have.Data.Timestamp)
			}
			return false, swift.E("diskfile.Commit", w.obj.Dir, swift.NotFound, m)
		}
		if have.Meta != nil && !have.Meta.Timestamp.Before(name.Timestamp) && !have.lacksContentType(name.ContentType) {
			return false, tooLate(have.Meta.Timestamp)
		}
		return false, nil
	}
	if n := have.newest(); n != nil && !n.Timestamp.Before(name.Timestamp) {
		rare.WriteOvertaken.Hit()
		return false, tooLate(n.Timestamp)
	}
	return false, nil
}

// equals reports whether the file on disk has the same metadata as this write.
func (w *Writer) equals(file string) bool {
	have, err := w.obj.MetadataOf(file)
	return err == nil && maps.Equal(have, w.metadata) && !slices.Contains(w.obj.dev.log.PendingFiles(w.obj.Dir), file)
}

// canReplaceData reports false for a fragment that is not newer than the durable ones, which checkConflict admits.
func (w *Writer) canReplaceData(files []string, name Name) bool {
	durable := confirmedSet(w.obj.classify(files).Fragments)
	return !name.EC || durable == nil || name.Timestamp.After(durable.Timestamp)
}

// checkMeta calls CheckMeta with the newest .meta file among files.
func (o *Object) checkMeta(files []string) error {
	if o.CheckMeta == nil || len(files) < 2 {
		return nil
	}
	have := o.classify(files)
	meta := have.Meta
	if posted := have.postedWithoutData(); !posted.IsZero() {
		return o.CheckMeta(Metadata{KeyTimestamp: posted.Internal()})
	} else if meta == nil {
		return nil
	}
	md, err := o.MetadataOf(meta.File)
	if err == nil {
		return o.CheckMeta(md)
	}
	if !notExist(err) {
		return err
	}
	// Another process has replaced the file.
	files, listErr := o.list()
	if files = o.visible(o.withPendingReplay(files)); listErr != nil || slices.Contains(files, meta.File) {
		return cmp.Or(listErr, err)
	}
	return o.checkMeta(files)
}

// appendToLog makes a small write durable in the write-ahead log. A nil Entry means that the
// file itself is durable, because it bypasses the log or the log rejected it.
func (w *Writer) appendToLog(file string) (*redolog.Entry, error) {
	if !w.logged {
		return nil, nil
	}
	if err := assert.Check(int64(len(w.body)) == w.size, "a log record has the entire body"); err != nil {
		return nil, err
	}
	if assert.Thorough() {
		w.assertRecord(file)
	}
	d := w.obj.dev
	entry, err := d.log.AppendWith(w.obj.Slot.record(), w.record(file)...)
	if err == nil {
		return entry, nil
	}
	w.logged = false
	rare.LogRefuses.Hit()
	return nil, w.syncContent()
}

// linkLogged links a file that is in the write-ahead log. It returns fs.ErrExist if the name
// is taken.
func (w *Writer) linkLogged(entry *redolog.Entry, target string, dirMissing bool) error {
	var err error
	if w.tmp != "" { // its name can survive a remount that has lost its content, and that the record has missed
		err = checkSameFile(w.file, w.tmp)
	}
	if err == nil {
		err = w.link(target, dirMissing)
	}
	if err != nil {
		return errors.Join(err, entry.Void())
	}
	o := w.obj
	if w.isEC { // it may have replaced the hidden fragment of a failed write
		o.dev.names.show(o.Dir, path.Base(target))
	}
	o.dev.invalidations.add(o.partitionDir(), queuedInvalidation{path.Base(o.suffixDir()), entry})
	return nil
}

// linkAndSync links a durable file and returns once its name is durable too. Until then the
// file is hidden from readers. It returns fs.ErrExist if the name is taken. After any other
// error the file may exist and take effect later.
func (w *Writer) linkAndSync(target string, replaces []string, dirMissing bool) error {
	o, d := w.obj, w.obj.dev
	if err := assert.Check(w.contentSynced || w.linkedPath != "", "a file without a log record is durable before it is linked"); err != nil {
		return err
	}
	if err := errors.Join(d.syncFailedWrites(), w.invalidation.ensure()); err != nil {
		return err
	}
	file := path.Base(target)
	d.names.hide(o.Dir, file, replaces)
	defer d.names.markFailed(o.Dir, file) // no effect after show
	if err := w.link(target, dirMissing); err != nil {
		d.names.show(o.Dir, file)
		return err
	}
	if err := errors.Join(w.invalidation.ensure(), d.syncDirs(o.Dir), w.checkLinked(target)); err != nil {
		rare.NameRefused.Hit()
		return err
	}
	d.names.show(o.Dir, file)
	return nil
}

// checkLinked returns an error if the file has lost its name without being superseded. That
// happens if the device was remounted before the name was durable: the sync then applied to
// the new mount and proved nothing.
func (w *Writer) checkLinked(target string) error {
	same, err := w.file.Is(target)
	if err == nil && same {
		return nil
	}
	if err != nil && !notExist(err) {
		// The name suffices. A write that fails here takes effect without a container update.
		if files, _ := w.obj.list(); slices.Contains(files, path.Base(target)) {
			return nil
		}
		return err
	}
	return w.obj.checkSuperseded(path.Base(target))
}

// checkSuperseded returns an error unless a missing file has been superseded by a newer one.
func (o *Object) checkSuperseded(file string) error {
	files, err := o.list()
	if err == nil && !o.obsolete(append(files, file), file) {
		rare.MountedUnderWrite.Hit()
		err = errDeviceGone
	}
	return err
}

// link gives the file its final name. dirMissing is a hint that the hash directory does not
// exist.
func (w *Writer) link(target string, dirMissing bool) error {
	d, dir := w.obj.dev, w.obj.Dir
	w.obj.assertLocked()
	if dirMissing {
		if _, err := d.makeDir(dir); err != nil {
			return err
		}
	}
	doLink := func() error { return w.file.LinkTo(target) }
	switch {
	case w.linkedPath != "":
		if same, err := w.file.Is(w.linkedPath); err == nil && !same && !w.equals(path.Base(w.linkedPath)) {
			return swift.E("diskfile.Confirm", dir, swift.Conflict, ErrOtherWrite) // which may never be confirmed
		}
		doLink = func() error { return d.fs.Link(w.linkedPath, target) }
	case w.tmp != "":
		doLink = func() error { return d.fs.Rename(w.tmp, target) }
	}
	err := doLink()
	if notExist(err) && w.linkedPath == "" { // another process removed the empty directory
		rare.DirRemovedUnderWrite.Hit()
		if _, err = d.makeDir(dir); err == nil {
			err = doLink()
		}
	}
	if err == nil {
		w.tmp = ""
	}
	return err
}

// resolveRace finishes a write whose name another process took first. If that file is
// identical, only its name remains to be synced.
func (w *Writer) resolveRace(name Name) error {
	const op = "diskfile.Commit"
	if !w.equals(name.File) {
		return swift.E(op, w.obj.Dir, swift.Conflict, &StaleError{name.Timestamp})
	}
	err := w.obj.dev.syncDirs(w.obj.Dir)
	if err == nil && !w.equals(name.File) { // the device may have been remounted
		err = w.obj.checkSuperseded(name.File)
	}
	return wrapError(op, w.obj.Dir, err)
}

// removeObsolete removes the object's superseded files after a write. The caller holds the object's lock.
func (w *Writer) removeObsolete(files []string, written Name) {
	if len(files) == 0 {
		return
	}
	if len(files) > 2 && written.Ext == ExtMeta { // the data file that supersedes another one may be from rsync
		if have := w.obj.classify(files); slices.ContainsFunc(have.Obsolete, func(n Name) bool { return n.Ext != ExtMeta }) && w.obj.syncCurrent(&have) != nil {
			return
		}
	}
	w.obj.assertLocked()
	w.obj.cleanup(files)
	w.obj.cleanupOtherPartitions(files)
}
