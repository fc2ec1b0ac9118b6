package check

import (
	"strings"
	"testing"

	"apus/sim/model"
)

func TestCompleteListings(t *testing.T) {
	list := func(h hist, at int, query string, entries ...string) *model.Op {
		o := h.op(model.ContainerGet, at, at+1, 200)
		o.Object, o.Req.Query, o.Resp.Rows = "", query, []model.Row{}
		for _, e := range entries {
			row := model.Row{Name: model.Name(e)}
			if strings.HasSuffix(e, "/") {
				row = model.Row{Subdir: model.Name(e)}
			}
			o.Resp.Rows = append(o.Resp.Rows, row)
		}
		return o
	}
	page := func(query string, entries ...string) func(hist) {
		return func(h hist) { h.put(1, 2, 1, 201).Object = "m/o"; list(h, 20, query, entries...) }
	}
	impair := func(h hist, from, to int) {
		h.Facts.Impaired = append(h.Facts.Impaired, model.Impairment{Zone: 1, From: h.tick(from).Time().Sub(h.Facts.Epoch), To: h.tick(to).Time().Sub(h.Facts.Epoch)})
	}
	runHistoryCases(t, []historyCase{
		{"listed", page("", "m/o"), ""},
		{"missing", page(""), "skipped"},
		{"after a full page", page("limit=1", "a"), ""},
		{"before the end of a full page", page("limit=1", "z"), "skipped"},
		{"after a short page", page("limit=2", "a"), "skipped"},
		{"after a full page in reverse", page("limit=1&reverse=true", "z"), ""},
		{"within a full page in reverse", page("limit=1&reverse=true", "a"), "skipped"},
		{"before the marker", page("marker=n"), ""},
		{"with another prefix", page("prefix=a"), ""},
		{"in a subdir", page("delimiter=/", "m/"), ""},
		{"its subdir is missing", page("delimiter=/"), "skipped"},
		{"its subdir was on the last page", page("delimiter=/&marker=m/"), ""},
		{"just written", func(h hist) { h.put(1, 2, 1, 201); list(h, 3, "") }, ""},
		{"perhaps deleted", func(h hist) { h.put(1, 2, 1, 201); h.del(4, 5, 503); list(h, 20, "") }, ""},
		{"deleted", func(h hist) { h.put(1, 2, 1, 201); h.del(4, 5, 204); list(h, 20, "", "o") }, "deleted"},
		{"a later fault is no excuse", func(h hist) { h.put(1, 2, 1, 201); impair(h, 10, 30); list(h, 20, "") }, "skipped"},
		{"written during a fault", func(h hist) { h.put(1, 2, 1, 201); impair(h, 0, 3); list(h, 20, "") }, ""},
		{"the same through S3", func(h hist) { h.put(1, 2, 1, 201); impair(h, 0, 3); list(h, 20, "").Req.S3 = true }, "skipped"},
		{"the same after repair", func(h hist) { h.put(1, 2, 1, 201); impair(h, 0, 3); list(h, 80, "") }, "skipped"},
	}, func(h hist) []Violation { h.Facts.Heal = 60 * sec; return CompleteListings(h.History) })
}
