package e2e

import (
	"archive/tar"
	"compress/gzip"
	"crypto/md5"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"apus/ci/tenants"
)

// makeOlder creates archives of the data that another version writes, for TestOlderData:
//
//	unshare -n sh -c 'ip link set lo up; sysctl -w net.ipv4.ip_local_port_range="21000 21060";
//	    go test ./ci/e2e -run TestOlderData -make-older 0123abc=/path/to/that/apus'
//
// The servers' ports are stored in the archive, so they must be outside the usual ephemeral
// port range.
var makeOlder = flag.String("make-older", "", "VERSION=BINARY: write testdata/VERSION-* using that apus binary")

// Each archive is the directory of an older "apus aio" that was stopped, or killed right after
// its last write. The matching .txt file records that version's responses. This version must
// serve the same data.
func TestOlderData(t *testing.T) {
	if *makeOlder != "" {
		version, program, _ := strings.Cut(*makeOlder, "=")
		makeArchive(t, program, "testdata/"+version+"-stopped", syscall.SIGTERM)
		makeArchive(t, program, "testdata/"+version+"-killed", syscall.SIGKILL)
		return
	}
	archives, err := filepath.Glob("testdata/*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("%d archives, %v", len(archives), err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(archive, ".tar.gz")
		t.Run(filepath.Base(name), func(t *testing.T) { checkArchive(t, name, false) })
		if strings.HasSuffix(name, "-stopped") {
			t.Run(filepath.Base(name)+"-strong", func(t *testing.T) { checkArchive(t, name, true) })
		}
	}
}

