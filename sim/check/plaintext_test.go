package check

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/model"
)

func TestPlaintext(t *testing.T) {
	put, post := model.NewValue(model.NewValueID(1, 0, 0), 100), model.NewValueID(1, 0, 1)
	h := &model.History{Values: map[model.ValueID]model.Value{put.ID: put}, Ops: []*model.Op{{Kind: model.ObjectPut}, {Kind: model.ObjectPost}}}
	h.Ops[0].Req.Value, h.Ops[1].Req.Value = put.ID, post
	body := make([]byte, 64)
	_, _ = model.Content(put.ID).ReadAt(body, 3)
	for _, tt := range []struct{ file, data, want string }{
		{"log", string(body), "body"},
		{"log", "X-Object-Meta-Color", "metadata"},
		{"log", post.String(), "metadata"},
		{"a.db", "a" + put.ETag + "0", "etag"},
		{"a.db.pending", put.ETag, "etag"},
		{"log", put.ID.ContentType(), ""},
		{"log", "X-Object-Sysmeta-Symlink-Target-Etag " + put.ETag, ""},
	} {
		for shift := range valueDigits {
			data := strings.Repeat("-", labelReach+shift) + tt.data
			if strings.HasSuffix(tt.file, ".pending") {
				data = ":" + base64.StdEncoding.EncodeToString([]byte(data))
			}
			var p Plaintext
			p.Written(tt.file, []byte(data))
			got := ""
			for _, v := range p.Violations(h) {
				got += v.Kind
			}
			require.Equal(t, tt.want, got, "%q", data)
		}
	}
}
