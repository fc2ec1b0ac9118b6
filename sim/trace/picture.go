package trace

import (
	"bytes"
	"fmt"
	"html"
	"time"

	"apus/faults/plan"
	"apus/sim/check"

	"github.com/anishathalye/porcupine"
)

// Picture is porcupine's visualization of an object whose history is not linearizable.
type Picture struct{ Path, HTML string }

// RenderPicture renders porcupine's visualization of an object's history, annotated with the
// faults.
func RenderPicture(p check.Picture, faults plan.Plan) (Picture, error) {
	var notes []porcupine.Annotation
	for _, e := range faults {
		end := e.At + max(e.For, time.Millisecond)
		notes = append(notes, porcupine.Annotation{
			Tag: e.Target, Start: int64(e.At), End: int64(end), Description: e.Kind, Details: e.String(), BackgroundColor: "#f6c6a0",
		})
	}
	p.Info.AddAnnotations(notes)
	m := p.Model
	m.DescribeState, m.DescribeOperationMetadata = escaped(m.DescribeState), escaped(m.DescribeOperationMetadata)
	var page bytes.Buffer
	if err := porcupine.Visualize(m, p.Info, &page); err != nil {
		return Picture{}, fmt.Errorf("visualizing the history of %s: %w", p.Path, err)
	}
	return Picture{p.Path, page.String()}, nil
}

// escaped wraps a function whose result porcupine inserts into the page as markup.
func escaped(describe func(any) string) func(any) string {
	return func(v any) string {
		switch {
		case describe != nil:
			return html.EscapeString(describe(v))
		case v != nil:
			return html.EscapeString(fmt.Sprint(v))
		}
		return ""
	}
}
