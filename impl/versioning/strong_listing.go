package versioning

import (
	"context"
	"errors"

	"apus/impl/client/info"
	"apus/impl/versioning/listing"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// Finisher implements listing.KeyReader.
func (r keyReader) Finisher(ctx context.Context) (listing.FinishFunc, *web.Response) {
	o := r.bucket
	if !o.policies.HasStrong() {
		return nil, nil
	}
	s, errResp := o.strong(ctx, info.Container(ctx, o.next, o.req, o.path.Account, o.path.Container))
	if s == nil {
		return nil, errResp
	}
	return func(ctx context.Context, key string) (bool, error) {
		err := r.forKey(key).inPolicy(s.bucket, s.policy).txn.Begin(ctx)
		if errors.Is(err, record.ErrUnfinished) {
			return false, nil
		}
		return err == nil, err
	}, nil
}
