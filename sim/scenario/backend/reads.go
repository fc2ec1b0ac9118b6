package backend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// maxLoggedSize is the size of the largest body that goes through the write-ahead log.
const maxLoggedSize = 64 << 10

// checkDurable reports a write that bypasses the write-ahead log, and whose file a power cut would remove after the response.
func (rd *round) checkDurable(it *item, w *write, node int) {
	if rd.logsObjects && (len(w.body) <= maxLoggedSize || it.isCoded()) || rd.crashing.Load() {
		return
	}
	dir, files := rd.objectDir(it), rd.filesOf(it, node) // a daemon may have removed it
	written := func(f fs.DirEntry) bool {
		rest, ok := strings.CutPrefix(f.Name(), w.at.Internal())
		return ok && !strings.HasPrefix(rest, "_") // that is a newer write with an offset
	}
	if len(files) == 0 || !written(files[len(files)-1]) {
		return
	}
	if !slices.ContainsFunc(files, func(f fs.DirEntry) bool {
		return written(f) && rd.cluster.Device(node, "d1").KeepsName(path.Join(dir, f.Name()))
	}) {
		rd.violate("copies/lost", it, "%s has acknowledged the %v, but a power cut would remove its file", rd.name(node), w)
	}
}

// objectDir returns the directory of an object within a device.
func (r *run) objectDir(it *item) string {
	partition, _ := harness.Locate(r.cluster, it.ring(), it.path)
	hash := r.cluster.Hasher().Hash(it.path)
	return path.Join(strings.Replace(it.ring(), "object", "objects", 1), fmt.Sprint(partition), hash.Suffix(), hash.String())
}

// filesOf lists the directory of an object on a node. It is empty if the node has none.
func (r *run) filesOf(it *item, node int) []fs.DirEntry {
	files, _ := r.cluster.Inspect(node).ReadDir(path.Join(harness.FirstDevicePath, r.objectDir(it)))
	return files
}

// hasData reports whether a node has a .data file of an object.
func (r *run) hasData(it *item, node int) bool {
	return slices.ContainsFunc(r.filesOf(it, node), func(f fs.DirEntry) bool { return path.Ext(f.Name()) == ".data" })
}

// read reads an item from a primary that has acknowledged a write. Unless it fails, it must respond with that write or a newer one.
func (rd *round) read(it *item) {
	rd.mu.Lock()
	node, floor := rd.node, it.floor[rd.node]
	for n := range rd.cluster.Nodes() {
		if it.floor[n].After(floor) {
			node, floor = n, it.floor[n]
		}
	}
	rd.mu.Unlock()
	if floor.IsZero() {
		if it.kind == rowItem { // it makes the server merge its pending rows
			rd.readRow(it, rd.node)
		}
		return
	}
	resp, matches := rd.readRow, (*write).isListedAs
	if it.isObject() {
		resp, matches = rd.readObject, (*write).isServedAs
	}
	dropouts := rd.dropouts
	got := resp(it, node)
	// As in Swift, a server responds with 404 if the mount point becomes empty during a request.
	if got.status == 0 || got.status >= http.StatusInternalServerError || got.status == http.StatusNotFound && rd.dropouts != dropouts {
		return
	}
	rd.mu.Lock()
	rd.report.Checks++
	valid := slices.ContainsFunc(it.writes, func(w *write) bool {
		reclaimed := rd.isReclaimable(w) && got.status == http.StatusNotFound && got.header.Get(swift.BackendTimestamp) == ""
		return w.outcome != noEffect && !w.at.Before(floor) && (matches(w, got) || it.isObject() && reclaimed)
	})
	rd.mu.Unlock()
	if !valid {
		rd.violate("copies/order", it, "%s has acknowledged the write with the timestamp %s, but responds with %d, the timestamp %q and %.200q",
			rd.name(node), floor.Internal(), got.status, got.header.Get(swift.BackendTimestamp), got.body)
	}
}

