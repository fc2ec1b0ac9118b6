package backend

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// sendWindow is the size above which an object server sends bytes before it has checked the ETag.
const sendWindow = 1 << 20

// playDownloads ends a run with downloads of an object whose files exceed sendWindow. It would make every later repair more costly.
func (r *run) playDownloads(ctx context.Context) error {
	rd := r.newRound(ctx, "at the end", false)
	if rd.container = r.containers[0]; !rd.part("downloads of a large object") {
		return nil
	}
	it, size := rd.newItem(objectItem), sendWindow+maxLoggedSize
	if it.isCoded() {
		size *= rd.cluster.Policies().ByIndex(coded).EC.Data
	}
	w := rd.newWrite(it, http.MethodPut)
	w.body = repeatedRequest(it, 0, size)
	rd.send(it, w, rd.node)
	if _, err := r.repair(ctx); err != nil || r.failed() {
		return err
	}
	if w.outcome != acknowledged {
		r.violate("model/unavailable", it, "all faults have ended, but the servers have not accepted it")
		return nil
	}
	rd.fail(rd.pauseDownloads(it))
	return errors.Join(rd.errs...)
}

// pauseDownloads lets clients wait in the middle of an object whose replicas agree, while its copies are
// quarantined, restored or replaced, or a node crashes. A download that ends must have the content that it began with.
func (rd *round) pauseDownloads(it *item) error {
	const downloads, checkpointTime = 4, 5 * time.Second
	client, err := harness.Dial(rd.ctx, rd.cluster, 0)
	if err != nil {
		return err
	}
	time.Sleep(checkpointTime) // until then, auditors leave new files to the servers' write-ahead logs
	rd.hot = []*item{it}
	want := it.state().data
	if !rd.oneIn(3) && rd.part("the object is from a Swift node") {
		rd.removeBlockChecksums(it)
	}
	if rd.canCorrupt(it) && !rd.oneIn(4) && rd.part("the object is corrupted") {
		rd.flipBits(it)
	}
	var open []*http.Response
	for n := range downloads {
		header := harness.Header{}
		if n%2 == 1 { // the servers must verify this range like a plain GET
			header["Range"] = "bytes=0-"
		}
		resp, err := client.Send(rd.ctx, http.MethodGet, "/v1"+swift.QuotePath(it.path.String()), "", header)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		open = append(open, resp)
	}
	rd.note(it, "%d downloads through the proxy have begun", downloads)
	time.Sleep(time.Second) // until all buffers are full
	spared := rd.disturbDownloads(it)
	for _, resp := range open {
		body, err := io.ReadAll(resp.Body)
		rd.note(it, "a download ends with %d and %d of %d bytes: %v", resp.StatusCode, len(body), len(want.body), err)
		begun := resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusPartialContent
		switch complete := err == nil && begun; {
		case rd.failed(), it.corrupt && !rd.verifiesReads:
		case complete && string(body) != want.body:
			rd.violate("model/content", it, "a download has ended without an error, but does not have the content of the %v", want)
		case begun && !it.corrupt && !strings.HasPrefix(want.body, string(body)):
			rd.violate("model/content", it, "a download has broken off, and what it has delivered is not the beginning of the %v", want)
		case !complete && spared && !it.corrupt:
			rd.violate("model/unavailable", it, "a download has failed, although enough nodes have had the %v", want)
		}
		rd.report.Checks++
	}
	return nil
}

// disturbDownloads reports whether the other nodes can continue any download that it has broken.
func (rd *round) disturbDownloads(it *item) (spared bool) {
	begun, writes := rd.world.Now(), len(it.writes)
	if it.corrupt && !rd.oneIn(4) && rd.part("the auditors and the replicators repair it") {
		rd.note(nil, "a pass of each %s and %s", daemon.ObjectAuditor, rd.subject.repairers[0])
		rd.sweep(rd.ctx, daemon.ObjectAuditor, rd.subject.repairers[0])
	}
	if rd.oneIn(3) && rd.part("it is written again") {
		rd.write(it, true)
		rd.sendLate()
	}
	if rd.oneIn(2) && rd.part("a primary crashes") {
		rd.crash(pick(rd.rng, rd.primaries(it.ring(), it.path)...))
	}
	replaced := slices.ContainsFunc(it.writes[writes:], func(w *write) bool { return w.method != http.MethodPost })
	return !replaced && rd.replicas > 1 && rd.world.Now()-begun < harness.NodeTimeout
}
