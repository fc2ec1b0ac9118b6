package container

import (
	"context"
	"net/http"

	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/swift"
	"apus/impl/web"
)

// applyDeletion serves a DELETE with merge.CommittedDeletion. It has the result that replication from a deleted replica would have.
func (s *Server) applyDeletion(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	b, result := s.container(c.Target), outcome{status: http.StatusNoContent}
	err := b.Update(ctx, func(x *broker.ContainerTx) (err error) {
		if result.info, err = x.Info(); err != nil || !result.info.DeleteTimestamp.Before(c.at) {
			return err
		}
		if err := x.MarkDeletedSaving(result.info, c.at, true); err != nil {
			return err
		}
		proof := broker.Metadata{}
		proof.Set(merge.CommittedDeletionSysmeta, c.at.Internal(), c.at.WithOffset(c.at.Offset()+swift.MaxTicks)) // after any saved value
		if err := x.Tx().MergeMetadata(proof, nil); err != nil {
			return err
		}
		result.info, err = x.Info()
		return err
	})
	if err == nil && result.info.Deleted() {
		s.reservations.setDeleted(c.Target, true)
	}
	if s.reservations.release(c.Target, req.Header.Get(merge.Release)); err != nil {
		return s.Fail(req, err)
	}
	if s.updateSyncStore(ctx, b, req); result.info.Deleted() {
		if errResp := s.updateAccounts(ctx, req, c.Target, result); errResp != nil {
			return errResp
		}
	}
	return web.NewResponse(result.status)
}
