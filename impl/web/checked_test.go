package web

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestCheckAtEnd(t *testing.T) {
	refused := errors.New("refused")
	for _, c := range []struct {
		length int64
		err    error
		want   string
	}{{4, nil, "body"}, {-1, nil, "body"}, {4, refused, "bod"}, {-1, refused, "body"}} {
		body, checks := strings.NewReader("body"), 0
		got, err := io.ReadAll(CheckAtEnd(iotest.OneByteReader(body), c.length, func() error {
			checks++
			require.Zero(t, body.Len(), "the check comes last")
			return c.err
		}))
		require.Equal(t, []any{c.want, c.err, 1}, []any{string(got), err, checks}, c)
	}
}
