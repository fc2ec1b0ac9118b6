package diskfile

import "apus/impl/swift"

// Orphaned metadata is a .meta file in a directory without data or a tombstone. A handoff gets one if a POST overlaps the
// removal of its object, if a power cut undoes part of that removal, or if the write-ahead log is replayed afterwards.
// It may be the only copy of the POST, and it would keep the partition on the device for reclaim_age.

// orphanedMetas returns the current .meta files if the directory has no data and no tombstone.
func (o *OnDisk) orphanedMetas() []Name {
	if o.newest() != nil || len(o.Fragments) > 0 {
		return nil
	}
	return o.Reclaimable
}

// orphanedOffer returns the offer for orphaned metadata, if there is any.
func (o *OnDisk) orphanedOffer(hash swift.Hash) (offer Offer, ok bool) {
	offer.Hash = hash
	for _, n := range o.orphanedMetas() {
		if ok = true; n.Timestamp.After(offer.Meta) {
			offer.Meta = n.Timestamp
		}
		if n.ContentType.After(offer.ContentType) {
			offer.ContentType = n.ContentType
		}
	}
	return offer, ok
}

// coversOrphaned reports whether the directory has only orphaned metadata, and the remote device has that or newer.
func (e *RemoteState) coversOrphaned(have *OnDisk) bool {
	offer, ok := have.orphanedOffer(e.Hash)
	return ok && e.Data.IsZero() && !offer.Meta.After(e.Meta) && !offer.ContentType.After(e.ContentType)
}

// OrphanedMetadata returns the merged contents of the .meta files of an offer without data, and sets Path. The
// error has the kind swift.Conflict if the directory has changed since the offer.
func (o *Object) OrphanedMetadata(offered Offer) (Metadata, error) {
	const op = "diskfile.OrphanedMetadata"
	files, err := o.list()
	if err != nil {
		return nil, wrapError(op, o.Dir, err)
	}
	have := o.classify(o.visible(files))
	if now, _ := have.orphanedOffer(o.hash); now != offered {
		return nil, swift.E(op, o.Dir, swift.Conflict, errChanged)
	}
	var newest, typed Metadata
	for _, n := range have.orphanedMetas() {
		s, err := o.readMetadataByName(n.File, OpenOptions{})
		if err == nil {
			err = o.verifyName(s.metadata[KeyName])
		}
		if err != nil {
			return nil, wrapError(op, o.Dir, err)
		}
		if n.Timestamp == offered.Meta {
			newest = s.metadata
		}
		if n.ContentType == offered.ContentType && !n.ContentType.IsZero() {
			typed = s.metadata
		}
	}
	if typed != nil {
		newest[KeyContentType], newest[KeyContentTime] = typed[KeyContentType], typed[KeyContentTime]
	}
	delete(newest, KeyName)
	return newest, nil
}
