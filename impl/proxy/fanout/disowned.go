package fanout

import (
	"context"
	"errors"
	"net/http"

	"apus/impl/swift"
	"apus/impl/web"
)

// withheld is how much of the end of a body an object server keeps back until it has compared all of it with the
// ETag; see diskfile.Body.
const withheld = 1 << 20

// ErrDisowned says that bytes have been passed on that may be wrong.
var ErrDisowned = errors.New("the node has found its copy damaged, of which the client has a part")

// Disowned is an error if a node has broken off a whole body, of which it still owed the end, because it
// has turned out to be damaged. The rest must not come from another node then: that the transfer breaks is all that tells
// the client. Such a node stops near the end, and has put the object into quarantine by then.
func (f *Fanout) Disowned(ctx context.Context, r GetRequest, node *Node, owed web.Range) error {
	if owed.Start < withheld || owed.Len() > withheld || ctx.Err() != nil {
		return nil
	}
	h := r.Header.Clone()
	for _, name := range web.ConditionHeaders {
		h.Del(name)
	}
	h.Del("Range")
	r.Method = http.MethodHead
	resp := f.Ask(ctx, &r, node, h)
	if resp == nil {
		return nil
	}
	resp.Discard()
	if resp.Status != http.StatusNotFound || resp.Header.Get("X-Backend-Timestamp") != "" { // which is that of a deletion
		return nil
	}
	return swift.E("fanout.Get", r.Entity, swift.Corrupt, ErrDisowned)
}
