package broker

import (
	"encoding/json"
	"maps"
	"strings"

	"apus/impl/swift"
)

// A row that arrives late brings a deleted container back, but the DELETE has removed its metadata. For
// an S3 bucket that would be its owner, policy and object lock. So a DELETE can save the metadata, as a
// JSON object under a key that Swift replicates but never shows, and it applies again while rows keep
// the container in existence.
const savedMetadataKey = "X-Backend-Saved-Metadata"

func isSetting(name string) bool {
	return name != savedMetadataKey && !shardMetadata[strings.ToLower(name)]
}

// MarkDeletedSaving is MarkDeleted, but saves the metadata if always is set or there is system metadata.
func (x *ContainerTx) MarkDeletedSaving(info *ContainerInfo, at swift.Timestamp, always bool) error {
	meta, err := x.EffectiveMetadata(info)
	if err != nil {
		return err
	}
	saved, save, newest := map[string]string{}, always, int64(1)
	for name, v := range meta {
		if !isSetting(name) {
			continue
		}
		lower := strings.ToLower(name)
		newest = max(newest, timestampOrZero(v.Timestamp).Ticks())
		if v.Value != "" {
			saved[name] = v.Value
			save = save || strings.HasPrefix(lower, "x-container-sysmeta-") && !strings.HasPrefix(lower, "x-container-sysmeta-shard")
		}
	}
	if err := x.MarkDeleted(at); err != nil || !save || len(saved) == 0 {
		return err
	}
	text, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	// The offset makes replication prefer the copy of the replica with the most recent metadata.
	return x.t.MergeMetadata(Metadata{savedMetadataKey: {string(text), at.WithOffset(at.Offset() + uint64(newest)).Internal()}}, nil)
}

// EffectiveMetadata is Metadata, plus what the last DELETE saved unless a PUT or POST has followed.
func (x *ContainerTx) EffectiveMetadata(info *ContainerInfo) (Metadata, error) {
	meta, err := x.Metadata()
	if err != nil || !info.DeleteTimestamp.After(info.PutTimestamp) {
		return meta, err
	}
	var saved map[string]string
	if json.Unmarshal([]byte(meta[savedMetadataKey].Value), &saved) != nil {
		return meta, nil // nothing was saved
	}
	// With the timestamp of the saved copy, the settings and removals of a current replica win against those of a stale one.
	at := max(meta[savedMetadataKey].Timestamp, info.DeleteTimestamp.WithOffset(info.DeleteTimestamp.Offset()+1).Internal())
	restored := Metadata{}
	for name, v := range meta {
		if isSetting(name) && v.Value == "" {
			restored[name] = MetaValue{"", at}
		}
	}
	for name, value := range saved {
		restored[name] = MetaValue{value, at}
	}
	meta.merge(restored)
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
