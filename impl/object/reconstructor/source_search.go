package reconstructor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/lib/md5sum"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// source is a fragment archive that is read from its beginning.
type source struct {
	location
	index int
	etag  string
	body  io.ReadCloser
	sum   hash.Hash
	buf   []byte
	err   error // why the source is unusable
}

func newSource(at location, index int, etag string, body io.ReadCloser) *source {
	return &source{location: at, index: index, etag: etag, body: body, sum: md5sum.New()}
}

// sourceSearch finds the source fragments of one write.
type sourceSearch struct {
	*rebuilder
	version objectVersion
	have    map[int]*source // by fragment index
	responseCounts
	rejected  map[string]int // unusable responses, counted by reason
	responded map[int]int    // all responses, counted by device ID
}

func (r *rebuilder) newSearch(version objectVersion) *sourceSearch {
	return &sourceSearch{rebuilder: r, version: version, have: map[int]*source{}, rejected: map[string]int{}, responded: map[int]int{}}
}

// run queries nodes until it has enough fragments. A copy of the missing fragment itself is
// enough on its own.
func (h *sourceSearch) run(ctx context.Context) ([]*source, error) {
	for _, index := range h.addLocal(h.localIndex) {
		if index != h.localIndex {
			h.addLocal(index)
		}
	}
	unasked := h.candidates()
	for {
		if enough := h.selectSources(); enough != nil {
			return enough, nil
		}
		if len(unasked) == 0 || ctx.Err() != nil {
			h.others += len(unasked) // after a cancellation, these nodes may have fragments
			h.closeAll()
			return nil, errors.Join(h.notEnoughError(), ctx.Err())
		}
		n := min(max(h.Policy.EC.Data-len(h.have), 1), len(unasked))
		unasked = append(unasked[n:], h.fetch(ctx, unasked[:n])...)
	}
}

