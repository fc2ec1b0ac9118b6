package fragments

import (
	"context"
	"maps"
	"net/http"

	"apus/impl/proxy/fanout"
	"apus/impl/swift"
)

// Conditional is like fanout.Conditional. A node accepts a PUT by making its fragment durable, which no
// node does before the policy's quorum of primaries has promised the ballot and stored its fragments.
func (e *Engine) Conditional(ctx context.Context, r fanout.ConditionalRequest) (fanout.Result, swift.Timestamp, error) {
	if r.Method == http.MethodPut {
		r.Encoder = encoder{e.newPutter(&fanout.PutRequest{
			Entity: r.Entity, Headers: r.Headers, Body: r.Body, Length: r.Length, MaxSize: r.MaxSize, Footers: r.Footers,
		})}
	}
	return e.fan.Conditional(ctx, r)
}

// encoder implements fanout.Encoder.
type encoder struct{ *putter }

func (p encoder) Quorum() int { return p.policy.Quorum() }

func (p encoder) Send(nodes *fanout.Uploads) (a fanout.Result, done bool, err error) {
	p.nodes = nodes
	for _, l := range nodes.Live() {
		p.index[l] = p.policy.Index(l.Node.Index)
	}
	return p.upload()
}

func (p encoder) Commit(ballot http.Header) (sent bool, err error) {
	maps.Copy(ballot, p.footers)
	p.footers = ballot
	if err = p.store(); err == nil && p.hasQuorum() {
		_, _, err = p.commit() // conditional writes ignore write affinity, so nothing is refused here
	}
	return p.confirmed, err
}

func (p encoder) ETag() string { return p.sum }
