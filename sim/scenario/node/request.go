package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
)

// methods maps operation kinds to HTTP methods.
var methods = map[model.NodeKind]string{
	model.NodePut: "PUT", model.NodePost: "POST", model.NodeDelete: "DELETE", model.NodeGet: "GET",
	model.NodeHashes: "REPLICATE",
	model.RowPut:     "PUT", model.RowDelete: "DELETE", model.RowList: "GET", model.RowMerge: "UPDATE",
	model.DBPut: "PUT", model.DBDelete: "DELETE", model.DBHead: "HEAD", model.DBPost: "POST",
}

func (c *serverClient) request(ctx context.Context, o *model.NodeOp) *http.Request {
	u := &url.URL{Scheme: "http", Host: c.addr, Path: c.path(o)}
	req := (&http.Request{Method: methods[o.Kind], URL: u, Host: c.addr, Header: http.Header{}, Body: http.NoBody}).WithContext(ctx)
	req.Header.Set("X-Backend-Storage-Policy-Index", "0")
	if o.Timestamp != "" {
		req.Header.Set("X-Timestamp", o.Timestamp)
	}
	fill(req, o)
	if !o.Kind.Reads() {
		c.header(req.Header, o)
	}
	return req
}

// path returns the request path of an object, row, container or partition.
func (c *serverClient) path(o *model.NodeOp) string {
	p := swift.Path{Account: nodeAccount, Container: nodeContainer, Object: string(o.Name)}
	owner := p
	switch c.subject {
	case ofRows:
		owner = swift.Path{Account: nodeAccount, Container: nodeContainer}
		if o.Kind == model.RowMerge {
			p = owner
		}
	case ofContainers:
		p = swift.Path{Account: nodeAccount, Container: string(o.Name)}
		owner = p
	case ofAccounts:
		p = swift.Path{Account: string(o.Name)}
		owner = p
	}
	prefix := fmt.Sprintf("/%s/%d", c.device, c.partition(owner))
	if o.Kind == model.NodeHashes {
		return prefix
	}
	return prefix + p.String()
}

// fill adds the headers and the body of a write.
func fill(req *http.Request, o *model.NodeOp) {
	h := req.Header
	switch o.Kind {
	case model.NodePut:
		v := model.NewValue(o.Value, valueSize(o.Value))
		h.Set("Content-Type", o.Value.ContentType())
		h.Set(valueHeader, o.Value.String())
		setExpiry(h, "X-Delete-At", o.DeleteAt)
		if o.IfNone {
			h.Set("If-None-Match", "*")
		}
		if o.BadETag {
			h.Set("Etag", model.NewValue(o.Value+1, v.Size+1).ETag)
		}
		req.ContentLength = v.Size
		if v.Size > 0 {
			req.Body = io.NopCloser(v.Reader())
		}
	case model.NodePost:
		h.Set("X-Object-Meta-Post", o.Value.String())
		setExpiry(h, "X-Delete-At", o.DeleteAt)
		if o.Type != 0 {
			h.Set("Content-Type", o.Type.ContentType())
		}
	case model.NodeDelete:
		setExpiry(h, "X-If-Delete-At", o.IfDeleteAt)
	case model.RowPut:
		h.Set("X-Size", strconv.FormatInt(rowSize(o), 10))
		h.Set("X-Content-Type", rowType(o).ContentType())
		h.Set("X-Etag", o.Value.String())
		if o.TypeStamp != "" {
			h.Set("X-Content-Type-Timestamp", o.TypeStamp)
			h.Set("X-Meta-Timestamp", o.MetaStamp)
		}
	case model.RowMerge:
		body := mergeBody(o)
		req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	case model.DBPost:
		h.Set("X-Container-Meta-Post", o.Value.String())
	case model.RowList:
		req.URL.RawQuery = "format=json"
	}
}

// valueHeader identifies the value of an object's body. Unlike the content type and user
// metadata, it can be set only together with the body.
const valueHeader = "X-Object-Sysmeta-Value"

func setExpiry(h http.Header, name string, at int64) {
	if at != 0 {
		h.Set(name, strconv.FormatInt(at, 10))
	}
}

