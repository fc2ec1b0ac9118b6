package s3api

import (
	"cmp"
	"net/http"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// Two clusters can change the tags or the legal hold of a replicated version at the same time. Each value therefore has a
// history, a short text that is stored and replicated with it and that decides which change wins. This file reads and
// stores the histories. Package replication defines and merges them.

// maxHistory limits the text of a history that another site sends.
const maxHistory = 2000

// checkHistories returns an error if the write of a replica has a malformed history.
func (c *call) checkHistories() error {
	if text := c.header.Get(replication.TagsHistoryHeader); text != "" {
		if _, ok := replication.ParseTagsHistory(text); !ok {
			return s3err.Argument(replication.TagsHistoryHeader, text, "The history is malformed. Send it as the source has returned it.")
		}
	}
	if text := c.header.Get(replication.HoldHistoryHeader); text != "" {
		if _, ok := replication.ParseHoldHistory(text); !ok || len(text) > maxHistory {
			return s3err.Argument(replication.HoldHistoryHeader, text, "The history is malformed. Send it as the source has returned it.")
		}
	}
	return nil
}

// showToReplication adds headers that only replication needs to the response header h of a GET or HEAD: the histories of
// the version, and whether it is private. It does so if the reader is this cluster's replication (c.background) or another
// cluster's (ReplicaHeader).
func (c *call) showToReplication(h http.Header) {
	if !c.background && c.header[replication.ReplicaHeader] == nil {
		return
	}
	h.Set(replication.TagsHistoryHeader, replication.TagsHistoryOf(h))
	h.Set(replication.HoldHistoryHeader, replication.HoldHistoryOf(h))
	if access.IsPrivate(h) {
		h.Set(replication.ACLHeader, "private")
	}
}

// keepHistories acts on the PUT that stores a replica from another cluster, and ignores other sub-requests. It copies the
// histories that the other cluster has sent to the replica's sysmeta.
func (c *call) keepHistories(r *web.Request, path swift.Path) {
	writesKey := r.Method == http.MethodPut && path.Container == c.bucket && path.Object == c.key
	if !writesKey || !c.client.Meta.Replica {
		return
	}
	setHistory(r.Header, replication.TagsHistorySysmeta, c.header.Get(replication.TagsHistoryHeader))
	setHistory(r.Header, replication.HoldHistorySysmeta, c.header.Get(replication.HoldHistoryHeader))
}

func setHistory(h http.Header, name, text string) {
	if text != "" {
		h.Set(name, text)
	}
}

// addHistory adds the new history to a POST that changes a version's tags or legal hold; prefix says which. object is the
// version's current header. A change that comes from another cluster's replication brings its history with it. A client's
// change extends the stored history, if recordsChanges says that it needs one.
func (c *call) addHistory(post, object http.Header, prefix string, bucket *info.ContainerInfo) {
	isReplica := c.client.Meta.Replica
	if !isReplica && !c.recordsChanges(object, bucket) {
		return
	}
	switch {
	case prefix == objectTags && isReplica:
		setHistory(post, replication.TagsHistorySysmeta, c.header.Get(replication.TagsHistoryHeader))
	case prefix == objectTags:
		seen, _ := replication.ParseTagsHistory(replication.TagsHistoryOf(object))
		post.Set(replication.TagsHistorySysmeta, seen.Change(c.clock.Now()).String())
	case prefix == holdMeta && isReplica:
		setHistory(post, replication.HoldHistorySysmeta, c.header.Get(replication.HoldHistoryHeader))
		setHistory(post, replication.HoldSiteSysmeta, object.Get(replication.HoldSiteSysmeta))
	case prefix == holdMeta:
		seen, _ := replication.ParseHoldHistory(replication.HoldHistoryOf(object))
		site := cmp.Or(object.Get(replication.HoldSiteSysmeta), replication.NewSite())
		post.Set(replication.HoldHistorySysmeta, seen.Change(site, post.Get(holdMeta) == "ON").String())
		post.Set(replication.HoldSiteSysmeta, site)
	}
}

// recordsChanges reports whether a client's change of a version's tags or legal hold gets a history. object is the
// version's header. If the version is a replica, the change gets a history only if a rule replicates such changes. Without
// a history, the change is replaced by the next one that arrives from the original.
func (c *call) recordsChanges(object http.Header, bucket *info.ContainerInfo) bool {
	if c.services.Replicator == nil {
		return false
	}
	rules, err := c.services.Replicator.Rules(bucket)
	if err != nil { // the write is refused for that
		return false
	}
	if object.Get(replication.MarkSysmeta) == replication.Replica {
		return rules.ReturnsChanges(c.key)
	}
	hasHistory := object[replication.TagsHistorySysmeta] != nil || object[replication.HoldHistorySysmeta] != nil
	return len(rules.Rules) > 0 || hasHistory // the rules may come back
}
