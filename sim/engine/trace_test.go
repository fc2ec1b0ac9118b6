package engine

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzAppendQuote(f *testing.F) {
	for _, s := range []string{"", "plain", `a "b" \c\\`, "\"\n\\\n", "\n\"tab\t", "\"é", "\x7f", "~ \xff"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		require.Equal(t, "x"+strconv.Quote(s), string(appendQuote([]byte("x"), s)))
	})
}
