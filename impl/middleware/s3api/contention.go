package s3api

import (
	"context"
	"time"

	"apus/impl/middleware/s3api/s3err"
)

// A writer that loses a race for a key reads it and tries again at once. With n of them, each success would cost n attempts,
// and these take the time that the winner needs. So a proxy lets the losers go one at a time.
const (
	// refusalPause is the time between refusals as a multiple of the time that one takes. It thus grows with the contention.
	refusalPause    = 4
	maxRefusalPause = 250 * time.Millisecond
	maxRefusalDelay = time.Second
)

// paceRefusal delays the response to a write whose condition has failed, if that of another write of its key has just failed too.
func (c *call) paceRefusal(err error, took time.Duration) {
	lost := hasErrorCode(err, s3err.PreconditionFailed) || hasErrorCode(err, s3err.ConditionalRequestConflict)
	if !lost || isRead(c.client.Method) {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, maxRefusalDelay)
	defer cancel()
	time.AfterFunc(min(refusalPause*took, maxRefusalPause), c.refusals.Acquire(ctx, c.account()+"/"+c.bucket+"/"+c.key))
}
