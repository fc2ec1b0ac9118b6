package backend

import (
	"errors"
	"net/http"
	"strings"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/web/http1"
)

var (
	errOnePhase = errors.New("node does not support two-phase PUTs; upgrade its object server")
	errNoFooter = errors.New("node does not support metadata footers; upgrade its object server")
)

// checkSupport returns an error unless the header of a node's 100 Continue advertises what req needs.
func (req *Request) checkSupport(header http.Header) error {
	yes := func(name string) bool { return strings.EqualFold(header.Get(name), "yes") }
	switch footer := yes("X-Obj-Metadata-Footer"); {
	case req.TwoPhase && !(footer && yes("X-Obj-Multiphase-Commit")):
		return errOnePhase
	case req.Footer && !footer:
		return errNoFooter
	}
	return nil
}

// finalHead returns the head of the final response. In a two-phase PUT it first waits for the
// confirmation and sends it.
func (p *Put) finalHead() (*http1.Response, error) {
	if !p.x.req.TwoPhase {
		return p.x.receive(http.StatusOK)
	}
	head, err := p.x.receive(http.StatusContinue)
	if err != nil || head.Status != http.StatusContinue {
		return head, err
	}
	select {
	case <-p.wrote: // the sender may still be returning from its last write
	case <-p.x.ctx.Done():
		return nil, p.x.ctx.Err()
	}
	if !p.sentAll {
		return p.x.receive(http.StatusOK)
	}
	close(p.ready)
	p.events <- p
	select {
	case body := <-p.confirmation:
		return p.confirm(body)
	case <-p.x.ctx.Done():
		return nil, p.x.ctx.Err()
	}
}

// confirm sends the second body.
func (p *Put) confirm(body []byte) (*http1.Response, error) {
	out := append(http1.AppendChunkSize(nil, len(body)), body...)
	out = append(out, "\r\n0\r\n\r\n"...)
	_ = p.x.cn.SetDeadline(host.Deadline(p.x.timeout))
	_, sendErr := p.x.cn.Write(out)
	head, err := p.x.receive(http.StatusOK)
	if err != nil && sendErr != nil {
		err = sendErr
	}
	return head, err
}

// Ready reports whether the node has stored the body and waits for the confirmation.
func (p *Put) Ready() bool { return closed(p.ready) }

// Confirm commits a two-phase Put, immediately or as soon as it is Ready. body is the second
// request body. Call it at most once.
func (p *Put) Confirm(body []byte) {
	assert.That(p.x.req.TwoPhase && p.ended, "only a finished two-phase PUT is confirmed")
	p.confirmation <- body
}