// candidates returns the devices to query, in order: primaries in the local region, other
// primaries, handoffs.
func (h *sourceSearch) candidates() (out []*ring.Device) {
	usable := func(d *ring.Device) bool {
		return d.ID != h.to.ID && d.ID != h.Self.ID && !h.avoid[location{h.version.name, d.ID}]
	}
	for _, d := range h.nodes {
		if usable(d) {
			out = append(out, d)
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	slices.SortStableFunc(out, func(a, b *ring.Device) int {
		return regionDistance(a, h.Self) - regionDistance(b, h.Self)
	})
	more := h.requestNodes(len(h.nodes)) - len(h.nodes)
	for d := range h.Ring.Handoffs(h.Part) {
		if more--; more < 0 {
			break
		}
		if usable(d) {
			out = append(out, d)
		}
	}
	return out
}

func regionDistance(a, b *ring.Device) int {
	if a.Region == b.Region {
		return 0
	}
	return 1
}

// addLocal adds a local fragment as a source, and returns the indexes that the device has.
func (h *sourceSearch) addLocal(index int) (all []int) {
	at := location{h.version.name, h.Self.ID}
	name, err := swift.ParsePath(h.version.name)
	if err != nil || h.avoid[at] {
		return nil
	}
	o := h.Device.ObjectByHash(h.Policy, h.Part, h.Swift.Hasher.Hash(name))
	f, err := o.Open(diskfile.OpenOptions{Expired: true, Prefs: diskfile.FragmentPrefs{Only: true, Fragment: index}})
	if err != nil {
		return nil // the fragment has been replaced, which other nodes will have seen
	}
	if f.DataTimestamp != h.version.at {
		f.Close()
		return nil
	}
	for _, set := range f.Fragments {
		if set.Timestamp == h.version.at {
			all = set.Indexes()
		}
	}
	if f.DataMetadata[keyObjectETag] != h.version.etag { // another body with this timestamp, such as a second ciphertext
		f.Close()
		return all
	}
	etag := f.DataMetadata[diskfile.KeyETag]
	if b, err := f.Body(diskfile.BodyOptions{}); err == nil {
		h.found++
		h.have[index] = newSource(at, index, etag, b)
	}
	return all
}

// selectSources returns the fragments to read and closes the others. It returns nil if there
// are too few.
func (h *sourceSearch) selectSources() (out []*source) {
	needed := []int{h.index}
	if h.have[h.index] == nil {
		var missing []int
		for n := range h.Policy.EC.Unique() {
			if h.have[n] == nil && n != h.index {
				missing = append(missing, n)
			}
		}
		var err error
		if needed, err = h.codes[h.Policy.Index].Needed([]int{h.index}, missing); err != nil {
			return nil
		}
	}
	for _, n := range needed {
		out = append(out, h.have[n])
		delete(h.have, n)
	}
	h.closeAll()
	return out
}

func (h *sourceSearch) closeAll() {
	for _, s := range h.have {
		_ = s.body.Close() // read-only, so the error does not matter
	}
	clear(h.have)
}

// fetch requests fragments from devices concurrently. It returns those that have a further one, as after a ring change.
func (h *sourceSearch) fetch(ctx context.Context, devs []*ring.Device) (again []*ring.Device) {
	responses, errs := make([]*web.Response, len(devs)), make([]error, len(devs))
	header := swift.WithNextPartPower(h.header(), h.NextPartPower())
	var wg panics.WaitGroup
	for i, d := range devs {
		wg.Go(func() {
			responses[i], errs[i] = h.Request(ctx, d, &backend.Request{
				Method: http.MethodGet, Path: strconv.FormatUint(uint64(h.Part), 10) + h.version.name, Header: header.Clone(), NodeTimeout: h.nodeTimeout,
			}, h.Policy.Index)
		})
	}
	wg.Wait()
	for i, d := range devs {
		if errs[i] != nil {
			h.others++
			h.rejected["unknown"]++
			continue
		}
		h.responded[d.ID]++
		h.addResponse(location{h.version.name, d.ID}, responses[i])
		var has map[string][]int
		_ = json.Unmarshal([]byte(responses[i].Header.Get(swift.BackendFragments)), &has) // without it, the device is queried once
		indexes := has[h.version.at.Internal()]
		if h.responded[d.ID] < len(indexes) && slices.ContainsFunc(indexes, func(n int) bool { return h.have[n] == nil }) {
			again = append(again, d)
		}
	}
	return again
}

// header returns the headers that request a fragment with exactly this write's timestamp,
// durable or not, preferably one that has not been found yet.
func (h *sourceSearch) header() http.Header {
	type preference struct {
		Timestamp string `json:"timestamp"`
		Exclude   []int  `json:"exclude"`
	}
	exclude := []int{}
	for n := range h.have {
		exclude = append(exclude, n)
	}
	slices.Sort(exclude)
	text, _ := json.Marshal([]preference{{h.version.at.Internal(), exclude}}) // strings and numbers always marshal
	return http.Header{swift.BackendReplication: {"True"}, swift.BackendFragmentPreferences: {string(text)}}
}

// addResponse counts a response, and keeps it if it carries a usable fragment.
func (h *sourceSearch) addResponse(at location, resp *web.Response) {
	number, why := h.version.checkResponse(resp, h.Policy.EC.Unique())
	switch {
	case resp.Status == http.StatusNotFound:
		h.absent++
		h.rejected["404"]++
	case why != "":
		h.others++
		h.rejected[why]++
	default:
		h.found++
		if h.have[number] == nil {
			h.have[number] = newSource(at, number, web.BareETag(resp.Header.Get("Etag")), resp.Body)
			return
		}
	}
	resp.Abandon()
}

// checkResponse returns the index of the fragment in a response, or the reason that it is
// unusable. The fragment must be from exactly this write.
func (w *objectVersion) checkResponse(resp *web.Response, unique int) (index int, reason string) {
	if resp.Status != http.StatusOK {
		return 0, strconv.Itoa(resp.Status)
	}
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp))
	if err != nil {
		return 0, "no timestamp"
	}
	index, err = strconv.Atoi(resp.Header.Get(keyFragIndex))
	switch {
	case err != nil || index < 0 || index >= unique:
		return 0, "invalid fragment index"
	case at != w.at:
		return 0, "different timestamp"
	case resp.Header.Get(keyObjectETag) != w.etag:
		return 0, "different ETag"
	case resp.ContentLength != w.size:
		return 0, "different length"
	}
	return index, ""
}

// notEnoughError returns an error that summarizes the responses.
func (h *sourceSearch) notEnoughError() error {
	var refused []string
	for why, n := range h.rejected {
		refused = append(refused, fmt.Sprintf("%d x %s", n, why))
	}
	slices.Sort(refused)
	return fmt.Errorf("Unable to get enough responses (%d/%d; %s) to reconstruct %s frag#%d with ETag %s and timestamp %s",
		h.found, h.Policy.EC.Data, strings.Join(refused, ", "), h.version.name, h.index, h.version.etag, h.version.at.Internal())
}
