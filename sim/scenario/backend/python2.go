package backend

import (
	"encoding/binary"
	"errors"
	"maps"
	"path"
	"slices"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/sim/scenario/harness"
)

// rewriteAsPython2 stores the metadata of an object's files on the round's node as a Python 2 server has: as byte strings, without a checksum.
func (rd *round) rewriteAsPython2(it *item) {
	if !it.isObject() || it.corrupt || rd.limitsXattrs || !rd.part("an object is from a Python 2 server") {
		return
	}
	disks, dir := rd.cluster.Inspect(rd.node), path.Join(harness.FirstDevicePath, rd.objectDir(it))
	for _, file := range rd.filesOf(it, rd.node) {
		if f, err := disks.OpenFile(path.Join(dir, file.Name()), host.ReadWrite, 0); err == nil {
			rd.note(it, "%s on %s is rewritten as by Python 2", file.Name(), rd.name(rd.node))
			rd.fail(errors.Join(writePython2Metadata(f), f.Close()))
		}
	}
}

// removeBlockChecksums leaves all copies of an object as Swift writes them.
func (rd *round) removeBlockChecksums(it *item) {
	rd.note(it, "its files lose their block checksums")
	for node := range rd.cluster.Nodes() {
		for _, file := range rd.filesOf(it, node) {
			f, err := rd.cluster.Inspect(node).OpenFile(path.Join(harness.FirstDevicePath, rd.objectDir(it), file.Name()), host.ReadWrite, 0)
			if rd.fail(err); err != nil {
				return
			}
			if err = f.RemoveXattr("user.swift.metadata_crc32c"); errors.Is(err, host.ErrNoXattr) {
				err = nil
			}
			rd.fail(errors.Join(err, f.Sync(), f.Close()))
		}
	}
}

func writePython2Metadata(f host.File) error {
	md, err := diskfile.ReadMetadata(f)
	if err != nil {
		return nil // the write-ahead log has yet to restore the file
	}
	pickle := []byte("\x80\x02}(")
	for _, key := range slices.Sorted(maps.Keys(md)) {
		for _, text := range []string{key, md[key]} {
			pickle = append(binary.LittleEndian.AppendUint32(append(pickle, 'T'), uint32(len(text))), text...)
		}
	}
	if err := f.RemoveXattr("user.swift.metadata_checksum"); err != nil && !errors.Is(err, host.ErrNoXattr) {
		return err
	}
	return errors.Join(f.SetXattr("user.swift.metadata", append(pickle, "u."...)), f.Sync())
}
