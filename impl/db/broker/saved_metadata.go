package broker

import (
	"encoding/json"
	"maps"
	"strings"

	"apus/impl/swift"
)

// A row that arrives late brings a deleted container back, but the DELETE has removed its metadata. For
// an S3 bucket that would be its owner, policy and object lock. So a DELETE can save the metadata, with its
// timestamps and removals, under a key that Swift replicates but never shows. It applies again while rows keep
// the container in existence.
const savedMetadataKey = "X-Backend-Saved-Metadata"

// MarkDeletedSaving is MarkDeleted, but saves the metadata if always is set or there has been system metadata.
func (x *ContainerTx) MarkDeletedSaving(info *ContainerInfo, at swift.Timestamp, always bool) error {
	meta, err := x.EffectiveMetadata(info)
	if err != nil {
		return err
	}
	saved, save, newest := Metadata{}, always, swift.Timestamp{}
	for name, v := range meta {
		lower := strings.ToLower(name)
		if name == savedMetadataKey || shardMetadata[lower] {
			continue
		}
		if saved[name] = v; timestampOrZero(v.Timestamp).After(newest) {
			newest = timestampOrZero(v.Timestamp)
		}
		save = save || strings.HasPrefix(lower, "x-container-sysmeta-") && !strings.HasPrefix(lower, "x-container-sysmeta-shard")
	}
	if err := x.MarkDeleted(at); err != nil || !save || len(saved) == 0 {
		return err
	}
	text, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	copied := Metadata{}
	copied.Set(savedMetadataKey, string(text), afterDeletion(at, newest)) // replication prefers the copy with the most recent change
	return x.t.MergeMetadata(copied, nil)
}

// afterDeletion returns a timestamp between a deletion and the next tick, which keeps the order of changes.
func afterDeletion(deletion, change swift.Timestamp) swift.Timestamp {
	return deletion.WithOffset(deletion.Offset() + uint64(max(1, change.Ticks())))
}

// EffectiveMetadata is Metadata, plus what the last DELETE saved unless a PUT or POST has followed.
func (x *ContainerTx) EffectiveMetadata(info *ContainerInfo) (Metadata, error) {
	meta, err := x.Metadata()
	if err != nil || !info.DeleteTimestamp.After(info.PutTimestamp) {
		return meta, err
	}
	var saved Metadata
	if json.Unmarshal([]byte(meta[savedMetadataKey].Value), &saved) != nil {
		return meta, nil // nothing was saved
	}
	for name, v := range saved {
		saved.Set(name, v.Value, afterDeletion(info.DeleteTimestamp, timestampOrZero(v.Timestamp)))
	}
	meta.merge(saved)
	return meta, nil
}

// ResolveSavedMetadata must precede a PUT or POST at the given time. If rows have brought the
// container back, the saved metadata is stored as its own again. In any case the saved copy is
// removed.
func (x *ContainerTx) ResolveSavedMetadata(info *ContainerInfo, at swift.Timestamp) error {
	if info.DeleteTimestamp.IsZero() {
		return nil
	}
	meta, err := x.EffectiveMetadata(info)
	if err != nil || meta[savedMetadataKey].Value == "" {
		return err
	}
	if info.Deleted() {
		meta = Metadata{}
	}
	meta.Set(savedMetadataKey, "", at)
	return x.t.MergeMetadata(meta, nil)
}

// CancelDeletion makes the container and its metadata outrank a DELETE that other replicas may have accepted. The
// new timestamps directly follow that of the DELETE, so that they supersede no later write.
func (x *ContainerTx) CancelDeletion(info *ContainerInfo, deletion swift.Timestamp) error {
	meta, err := x.Metadata()
	if err != nil {
		return err
	}
	state := *info
	if timestampOrZero(meta[savedMetadataKey].Timestamp).Ticks() == deletion.Ticks() { // replication merges the metadata first
		state.PutTimestamp, state.DeleteTimestamp = swift.Timestamp{}, deletion
	}
	if meta, err = x.EffectiveMetadata(&state); err != nil {
		return err
	}
	meta.moveAfter(deletion)
	meta.Set(savedMetadataKey, "", afterDeletion(deletion, swift.NewTimestamp(swift.MaxTicks, 0)))
	if err := x.t.MergeMetadata(meta, nil); err != nil {
		return err
	}
	return x.SetPutTimestamp(afterDeletion(deletion, swift.Timestamp{}))
}

// FollowCancellation gives a write that has been overtaken by CancelDeletion the timestamps that it would have had
// before. It would otherwise lose to the values that it replaces.
func (m Metadata) FollowCancellation(info *ContainerInfo) {
	m.moveAfter(CanceledDeletion(info.PutTimestamp))
}

// CanceledDeletion returns the timestamp of the DELETE whose cancellation has set a put timestamp, or zero.
func CanceledDeletion(put swift.Timestamp) swift.Timestamp {
	if put.Counter() == 0 { // the PUT of a strongly consistent container has an offset too
		return swift.Timestamp{}
	}
	return put.WithOffset(put.Offset() - 1)
}

func (m Metadata) moveAfter(deletion swift.Timestamp) {
	for name, v := range m {
		if at := timestampOrZero(v.Timestamp); at.Before(deletion) && !shardMetadata[strings.ToLower(name)] {
			m.Set(name, v.Value, afterDeletion(deletion, at))
		}
	}
}

// ClearMetadata removes the metadata that is older than at, except the keys of keep and those of sharding.
func (x *ContainerTx) ClearMetadata(at swift.Timestamp, keep Metadata) error {
	meta, err := x.Metadata()
	if err != nil {
		return err
	}
	maps.DeleteFunc(meta, func(name string, _ MetaValue) bool {
		_, kept := keep[name]
		return kept || shardMetadata[strings.ToLower(name)]
	})
	for name := range meta {
		meta.Set(name, "", at)
	}
	return x.t.MergeMetadata(meta, nil)
}

// RemoveStaleMetadata removes the metadata with timestamps between first and last, except that of sharding. Each removal
// directly follows the value that it removes, so that it supersedes no other write.
func (x *ContainerTx) RemoveStaleMetadata(first, last swift.Timestamp) error {
	meta, err := x.Metadata()
	if err != nil {
		return err
	}
	removals := Metadata{}
	for name, v := range meta {
		if at := timestampOrZero(v.Timestamp); v.Value != "" && !at.Before(first) && !at.After(last) && !shardMetadata[strings.ToLower(name)] {
			removals.Set(name, "", at.WithOffset(at.Offset()+1))
		}
	}
	return x.t.MergeMetadata(removals, nil)
}
