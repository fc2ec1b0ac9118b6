package scope

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/conformance/target"
)

// store is a transport and a connection that notes the bodies that reach it.
type store struct {
	net.Conn
	received []string
}

func (s *store) RoundTrip(req *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(req.Body)
	s.received = append(s.received, string(body))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

func (s *store) Write(p []byte) (int, error) {
	s.received = append(s.received, string(p))
	return len(p), nil
}

func (s *store) target() *target.Target {
	return &target.Target{
		Owner:  target.User{Storage: &url.URL{Path: "/v1/AUTH_me"}},
		Client: &http.Client{Transport: s},
		Dial:   func(context.Context, string) (net.Conn, error) { return s, nil },
	}
}

type example struct {
	line, header, body string
	sent               bool
}

// check sends each example through both the client and a connection.
func check(t *testing.T, confine func(*target.Target) *target.Target, examples []example) {
	t.Helper()
	for _, x := range examples {
		text := x.line + " HTTP/1.1\r\n"
		if !strings.HasPrefix(x.header, "Host") {
			text += "Host: store:80\r\n"
		}
		text += fmt.Sprintf("%s\r\nContent-Length: %d\r\n\r\n%s", strings.TrimSpace("X-A: b\r\n"+x.header), len(x.body), x.body)
		req, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
		require.NoError(t, err)
		req.RequestURI, req.URL.Scheme, req.URL.Host = "", "http", "store:80"
		s := &store{}
		confined := confine(s.target())
		_, clientErr := confined.Client.Do(req)
		c, err := confined.Dial(t.Context(), "store:80")
		require.NoError(t, err)
		_, connErr := io.WriteString(c, text)
		if x.sent {
			assert.Equal(t, []string{x.body, text}, s.received, "%v: %v", x, errors.Join(clientErr, connErr))
			continue
		}
		assert.Empty(t, s.received, x)
		assert.ErrorIs(t, clientErr, ErrWithheld, x)
		assert.ErrorIs(t, connErr, ErrWithheld, x)
	}
}

func archiveOf(t *testing.T, name string) string {
	var text strings.Builder
	w := tar.NewWriter(&text)
	require.NoError(t, errors.Join(w.WriteHeader(&tar.Header{Name: name}), w.Close()))
	return text.String()
}

func TestSwift(t *testing.T) {
	check(t, New("run7").Swift, []example{
		{"GET /v1/AUTH_me/photos/o", "", "", true},
		{"PUT /info", "", "", true},
		{"PUT /v1/AUTH_me/c-run7/o", "", "x", true},
		{"PUT /v1/AUTH_me/photos/run7", "", "x", false},
		{"PUT /v1/AUTH_me/photos%2Frun7", "", "x", false},
		{"PUT /v1/AUTH_me/c-run7/../photos/o", "", "x", false},
		{"FROB /v1/AUTH_me/photos", "", "", false},
		{"DELETE /v1/AUTH_run7", "", "", true},
		{"DELETE /v1/AUTH_run7/photos", "", "", true},
		{"DELETE /v1/AUTH_me", "", "", false},
		{"DELETE /v1/AUTH_me/?bulk-delete", "", "c-run7/o", false},
		{"PUT /v1/AUTH_other", "", "", false},
		{"POST /v1/AUTH_me", "X-Account-Meta-Run7: x", "", true},
		{"POST /v1/AUTH_me", "X-Account-Meta-Colour: run7", "", false},
		{"POST /v1/AUTH_me", "X-Remove-Account-Quota-Bytes: x", "", false},
		{"COPY /v1/AUTH_me/c-run7/o", "Destination: /d-run7/o", "", true},
		{"COPY /v1/AUTH_me/c-run7/o", "Destination: /photos/run7", "", false},
		{"POST /v1/AUTH_me/c-run7", "X-History-Location: photos", "", false},
		{"POST /v1/AUTH_me/c-run7", "X-Container-Sync-To: //realm/cluster/a/photos", "", false},
		{"POST /v1/AUTH_me?bulk-delete", "", "c-run7/o\n\n/c-run7\n", true},
		{"POST /v1/AUTH_me/c-run7?bulk-delete", "", "c-run7/o\nphotos/o", false},
		{"POST /v1/AUTH_me?bulk-delete", "", " / \r\n", false},
		{"PUT /v1/AUTH_me?extract-archive=tar", "", archiveOf(t, "c-run7/o"), true},
		{"PUT /v1/AUTH_me?extract-archive=tar", "", archiveOf(t, "photos/o"), false},
		{"PUT /v1/AUTH_me?extract-archive=tar.gz", "", "compressed", false},
		{"PUT /v1/AUTH_me/c-run7?extract-archive=tar", "", archiveOf(t, "photos/o"), true},
		{"PUT /v1/AUTH_me/c-run7/o?multipart-manifest=put", "", `[{"path": "/c-run7/s"}, {"data": "eA=="}]`, true},
		{"PUT /v1/AUTH_me/c-run7/o?multipart-manifest=put", "", `[{"path": 5}, {"path": "/photos/s"}]`, false},
		{"PUT /o", "Host: c-run7.AUTH-me.example.net", "", true},
		{"PUT /o", "Host: AUTH-me.example.net", "", false},
	})
}

func TestS3(t *testing.T) {
	own := New("run7")
	release := own.Claim("auth")
	check(t, own.S3, []example{
		{"GET /photos", "", "", true},
		{"PUT /b-run7/o", "", "x", true},
		{"PUT /auth/o", "", "x", true},
		{"PUT /photos", "", "", false},
		{"DELETE /photos/run7", "", "", false},
		{"DELETE /b-run7/../photos/o", "", "", false},
		{"DELETE /", "Host: photos.store", "", false},
		{"POST /v1/AUTH_me/b-run7", "", "", true},
		{"POST /v1/AUTH_me/photos", "", "", false},
		{"PUT /v1/AUTH_me/b-run7", "Authorization: AWS me:signature", "", false},
		{"POST /", "", "Action=ListUsers", true},
		{"POST /", "", "Action=PutUserPolicy&UserName=u-run7&PolicyName=inline", true},
		{"POST /", "", "Action=DeleteUser&UserName=ann", false},
		{"POST /", "", "Action=AddUserToGroup&UserName=u-run7&GroupName=staff", false},
		{"POST /", "", "Action=CreatePolicy&PolicyName=readers", false},
		{"POST /?Action=CreateAccessKey", "", "", false},
	})
	release()
	check(t, own.S3, []example{{"PUT /auth/o", "", "x", false}})
}

func TestRawWrites(t *testing.T) {
	const head = "POST /v1/AUTH_me?bulk-delete HTTP/1.1\r\nHost: store\r\n"
	for text, sent := range map[string]bool{
		"GET /v1/": true,
		"GET /info HTTP/1.1\r\nHost: store\r\n\r\nDELETE /v1/AUTH_me/photos HTTP/1.1\r\nHost: store\r\n\r\n": false,
		"DELETE http://store/v1/AUTH_me/photos HTTP/1.0\r\n\r\n":                                             false,
		head:                               false,
		head + "Content-Length: 9\r\n\r\n": false,
		head + "Transfer-Encoding: chunked\r\n\r\n4\r\nrun7\r\n0\r\n\r\n": true,
		head + "Transfer-Encoding: chunked\r\n\r\n4\r\nrun7\r\n":          false,
	} {
		c, err := New("run7").Swift((&store{}).target()).Dial(t.Context(), "store:80")
		require.NoError(t, err)
		_, err = io.WriteString(c, text)
		assert.Equal(t, sent, err == nil, "%q: %v", text, err)
	}
}
