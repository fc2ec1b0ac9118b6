package trace

import (
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"apus/sim/check"
)

func TestPictureShowsMarkupAsText(t *testing.T) {
	m := porcupine.Model{Init: func() any { return "" }, Step: func(_, input, _ any) (bool, any) { return true, input }}
	_, info := porcupine.CheckOperationsVerbose(m, []porcupine.Operation{{Input: "<b>", Return: 1, Metadata: "<i>"}}, 0)
	p, err := RenderPicture(check.Picture{Model: m, Info: info}, nil)
	require.NoError(t, err)
	require.Contains(t, p.HTML, `"StateDescription":"\u0026lt;b\u0026gt;"`)
	require.Contains(t, p.HTML, `"Metadata":"\u0026lt;i\u0026gt;"`)
}