// checkRecovery reports a server that cannot read the round's items some time after its disk has recovered. The first
// attempts may get the errors of earlier writebacks.
func (rd *round) checkRecovery() {
	const attempts = 3
	time.Sleep(harness.DeviceRecoveryTimeout)
	for _, it := range rd.hot {
		read := rd.readRow
		if it.isObject() {
			read = rd.readObject
		} else if it.kind != rowItem {
			continue
		}
		for n := 1; read(it, rd.node).status >= http.StatusInternalServerError && !it.corrupt; n++ {
			if n == attempts {
				rd.violate("model/unavailable", it, "%s cannot read it, although its disk has worked for %v", rd.name(rd.node), harness.DeviceRecoveryTimeout)
				return
			}
		}
		rd.read(it)
	}
}

func (rd *round) readObject(it *item, node int) response {
	header := rd.policyHeader()
	if rd.oneIn(3) {
		header["Range"] = "bytes=0-"
	}
	resp := rd.do(request{item: it, node: node, ring: it.ring(), method: http.MethodGet, path: it.path, header: header})
	if resp.status == http.StatusRequestedRangeNotSatisfiable { // the object is empty
		return response{}
	}
	if etag := strings.Trim(resp.header.Get("Etag"), `"`); resp.ok() && rd.verifiesReads && etag != harness.ETagOf(resp.body) {
		rd.violate("model/content", it, "%s has sent all of a body that contradicts its ETag", rd.name(node))
	}
	return resp
}

// checkHashes reports a stale suffix hash in the round's partition on its node, whose disk must have recovered.
// An auditor or a replicator would correct most of them before the end of the phase.
func (rd *round) checkHashes() {
	if rd.subject.name != "objects" || rd.daemon != noDaemon || rd.secondWorker != nil || rd.rings == increasedRings || rd.failed() {
		return
	}
	except, stored := rd.reclaimableSuffixes(), false
	for _, it := range rd.items {
		if it.inDoubt() {
			except = append(except, rd.cluster.Hasher().Hash(it.path).Suffix())
		}
		stored = stored || rd.suits(it) && len(rd.filesOf(it, rd.node)) > 0
	}
	if stored {
		rd.rehash(rd.hot[0]) // it may get the error of an earlier writeback
		rd.fail(harness.CompareSuffixHashes(rd.ctx, rd.cluster, harness.PartitionOn(rd.cluster, rd.node, rd.partition), false, rd.report, except...))
	}
}

// rehash makes the round's node update the suffix hashes of an object's partition, as a peer's replicator does.
func (rd *round) rehash(it *item) {
	if partition, port := harness.Locate(rd.cluster, it.ring(), it.path); it.isObject() {
		target := fmt.Sprintf("http://%s:%d/d1/%d", rd.cluster.Nodes()[rd.node].IP, port, partition)
		rd.exchange(rd.ctx, "REPLICATE", target, rd.policyHeader(), "")
	}
}

func (r *run) policyHeader() harness.Header {
	return harness.Header{swift.BackendStoragePolicyIndex: strconv.Itoa(r.subject.policy)}
}

// isServedAs reports whether the response to a GET shows a PUT or DELETE.
func (w *write) isServedAs(resp response) bool {
	if cmp.Or(resp.header.Get(swift.BackendDataTimestamp), resp.header.Get(swift.BackendTimestamp)) != w.at.Internal() {
		return false
	}
	return w.method == http.MethodDelete && resp.status == http.StatusNotFound || w.method == http.MethodPut && resp.ok() && resp.body == w.body
}

// readRow lists the item. The end marker excludes names of which it is a prefix.
func (rd *round) readRow(it *item, node int) response {
	header := harness.Header{}
	if rd.failsDisks || rd.secondWorker != nil { // other listings may omit rows that are unreadable, or that another process has only logged
		header[info.MajorityHeader] = "true"
	}
	query := url.Values{"format": {"json"}, "prefix": {it.path.Object}, "end_marker": {it.path.Object + "0"}}.Encode()
	return rd.do(request{item: it, node: node, ring: "container", method: http.MethodGet, path: it.container.path, query: query, header: header})
}

// isListedAs reports whether the response of readRow shows a write.
func (w *write) isListedAs(resp response) bool {
	var rows []struct {
		ContentType string `json:"content_type"`
	}
	if !resp.ok() || json.Unmarshal([]byte(resp.body), &rows) != nil {
		return false
	}
	return w.method == http.MethodDelete && len(rows) == 0 || len(rows) == 1 && rows[0].ContentType == w.contentType
}
