package diskfile

import (
	"path"
	"slices"

	"apus/impl/host"
	"apus/impl/swift"
)

// CommitFragment is Commit for a fragment of an erasure-coded object. Afterwards the fragment
// survives a power cut and can be read on request, but supersedes nothing until the write is
// confirmed. The Writer stays open for Confirm.
func (w *Writer) CommitFragment(ts swift.Timestamp, md Metadata, fragment int) error {
	w.isEC, w.name = true, Name{Ext: ExtData, EC: true, Fragment: fragment}
	err := w.commit(ts, md)
	if err != nil {
		w.release()
	}
	return err
}

// Confirm marks the fragment as durable, in Swift's sense, once enough other nodes have stored
// theirs. It links the file under its "#d" name, syncs that, and removes the first name. It
// does nothing if a newer write has arrived.
func (w *Writer) Confirm() error {
	if w.cleanupDone != nil {
		<-w.cleanupDone
		w.cleanupDone = nil
	}
	defer w.release()
	w.name.Durable, w.name.File = true, FormatFragment(w.name.Timestamp, w.name.Fragment, true)
	err := w.publish(w.name)
	if notExist(err) {
		err = w.obj.checkSuperseded(w.name.File)
	}
	if d := w.obj.dev; w.obj.Slot == nil && d.slots.mayHaveAbandoned() { // see Slot.AwaitConfirmation
		d.reportAbandoned()
	}
	return err
}

// Confirm is [Writer.Confirm] for a fragment that another writer left unconfirmed. It returns
// an error of kind swift.NotFound if the fragment does not exist.
func (o *Object) Confirm(ts swift.Timestamp, fragment int) error {
	const op = "diskfile.Confirm"
	files, err := o.list()
	if err != nil {
		return wrapError(op, o.Dir, err)
	}
	name := Name{Ext: ExtData, EC: true, Fragment: fragment, Timestamp: ts, File: FormatFragment(ts, fragment, false)}
	if !slices.Contains(files, name.File) {
		return swift.E(op, path.Join(o.Dir, name.File), swift.NotFound, &Missing{})
	}
	f, err := o.dev.fs.OpenFile(path.Join(o.Dir, name.File), host.ReadOnly, 0)
	if err != nil {
		return wrapError(op, o.Dir, err)
	}
	w := &Writer{obj: o, ext: ExtData, file: f, isEC: true, name: name, linkedPath: path.Join(o.Dir, name.File), invalidation: o.newInvalidation()}
	defer w.Close()
	s, err := readStoredMetadata(f)
	if err != nil {
		return wrapError(op, o.Dir, err)
	}
	w.metadata = s.metadata
	return w.Confirm()
}

// currentName returns the confirmed ("#d") name of fragment n if files contains it, and n
// otherwise.
func currentName(files []string, n Name) Name {
	if !n.EC || n.Durable {
		return n
	}
	confirmed := n
	confirmed.Durable, confirmed.File = true, FormatFragment(n.Timestamp, n.Fragment, true)
	if slices.Contains(files, confirmed.File) {
		return confirmed
	}
	return n
}
