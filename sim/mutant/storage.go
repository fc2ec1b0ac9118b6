package mutant

import "slices"

// storageBugs returns bugs that object and container servers had, or could have had. The
// numbers refer to OpenStack Swift's bug tracker on Launchpad.
func storageBugs() []Mutant {
	return slices.Concat(objectWriteBugs(), suffixHashBugs(), databaseBugs(), writebackBugs(), updateBugs(), crashPointBugs())
}

// foundByBackend returns a bug for a subject of the mode backend. Further options may follow the subject.
func foundByBackend(subject, name, bug, property string, edits ...Edit) Mutant {
	return foundWith("backend", "subject="+subject, name, bug, property, edits...)
}

// objectWriteBugs returns bugs that cause wrong responses to object writes.
func objectWriteBugs() []Mutant {
	return []Mutant{
		foundByBackend("objects", "put-under-tombstone", "a PUT that is older than the object's tombstone gets 201 (#1546865)", "model/status",
			Edit{"impl/object/put.go", "c.promised == nil && !old.time.Before(c.time):", "c.promised == nil && old.file != nil && !old.time.Before(c.time):"},
			Edit{"impl/storage/diskfile/commit.go", "	if n := have.newest(); n != nil && ",
				"	if n := have.newest(); n != nil && (w.ext != ExtData || have.Data != nil) && "}),
		foundByBackend("objects", "none-match-meets-tombstone", "If-None-Match: * fails for an object that was deleted (#1640448)", "model/status",
			Edit{"impl/object/put.go", "	return inm != \"\" && old.file != nil && ",
				"	return inm == \"*\" && !old.time.IsZero() || inm != \"\" && old.file != nil && "}),
		foundByBackend("objects", "empty-body-any-etag", "an empty body is stored regardless of the PUT's ETag (#1516579)", "model/accepted",
			Edit{"impl/object/put.go", "want != \"\" && !strings", "want != \"\" && w.Size() > 0 && !strings"}),
		foundByBackend("objects", "false-404-while-changing", "a read that is concurrent with a write gets 404 (#2054791)", "copies/order",
			Edit{"impl/storage/diskfile/open.go",
				"		if errors.Is(err, errChanged) {\n			continue\n		}\n		if swift.Is",
				"		if errors.Is(err, errChanged) {\n			return nil, swift.E(op, o.Dir, swift.NotFound, &Missing{})\n		}\n		if swift.Is"}),
		foundByBackend("objects", "recreated-object-expires", "the expirer deletes an object that was overwritten with a later expiry (#1546067)", "model/accepted",
			Edit{"impl/object/post.go", "	case swift.NewTimestamp(md.DeleteAt()*swift.TicksPerSecond, 0) != want:\n", "	case want.IsZero():\n"}),
		foundByBackend("objects", "older-metadata-with-newer-type", "a POST of which only the content type is newer also applies its older metadata", "copies/lost",
			Edit{"impl/object/post.go", "md, ts, queue = f.MetaMetadata.Clone(), f.MetaMetadata.Timestamp(), nil", "ts, queue = f.MetaMetadata.Timestamp(), nil"}),
	}
}

// suffixHashBugs returns bugs by which replicas fail to detect that they differ.
func suffixHashBugs() []Mutant {
	return []Mutant{
		foundByBackend("objects", "suffix-mark-not-synced", "a power cut loses the invalidation of a suffix hash", "suffix hashes/stale",
			Edit{"impl/storage/diskfile/commit.go", "concurrently(w.invalidation.sync, w.file.Sync)", "w.file.Sync()"}),
		foundByBackend("objects", "suffix-mark-put-off-for-ever", "a write through the write-ahead log does not invalidate its suffix hash", "suffix hashes/stale",
			Edit{"impl/storage/diskfile/commit.go", "\to.dev.invalidations.add(o.partitionDir(), queuedInvalidation{path.Base(o.suffixDir()), entry})\n",
				"\tentry.Done()\n\t_ = queuedInvalidation{path.Base(o.suffixDir()), entry}\n"}),
		foundByBackend("objects", "tombstone-kept", "old tombstones are never reclaimed (#1301728)", "reclaim/file",
			Edit{"impl/storage/diskfile/files.go", "case !o.dev.expired(tombstone.Timestamp) && !o.isPacked(tombstone):", "case !o.dev.log.ReplayPending():"}),
	}
}

// databaseBugs returns bugs by which rows and containers are lost or reappear.
func databaseBugs() []Mutant {
	return []Mutant{
		foundByBackend("containers", "recreated-container-deleted", "a container that is recreated after its deletion stays deleted (#1292784)", "copies/lost",
			Edit{"impl/db/broker/metadata.go", "SET put_timestamp = ?1 WHERE put_timestamp < ?1\"",
				"SET put_timestamp = ?1 WHERE put_timestamp < ?1 AND delete_timestamp = '0'\""}),
		foundByBackend("rows", "row-type-of-newer-data", "a row with newer data overwrites a content type that was set later", "copies/lost",
			Edit{"impl/db/broker/object.go", "	if !newCtype {\n", "	if !newCtype && !newData {\n"}),
		foundByBackend("rows", "pending-emptied-first", "pending rows are removed before they are merged", "copies/lost",
			Edit{"impl/db/store/pending.go", "		items = append(items, more...)\n",
				"		items = append(items, more...)\n		if size > 0 {\n			if err := d.emptyPending(); err != nil {\n				return err\n			}\n		}\n"}),
		foundByBackend("rows", "late-rows-not-done-again", "rows in the containers' write-ahead log are not replayed after a power cut", "copies/lost",
			Edit{"impl/db/store/logged.go", "		if err := x.appendText(text); err != nil || !durably {\n", "		if _ = text; !durably {\n"}),
		foundByBackend("rows", "rows-on-their-way-missed", "a listing omits rows that are being moved from the write-ahead log to the database files", "copies/order",
			Edit{"impl/db/store/logged.go", "\treturn len(d.queue.writing) + len(d.queue.logged)\n", "	return len(d.queue.logged)\n"}),
	}
}

