package backend

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMIMEBody(t *testing.T) {
	const start = "--b\r\nX-Document: object body\r\n\r\ndata" +
		"\r\n--b\r\nX-Document: object metadata\r\nContent-MD5: 99914b932bd37a50b983c5e7c90ae93b\r\n\r\n{}\r\n--b"
	for twoPhase, end := range map[bool]string{false: "--\r\n", true: "\r\n"} {
		m := MIMEBody{Boundary: "b", TwoPhase: twoPhase}
		footer, err := m.Footer(nil)
		require.NoError(t, err)
		require.Equal(t, start+end, string(m.Preamble())+"data"+string(footer))
	}
	require.Equal(t, "X-Document: put commit\r\n\r\nput_commit_confirmation\r\n--b--", string(MIMEBody{Boundary: "b"}.Commit()))
}

func TestMIMEFooterHasOneCodePointPerByte(t *testing.T) {
	footer, err := MIMEBody{Boundary: "b"}.Footer(http.Header{"X-Object-Meta-\xc3\xa9": {"\xff", "b"}})
	require.NoError(t, err)
	require.Contains(t, string(footer), "{\"X-Object-Meta-\u00c3\u00a9\":\"\u00ff,b\"}")
}