// checkArchive serves an archive, optionally after making its first policy strongly consistent.
func checkArchive(t *testing.T, name string, strong bool) {
	want, err := os.ReadFile(name + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "aio")
	unpack(t, name+".tar.gz", dir)
	if strong {
		const section = "[storage-policy:0]\n"
		file := filepath.Join(dir, "etc", "swift.conf")
		text, err := os.ReadFile(file)
		before, after, found := strings.Cut(string(text), section)
		if err != nil || !found {
			t.Fatalf("no policy 0 in %s: %v", file, err)
		}
		if err := os.WriteFile(file, []byte(before+section+"consistency = strong\n"+after), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := login(t, startAIO(t, dir))
	if got := dumpAccount(t, s); got != string(want) {
		t.Errorf("got\n%s\nbut the older version returned\n%s", missingLines(got, string(want)), missingLines(string(want), got))
	}
	if voters, _ := filepath.Glob(filepath.Join(dir, "*", "*", "*", "ballots", "containers")); strong != (len(voters) > 0) {
		t.Errorf("strong is %v, but the devices with container voters are %v", strong, voters)
	}
	addBlockChecksums(t, dir)
	if got := dumpAccount(t, s); got != string(want) {
		t.Errorf("with block checksums, got\n%s", missingLines(got, string(want)))
	}
}

// addBlockChecksums runs the auditors of a cluster, which must give its large files block checksums.
func addBlockChecksums(t *testing.T, dir string) {
	confs, _ := filepath.Glob(filepath.Join(dir, "etc", "node*", "object-server.conf"))
	for _, conf := range confs {
		if out, err := exec.Command(bin(t, "apus"), "object-auditor", conf, "--once").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	files, _ := filepath.Glob(filepath.Join(dir, "srv", "*", "*", "objects", "*", "*", "*", "*.data"))
	large := 0
	for _, name := range files {
		if info, err := os.Stat(name); err == nil && info.Size() > 64<<10 {
			large++
			if _, err := syscall.Getxattr(name, "user.swift.metadata_crc32c", nil); err != nil {
				t.Errorf("%s has no block checksums: %v", name, err)
			}
		}
	}
	if large == 0 {
		t.Error("the archive has no large file")
	}
}

// missingLines returns the lines of a that are not in b.
func missingLines(a, b string) string {
	have := strings.Split(b, "\n")
	return strings.Join(slices.DeleteFunc(strings.Split(a, "\n"), func(l string) bool { return slices.Contains(have, l) }), "\n")
}

// storeSampleData stores one of each kind of container and object.
func storeSampleData(t *testing.T, s *session) {
	t.Helper()
	long := strings.Repeat("a body that is too long for the redo log. ", 2500)
	for _, r := range []struct {
		status               int
		method, path, header string
		body                 string
	}{
		{204, "POST", "", "X-Account-Meta-Colour: ü-blue", ""},
		{201, "PUT", "/plain", "X-Container-Meta-Kind: plain|X-Container-Read: .r:*,.rlistings", ""},
		{201, "PUT", "/silver", "X-Storage-Policy: silver", ""},
		{201, "PUT", "/versions", "X-Versions-Enabled: true", ""},
		{201, "PUT", "/old", "", ""},
		{201, "PUT", "/stack", "X-Versions-Location: old", ""},
		{201, "PUT", "/empty", "", ""},
		{201, "PUT", "/gone", "", ""},
		{204, "DELETE", "/gone", "", ""},
		{201, "PUT", "/plain/short", "Content-Type: text/x-own|X-Object-Meta-A: 1", "short"},
		{202, "POST", "/plain/short", "X-Object-Meta-B: 2", ""},
		{201, "PUT", "/plain/long", "Content-Encoding: own", long},
		{201, "PUT", "/plain/" + url.PathEscape("nämé with % & <x>"), "", "odd"},
		{201, "PUT", "/plain/twice", "", "first"},
		{201, "PUT", "/plain/twice", "", "second"},
		{201, "PUT", "/plain/deleted", "", "x"},
		{204, "DELETE", "/plain/deleted", "", ""},
		{201, "PUT", "/plain/ends", "X-Delete-At: 4102444800", "until 2100"},
		{201, "PUT", "/plain/zero", "", ""},
		{201, "PUT", "/silver/one", "", "silver"},
		{201, "PUT", "/versions/v", "", "v1"},
		{201, "PUT", "/versions/v", "", "v2"},
		{204, "DELETE", "/versions/v", "", ""},
		{201, "PUT", "/versions/v", "", "v3"},
		{201, "PUT", "/stack/s", "", "s1"},
		{201, "PUT", "/stack/s", "", "s2"},
		{201, "PUT", "/plain/parts/1", "", "one "},
		{201, "PUT", "/plain/parts/2", "", "two"},
		{201, "PUT", "/plain/static?multipart-manifest=put", "", `[{"path":"/plain/parts/1"},{"path":"/plain/parts/2"}]`},
		{201, "PUT", "/plain/dynamic", "X-Object-Manifest: plain/parts/", ""},
		{201, "PUT", "/plain/link", "X-Symlink-Target: plain/short", ""},
		{201, "PUT", "/plain/last", "", "written right before the end"},
	} {
		if got, _, body := s.do(t, r.method, r.path, r.header, r.body); got != r.status {
			t.Fatalf("%s %s returned %d, want %d: %s", r.method, r.path, got, r.status, body)
		}
	}
}

// do sends a request. The format of headers is "Name: value|Name: value".
func (s *session) do(t *testing.T, method, path, headers, body string) (int, http.Header, string) {
	t.Helper()
	status, header, text, err := (&tenants.Session{Storage: s.storage, Token: s.token}).Try(method, path, headers, body)
	if err != nil {
		t.Fatal(err)
	}
	return status, header, text
}

// dumpedHeaders are the response headers that describe stored state.
var dumpedHeaders = []string{
	"Content-Type", "Content-Length", "Content-Encoding", "Etag", "Last-Modified", "X-Timestamp", "X-Delete-At", "X-Storage-Policy",
	"X-Account-Container-Count", "X-Account-Meta-Colour",
	"X-Container-Object-Count", "X-Container-Bytes-Used", "X-Container-Meta-Kind", "X-Container-Read", "X-Versions-Enabled", "X-Versions-Location",
	"X-Object-Meta-A", "X-Object-Meta-B", "X-Static-Large-Object", "X-Object-Manifest", "X-Object-Version-Id",
}

// perReplicaHeaders are the listing headers that may differ between replicas.
var perReplicaHeaders = []string{"Content-Length", "X-Timestamp"}

// dumpAccount describes everything in the account, one line per request.
func dumpAccount(t *testing.T, s *session) string {
	t.Helper()
	var b strings.Builder
	line := func(method, path string) string {
		status, header, body := s.do(t, method, path, "", "")
		list := strings.Contains(path, "format=json")
		fmt.Fprintf(&b, "%s %s %d", method, path, status)
		for _, h := range dumpedHeaders {
			if v := header.Get(h); v != "" && !(list && slices.Contains(perReplicaHeaders, h)) {
				fmt.Fprintf(&b, " %s=%q", h, v)
			}
		}
		switch {
		case strings.HasPrefix(path, "?"): // the container stats in an account listing are updated asynchronously
			b.WriteString("\n")
		case list:
			fmt.Fprintf(&b, " %s\n", body)
		default:
			fmt.Fprintf(&b, " %x\n", md5.Sum([]byte(body)))
		}
		return body
	}
	names := func(path string) (names []string) {
		var rows []struct{ Name string }
		if body := line("GET", path+"?format=json"); json.Unmarshal([]byte(body), &rows) != nil {
			t.Fatalf("%s lists %s", path, body)
		}
		for _, r := range rows {
			names = append(names, r.Name)
		}
		return names
	}
	for _, c := range names("") {
		for _, o := range names("/" + c) {
			line("GET", "/"+c+"/"+url.PathEscape(o))
		}
	}
	line("GET", "/versions?versions&format=json")
	line("GET", "/plain/static?multipart-manifest=get&format=raw")
	line("GET", "/plain/deleted")
	line("GET", "/gone")
	return b.String()
}

// makeArchive writes name.tar.gz and name.txt.
func makeArchive(t *testing.T, program, name string, end syscall.Signal) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "aio")
	a := launch(t, exec.Command(program, "aio", dir, "--port", "0", "--json"), dir)
	s := login(t, a)
	storeSampleData(t, s)
	s.want(t, 201, "PUT", "/plain/last", "written right before the end")
	text := dumpAccount(t, s)
	if err := a.Process.Signal(end); err != nil {
		t.Fatal(err)
	}
	_ = a.Process.Wait() // termination by a signal is reported as an error
	if err := os.WriteFile(name+".txt", []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	pack(t, dir, name+".tar.gz")
}

const attributeRecord = "SCHILY.xattr."

// pack archives the contents of dir, with extended attributes.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	out, err := os.Create(archive)
	if err != nil {
		t.Fatal(err)
	}
	zip, _ := gzip.NewWriterLevel(out, gzip.BestCompression)
	w := tar.NewWriter(zip)
	err = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == dir || d.Name() == "apus.log" {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		h, err := tar.FileInfoHeader(info, "")
		if err != nil {
			return err
		}
		h.Name, _ = filepath.Rel(dir, name)
		h.Uname, h.Gname, h.Uid, h.Gid, h.Format = "", "", 0, 0, tar.FormatPAX
		h.PAXRecords = map[string]string{}
		if err := eachAttribute(name, func(key, value string) { h.PAXRecords[attributeRecord+key] = value }); err != nil {
			return err
		}
		if err := w.WriteHeader(h); err != nil || !info.Mode().IsRegular() {
			return err
		}
		text, err := os.ReadFile(name)
		if err == nil {
			_, err = w.Write(text)
		}
		return err
	})
	if err := errors.Join(err, w.Close(), zip.Close(), out.Close()); err != nil {
		t.Fatal(err)
	}
}