// writebackBugs returns bugs that lose writes without a crash: writeback failed later, or the
// disk was remounted.
func writebackBugs() []Mutant {
	return []Mutant{
		foundByBackend("objects", "log-asks-too-late", "the write-ahead log misses a writeback error that was reported to another process first", "copies/order",
			Edit{"impl/storage/redolog/checkpoint.go", "{ return s.file.SyncAll() }", "{ return s.fs.SyncAll(s.links[0].name) }"}),
		foundByBackend("objects", "log-left-alone", "a write-ahead log is not replayed after a failed checkpoint", "copies/order",
			Edit{"impl/storage/redolog/checkpoint.go", "\t\t\tk.log.recovery.invalidate()\n", "			_ = k\n"}),
		foundByBackend("objects", "log-trusts-cache", "replay skips a record whose data can be read, even if only from the page cache", "copies/quarantined",
			Edit{"impl/storage/diskfile/redo.go", "	if unwritable != nil {\n		return true, unwritable\n	}\n	_, err = f.WriteAt(content, 0)\n", "	if unwritable != nil {\n		return true, unwritable\n	}\n"}),
		foundByBackend("objects", "new-mount-not-noticed", "writes that a device lost when it dropped out are not replayed", "copies/order",
			Edit{"impl/storage/redolog/ready.go", "		return same && ierr == nil, err\n", "		return same || !same || ierr != nil, err\n"}),
	}
}

// updateBugs returns bugs by which listings and queues diverge from the objects.
func updateBugs() []Mutant {
	return []Mutant{
		inCases("mode=beyond consistency=eventual features=swift,expiry", "updater-trusts-404", "an update of a container that does not exist yet counts as delivered (#1328735)",
			Edit{"impl/object/updater/deliver.go", "	if resp.OK() {\n", "	if resp.OK() || resp.Status == http.StatusNotFound {\n"}),
		inCases("mode=beyond consistency=eventual features=swift,expiry", "post-row-without-size", "a POST's row that arrives before the PUT's row has the wrong size (#1582723)",
			Edit{"impl/object/post.go", "		\"X-Size\": f.Metadata[diskfile.KeyContentLength], \"X-Content-Type\": contentType,\n",
				"		\"X-Size\": \"0\", \"X-Content-Type\": contentType,\n"}),
		inCases("mode=beyond consistency=eventual features=swift,expiry", "old-expiry-stays-queued", "an object whose expiry time is changed is queued twice (#1741371)",
			Edit{"impl/object/queue.go", " || oldDeleteAt == newDeleteAt || ", " || newDeleteAt != 0 || "}),
		inCases("mode=beyond consistency=eventual features=swift,expiry", "removal-not-kept", "a DELETE whose container update fails is not saved in async_pending",
			Edit{"impl/object/update.go", "	if err == nil {\n		err = u.dev.SaveUpdate(", "	if err == nil && u.op != http.MethodDelete {\n		err = u.dev.SaveUpdate("}),
	}
}

// crashPointBugs returns bugs that show only after a power cut or a failure at one particular
// operation.
func crashPointBugs() []Mutant {
	mutant := func(name, bug, property string, edits ...Edit) Mutant {
		return Mutant{Name: name, Bug: bug, Scenario: "crash-points", Property: property, Edits: edits}
	}
	return []Mutant{
		mutant("database-not-durable", "a new database is renamed into place without an fsync of its directory", "database-node/order",
			Edit{"impl/db/store/create.go", "d.renameDurably(tmp, name)", "fsys.Rename(tmp, name)"}),
		mutant("pending-update-not-durable", "a DELETE or PUT whose row cannot be sent is acknowledged before the pending update is durable", "boundary/update",
			Edit{"impl/storage/diskfile/async.go", "\tif err = d.syncDirs(path.Dir(name)); err != nil && !notExist(err) {\n", "	if err != nil && !notExist(err) {\n"}),
		{
			Name: "received-database-not-durable", Bug: "a database that a replicator copies in full is renamed into place before it is durable",
			Scenario: "backend", Options: map[string]string{"subject": "containers"}, Property: "copies/lost",
			Edits: []Edit{
				{"impl/db/replicatorrpc/receive.go", "		if serr := f.Sync(); serr != nil {\n", "		if serr := error(nil); serr != nil {\n"},
				{"impl/db/store/receive.go", "	return r.Sync()\n", "	return nil\n"},
			},
		}, {
			Name: "lone-writer-not-synced", Bug: "the second of two concurrent writers is acknowledged without an fsync",
			Scenario: "crash-points", Property: "object-node/order",
			Edits: []Edit{{"impl/lib/groupcommit/groupcommit.go", "!shared {", "shared {"}},
		}, {
			Name: "hashes-not-durable", Bug: "hashes.invalid is truncated before the rename of the new hashes.pkl is durable",
			Scenario: "crash-points", Property: "suffix hashes/stale", Options: map[string]string{"redo_log": "off"},
			Edits: []Edit{{"impl/storage/diskfile/rehash.go", "\tif err = d.syncDirs(r.part); err != nil {\n", "	if err != nil {\n"}},
		},
	}
}
