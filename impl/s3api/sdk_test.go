package s3api

import (
	"bufio"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/document"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
)

// TestSDK fails if Amazon's SDK for Go can send an operation, a parameter, a header or an XML element about which
// apus has not decided. The SDK's source has a request of each operation with every member set, so nothing is compiled.
func TestSDK(t *testing.T) {
	dir, supported := sdkDirectory(t), documentedOperations(t)
	files, err := filepath.Glob(filepath.Join(dir, "api_op_*.go"))
	require.NoError(t, err)
	require.Greater(t, len(files), 100)
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/__Key__", "data")
	for _, file := range files {
		name := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file), "api_op_"), ".go")
		isSupported, isDocumented := supported[name]
		if !isDocumented {
			t.Errorf("%s is missing from docs/reference/s3-operations.md", name)
			continue
		}
		r := readSDKRequest(t, dir, name)
		if isSupported {
			r.checkDeclared(t)
			continue
		}
		// The headers are left out, because they could be the only reason for a refusal.
		if got := w.s3(r.method, r.target, ""); got.Status != http.StatusNotImplemented && got.Status != http.StatusMethodNotAllowed {
			t.Errorf("%s is not supported, but %s %s gets %d", name, r.method, r.target, got.Status)
		}
	}
}

// sdkDirectory returns the source of the SDK, in the version with which ci/s3clients tests.
func sdkDirectory(t *testing.T) string {
	const clients, module = "../../ci/s3clients", "github.com/aws/aws-sdk-go-v2/service/s3"
	text, err := os.ReadFile(clients + "/go.mod") // reading it makes an upgrade invalidate the cached result of the test
	require.NoError(t, err)
	version := regexp.MustCompile(regexp.QuoteMeta(module) + ` (v\S+)`).FindSubmatch(text)
	require.NotNil(t, version, "%s/go.mod does not require %s", clients, module)
	out, err := exec.Command("go", "-C", clients, "mod", "download", "-json", module+"@"+string(version[1])).Output()
	require.NoError(t, err, "%s", out)
	var downloaded struct{ Dir string }
	require.NoError(t, json.Unmarshal(out, &downloaded))
	return downloaded.Dir
}

// documentedOperations returns whether the manual calls each of its operations supported, if only partly.
func documentedOperations(t *testing.T) map[string]bool {
	text, err := os.ReadFile("../../docs/reference/s3-operations.md")
	require.NoError(t, err)
	supported := map[string]bool{}
	for _, row := range regexp.MustCompile(`(?m)^\| (.*?) \| (yes|no|partly|with .*?) \|`).FindAllStringSubmatch(string(text), -1) {
		for _, name := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(row[1], -1) {
			supported[name[1]] = row[2] != "no"
		}
	}
	return supported
}

// sdkRequest is the request of an operation, as the SDK has recorded it.
type sdkRequest struct {
	name, method, target string
	header               http.Header
	body                 string
}

func readSDKRequest(t *testing.T, dir, name string) sdkRequest {
	text, err := os.ReadFile(filepath.Join(dir, "request_snapshot", name+".request.snap"))
	if errors.Is(err, fs.ErrNotExist) && name == "SelectObjectContent" { // the SDK records no operation with a stream of events
		text, err = []byte("POST /__Key__?select=&select-type=2\n\n\n"), nil
	}
	require.NoError(t, err)
	line, rest, _ := strings.Cut(string(text), "\n\n")
	r, in := sdkRequest{name: name}, bufio.NewReader(strings.NewReader(rest))
	r.method, r.target, _ = strings.Cut(line, " ")
	if name != "ListBuckets" && name != "ListDirectoryBuckets" { // the SDK has the bucket in the host name
		r.target = "/bucket" + r.target
	}
	header, err := textproto.NewReader(in).ReadMIMEHeader()
	require.NoError(t, err, name)
	body, _ := io.ReadAll(in) // it reads a string
	r.header, r.body = http.Header(header), string(body)
	return r
}

func (r sdkRequest) checkDeclared(t *testing.T) {
	client := filtertest.Request(r.method, r.target)
	c := &call{filter: &filter{settings: &settings{allowMultipart: true}}, client: client, header: r.header, query: client.Query()}
	c.bucket, c.key, _ = strings.Cut(client.Path[1:], "/")
	resource, err := c.resource()
	require.NoError(t, err, r.name)
	require.Contains(t, resource.methods, r.method, r.name)
	op := c.apiOperation(resource)
	require.Equal(t, r.name, op.name)
	for name := range c.query {
		if name != resource.param && name != "x-id" && !slices.Contains(op.params, name) {
			t.Errorf("%s: the parameter %s is missing from apiOperations", r.name, name)
		}
	}
	for name := range r.header {
		if !op.knowsHeader(name) {
			t.Errorf("%s: the header %s is in neither apiOperations nor unsupportedHeaders", r.name, name)
		}
	}
	for _, path := range elementPaths(r.body) {
		text := "<" + strings.Join(path, "><") + ">"
		for _, name := range slices.Backward(path) {
			text += "</" + name + ">"
		}
		if _, err := document.Parse([]byte(text), path[0]); err != nil && !hasErrorCode(err, s3err.NotImplemented) {
			t.Errorf("%s: package document does not know the element %s", r.name, strings.Join(path, "/"))
		}
	}
}

// knowsHeader reports whether a header is declared for this very operation, or as unsupported.
func (op *apiOperation) knowsHeader(name string) bool {
	algorithm, isChecksum := strings.CutPrefix(name, checksumHeaderPrefix)
	switch {
	case !isInstruction(name):
		return name == "Content-Md5" || slices.Contains(contentHeaders, name)
	case isChecksum && !slices.Contains(op.headers, name):
		return slices.Contains(op.headers, checksumHeaderPrefix) && payload.Supported(strings.ToLower(algorithm))
	}
	return listsHeader(commonHeaders, name) || listsHeader(op.headers, name) || whyUnsupported(name) != "" && !strings.HasPrefix(name, "If-")
}

// elementPaths returns the names from the root to each element, or nothing if the text is not XML.
func elementPaths(text string) (paths [][]string) {
	var open []string
	for d := xml.NewDecoder(strings.NewReader(text)); ; {
		switch token, _ := d.Token(); token := token.(type) {
		case nil:
			return paths
		case xml.StartElement:
			open = append(open, token.Name.Local)
			paths = append(paths, slices.Clone(open))
		case xml.EndElement:
			open = open[:len(open)-1]
		}
	}
}