func eachAttribute(name string, fn func(key, value string)) error {
	keys := make([]byte, 4<<10)
	n, err := unix.Listxattr(name, keys)
	if err != nil {
		return err
	}
	for key := range strings.SplitSeq(string(keys[:n]), "\x00") {
		if !strings.HasPrefix(key, "user.") {
			continue
		}
		value := make([]byte, 64<<10)
		n, err := unix.Getxattr(name, key, value)
		if err != nil {
			return err
		}
		fn(key, string(value[:n]))
	}
	return nil
}

// unpack is the reverse of pack.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	in, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	zip, err := gzip.NewReader(in)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(zip); ; {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		if err == nil {
			err = extract(r, h, filepath.Join(dir, filepath.FromSlash(h.Name)))
		}
		if errors.Is(err, unix.EOPNOTSUPP) {
			t.Skipf("%s does not support extended attributes, which hold object metadata; set TMPDIR to a directory that does", dir)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func extract(r io.Reader, h *tar.Header, name string) error {
	if h.Typeflag == tar.TypeDir {
		return os.Mkdir(name, fs.FileMode(h.Mode).Perm())
	}
	text, err := io.ReadAll(r)
	if err == nil {
		err = os.WriteFile(name, text, fs.FileMode(h.Mode).Perm())
	}
	for key, value := range h.PAXRecords {
		if key, ok := strings.CutPrefix(key, attributeRecord); ok && err == nil {
			err = unix.Setxattr(name, key, []byte(value), 0)
		}
	}
	return err
}
