package container

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/server"
	"apus/impl/swift"
	"apus/impl/web"
)

// shardQuery holds the parameters of a GET of shard ranges.
type shardQuery struct {
	filter    broker.ShardFilter
	namespace bool // names and bounds only
}

var stateNames = map[string]int{
	"found": broker.ShardFound, "created": broker.ShardCreated, "cleaved": broker.ShardCleaved, "active": broker.ShardActive,
	"shrinking": broker.ShardShrinking, "sharding": broker.ShardSharding, "sharded": broker.ShardSharded, "shrunk": broker.ShardShrunk,
}

// resolveStates parses the states parameter: a comma-separated list of state names, state
// numbers and group names.
func resolveStates(text string) (states []int, groups map[string]bool, ok bool) {
	groups = map[string]bool{}
	for _, word := range config.SplitList(text) {
		switch word {
		case "listing":
			states = append(states, listingStates...)
		case "updating":
			states = append(states, updateStates...)
		case "auditing":
			states = append(states, auditStates...)
		default:
			state, ok := resolveState(word)
			if !ok {
				return nil, nil, false
			}
			states = append(states, state)
		}
		groups[word] = true
	}
	slices.Sort(states)
	return slices.Compact(states), groups, true
}

func resolveState(word string) (int, bool) {
	if f, err := strconv.ParseFloat(word, 64); err == nil {
		for _, state := range stateNames {
			if f == float64(state) {
				return state, true
			}
		}
		return 0, false
	}
	state, ok := stateNames[strings.ToLower(word)]
	return state, ok
}

// shardParams reads the parameters that are specific to shard range listings. They must be
// valid UTF-8 in any listing. none is set if includes is present but empty, which matches no
// range.
func shardParams(req *web.Request) (states, includes string, none bool, errResp *web.Response) {
	present := false
	if states, _, errResp = server.Param(req, "states"); errResp == nil {
		includes, present, errResp = server.Param(req, "includes")
	}
	return states, includes, present && includes == "", errResp
}

// readShardQuery builds the query from the request. o holds the parameters that object
// listings have too.
func readShardQuery(req *web.Request, o broker.ListOptions, state broker.DBState) (q shardQuery, h http.Header, errResp *web.Response) {
	states, includes, none, errResp := shardParams(req)
	if errResp != nil {
		return q, nil, errResp
	}
	h = http.Header{}
	q.filter = broker.ShardFilter{
		Marker: o.Marker, EndMarker: o.EndMarker, Includes: includes, None: none, Reverse: o.Reverse,
		IncludeDeleted: config.Truth(req.Header.Get(swift.BackendIncludeDeleted)),
	}
	// Proxies cache all shards of a fully sharded container.
	if state == broker.DBSharded && strings.EqualFold(req.Header.Get("X-Backend-Override-Shard-Name-Filter"), "sharded") {
		h.Set("X-Backend-Override-Shard-Name-Filter", "true")
		q.filter.Marker, q.filter.EndMarker, q.filter.Includes = "", "", ""
		q.filter.None, q.filter.Reverse = false, false
	}
	if states != "" {
		numbers, groups, ok := resolveStates(states)
		if !ok {
			return q, nil, web.Text(http.StatusBadRequest, "Bad state", "text/html; charset=UTF-8")
		}
		q.filter.States = numbers
		q.filter.FillGaps = groups["listing"] || groups["updating"]
		q.filter.IncludeOwn = groups["auditing"]
	}
	h.Set(swift.BackendRecordType, "shard")
	h.Set(swift.BackendRecordShardFormat, "full")
	if q.namespace = strings.EqualFold(req.Header.Get(swift.BackendRecordShardFormat), "namespace"); q.namespace {
		h.Set(swift.BackendRecordShardFormat, "namespace")
		switch {
		case q.filter.IncludeDeleted:
			return q, nil, web.Text(http.StatusBadRequest, "No include_deleted for namespace GET", "text/html; charset=UTF-8")
		case q.filter.IncludeOwn:
			return q, nil, web.Text(http.StatusBadRequest, "No auditing state for namespace GET", "text/html; charset=UTF-8")
		}
	}
	return q, h, nil
}

// fullRange is a shard range in a listing.
type fullRange struct {
	broker.ShardRange
	LastModified string `json:"last_modified"`
}

// namespace is the short form of a shard range.
type namespace struct {
	Name  string `json:"name"`
	Lower string `json:"lower"`
	Upper string `json:"upper"`
}

// getShards returns the response that lists the shard ranges.
func getShards(x *broker.ContainerTx, q shardQuery, format string, h http.Header) (*web.Response, error) {
	ranges, err := x.ShardRanges(q.filter)
	if err != nil {
		return nil, err
	}
	h.Set("Content-Type", format+"; charset=utf-8")
	switch {
	case strings.HasSuffix(format, "/json"):
		return shardsJSON(ranges, q.namespace, h)
	case strings.HasSuffix(format, "/xml"):
		// There is no XML for shard ranges.
		return web.NewResponse(http.StatusNotAcceptable), nil
	}
	var text strings.Builder
	for _, r := range ranges {
		text.WriteString(r.Name + "\n")
	}
	status := http.StatusOK
	if text.Len() == 0 {
		status = http.StatusNoContent
	}
	return &web.Response{Status: status, Header: h, Body: web.Bytes(text.String()), ContentLength: int64(text.Len())}, nil
}

func shardsJSON(ranges []broker.ShardRange, short bool, h http.Header) (*web.Response, error) {
	records := make([]any, len(ranges))
	for i, r := range ranges {
		if short {
			records[i] = namespace{r.Name, r.Lower, r.Upper}
			continue
		}
		at, err := swift.ParseTimestamp(r.Timestamp)
		if err != nil {
			return nil, err
		}
		records[i] = fullRange{r, at.ISO()}
	}
	text, err := json.Marshal(records)
	if err != nil {
		return nil, err
	}
	return &web.Response{Status: http.StatusOK, Header: h, Body: web.Bytes(string(text)), ContentLength: int64(len(text))}, nil
}
