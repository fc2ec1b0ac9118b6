package replicator

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/db/misplaced"
	"apus/impl/db/replicatorrpc"
	"apus/impl/swift"
)

// followRootPolicy gives a shard the storage policy of its root, which changes when the root is
// recreated or its replicas disagreed. A shard counts only the objects of its own policy, and
// queues all others for the reconciler.
func (s *dbTask) followRootPolicy(ctx context.Context) error {
	if len(s.swift.Policies.All()) < 2 || s.info.ShardMaxRow < 0 {
		return nil
	}
	account, container, err := s.root(ctx)
	if err != nil || account == s.info.Account && container == s.info.Container {
		return ignoreAbsent(err)
	}
	policy, exists, err := s.policyOf(ctx, swift.Path{Account: account, Container: container})
	if err != nil || !exists {
		return err
	}
	now, err := s.db.ReplicationInfo(ctx) // a peer may have changed the policy during this task
	if err != nil || now.Policy == policy {
		return ignoreAbsent(err)
	}
	since, err := swift.ParseTimestamp(now.StatusChangedAt)
	if err != nil {
		return err
	}
	s.fingerprint = nil
	s.host.Log.Info("Changing the storage policy of a shard to that of its root", "db", s.file, "from", now.Policy, "to", policy)
	// Among replicas the earliest status change wins. With a later one, the peers would undo this.
	return replicatorrpc.AdoptPolicy(ctx, s.db.container, policy, swift.NewTimestamp(max(since.Ticks()-1, 0), 0))
}

// policyOf returns the storage policy of a container as the reconciler determines it.
func (s *dbTask) policyOf(ctx context.Context, container swift.Path) (policy int, exists bool, err error) {
	part := s.ring.Partition(s.swift.Hasher.Hash(container))
	nodes := s.ring.Primaries(part)
	var responses []http.Header
	for _, node := range nodes {
		resp, err := s.client.Do(ctx, &backend.Request{
			Method: http.MethodHead, Addr: node.ReplicationAddr(),
			Path:   "/" + node.Device + "/" + strconv.FormatUint(uint64(part), 10) + container.String(),
			Header: http.Header{"User-Agent": {"container-replicator"}, swift.BackendAllowReservedNames: {"true"}},
		})
		if err != nil {
			continue
		}
		if resp.Discard(); resp.OK() || resp.Status == http.StatusNotFound {
			responses, exists = append(responses, resp.Header), exists || resp.OK()
		}
	}
	policy, known := misplaced.Policy(responses, len(nodes))
	if exists && !known {
		return 0, false, errors.New("a majority of the root's replicas did not respond")
	}
	return policy, exists, nil
}