func rowSize(o *model.NodeOp) int64 { return int64(uint64(o.Value) % 1e6) }

// rowType returns the value whose content type a write gives to its row.
func rowType(o *model.NodeOp) model.ValueID {
	if o.Type != 0 {
		return o.Type
	}
	return o.Value
}

// mergeBody returns the row in the format that replicators exchange: a list of objects whose
// created_at packs the three timestamps. The second and third are signed hexadecimal
// differences from the previous one, in ticks.
func mergeBody(o *model.NodeOp) []byte {
	data, contentType, metadata := o.Stamps()
	created := data.Internal()
	if o.TypeStamp != "" {
		created += fmt.Sprintf("%+x%+x", contentType.Ticks()-data.Ticks(), metadata.Ticks()-contentType.Ticks())
	}
	body, err := json.Marshal([]map[string]any{{
		"name": string(o.Name), "created_at": created, "size": rowSize(o), "content_type": rowType(o).ContentType(),
		"etag": o.Value.String(), "deleted": 0, "storage_policy_index": 0,
	}})
	if err != nil {
		panic(err) // strings and numbers always encode
	}
	return body
}

// valueSize returns the size of a value, which readers can derive from its ID.
func valueSize(id model.ValueID) int64 {
	if id%7 == 0 {
		return 0
	}
	return int64(uint64(id) >> 8 % (maxScriptBody + 1))
}

// readResponse records the result of a read. It returns an error if the body was truncated.
func readResponse(o *model.NodeOp, resp *http.Response) error {
	switch {
	case o.Kind == model.NodeGet && resp.StatusCode == http.StatusOK:
		return readObject(o, resp)
	case o.Kind == model.NodeGet && resp.StatusCode == http.StatusNotFound:
		o.SeenStamp = resp.Header.Get("X-Backend-Timestamp")
	case o.Kind == model.DBHead:
		o.SeenStamp = resp.Header.Get("X-Put-Timestamp")
		_ = o.SeenPost.UnmarshalText([]byte(resp.Header.Get("X-Container-Meta-Post"))) // absent: 0
	case o.Kind == model.RowList && resp.StatusCode == http.StatusOK:
		return nodeRows(o, resp)
	}
	_, err := io.Copy(io.Discard, resp.Body)
	return err
}

// readObject reads an object and compares it with its value.
func readObject(o *model.NodeOp, resp *http.Response) error {
	_ = o.Seen.UnmarshalText([]byte(resp.Header.Get(valueHeader)))              // absent: 0, which no value has
	_ = o.SeenPost.UnmarshalText([]byte(resp.Header.Get("X-Object-Meta-Post"))) // absent: 0
	o.SeenType = model.ValueOfType(resp.Header.Get("Content-Type"))
	o.SeenUntil, _ = strconv.ParseInt(resp.Header.Get("X-Delete-At"), 10, 64) // absent: 0
	o.SeenStamp, o.SeenSize, o.SeenETag = resp.Header.Get("X-Timestamp"), resp.ContentLength, strings.Trim(resp.Header.Get("Etag"), `"`)
	v := model.NewValue(o.Seen, valueSize(o.Seen))
	span, err := v.Compare(resp.Body)
	switch {
	case span.Bad >= 0:
		o.Bad = fmt.Sprintf("byte %d does not match value %s: %s", span.Bad, o.Seen, span.Found)
	case err == nil && span.Got != v.Size:
		o.Bad = fmt.Sprintf("received %d bytes, but value %s has %d", span.Got, o.Seen, v.Size)
	}
	return err
}

func nodeRows(o *model.NodeOp, resp *http.Response) error {
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	var lines []struct {
		Name, Hash string
		Type       string `json:"content_type"`
		Modified   string `json:"last_modified"`
	}
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&lines); err != nil {
		o.Bad = fmt.Sprintf("the listing is not valid JSON: %v", err)
		return nil
	}
	for _, l := range lines {
		row := model.NodeRow{Name: model.Name(l.Name), Type: model.ValueOfType(l.Type), Modified: l.Modified}
		_ = row.Value.UnmarshalText([]byte(l.Hash)) // not a value ID: 0, which no row has
		o.Rows = append(o.Rows, row)
	}
	return nil
}
