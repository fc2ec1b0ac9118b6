package console

import (
	"archive/zip"
	"bufio"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"apus/impl/lib/panics"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
	"apus/impl/web"
)

// The limits of an archive. Its directory comes last, so the names take memory until then. The content takes none.
const (
	maxArchiveEntries = 100_000
	maxArchiveNames   = 16 << 20 // bytes
)

// omissionsName is the file that lists what an archive lacks.
const omissionsName = "NOT-INCLUDED.txt"

// zip streams the selected objects and folders, or else all of the folder that is shown, as a ZIP archive.
func (v *visit) zip() (*web.Response, error) {
	keys, err := v.selectedKeys()
	if err != nil {
		return nil, err
	}
	title := path.Base("/" + v.param("prefix"))
	if title == "/" {
		title = v.param("bucket")
	}
	r, w := io.Pipe()
	body := &archiveBody{PipeReader: r}
	v.ctx, body.cancel = context.WithCancel(v.ctx)
	body.writer.Go(func() {
		err := io.ErrUnexpectedEOF // after a panic
		defer func() { w.CloseWithError(err) }()
		err = v.writeArchive(w, keys)
	})
	return &web.Response{Status: http.StatusOK, ContentLength: -1, Body: web.Track("a ZIP archive", body), Header: http.Header{
		"Content-Type": {"application/zip"}, "Content-Security-Policy": {contentPolicy},
		"Content-Disposition": {"attachment; filename*=UTF-8''" + swift.Quote(safeName(title)+".zip", "")},
	}}, nil
}

// archiveBody ends its writer when it is closed.
type archiveBody struct {
	*io.PipeReader
	cancel context.CancelFunc
	writer panics.WaitGroup
}

func (b *archiveBody) Close() error {
	b.cancel()
	defer b.writer.Wait()
	return b.PipeReader.Close()
}

// selectedKeys lists all keys first, so that a refusal gets a page and not a broken download.
func (v *visit) selectedKeys() (keys []string, err error) {
	var folders []string
	for _, key := range v.params["objects"] {
		keys = append(keys, decode(key))
	}
	for _, folder := range v.params["folders"] {
		folders = append(folders, decode(folder))
	}
	if keys == nil && folders == nil {
		folders = []string{v.param("prefix") + v.param("search")}
	}
	if folders == nil { // otherwise a listing finds that the bucket is missing
		if _, err := v.list(false, 1, "prefix", keys[0]); iamapi.HasCode(err, "NoSuchBucket") {
			return nil, err
		}
	}
	size := 0
	for _, folder := range folders {
		for token, more := "", true; more; more = token != "" {
			l, err := v.list(false, 10*pageSize, "prefix", folder, "continuation-token", token)
			if token = l.NextContinuationToken; err != nil {
				return nil, err
			}
			for _, e := range l.Entries {
				keys, size = append(keys, e.Key), size+len(e.Key)
			}
			if len(keys) > maxArchiveEntries || size > maxArchiveNames {
				return nil, refusal(http.StatusBadRequest, "An archive can have "+formatCount(maxArchiveEntries)+" objects, and 16 MiB of names. Download smaller folders, or use an S3 client.")
			}
		}
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return key == "" || key == v.param("prefix") }) // the folder itself
	if len(keys) == 0 {
		return nil, refusal(http.StatusNotFound, "There is nothing to download.")
	}
	return keys, nil
}

// writeArchive skips the objects that have been deleted meanwhile, or that the user may not read, and lists them in the archive.
// After any other error the archive is incomplete, and the browser reports a failed download.
func (v *visit) writeArchive(to io.Writer, keys []string) error {
	buffer := bufio.NewWriterSize(to, 64<<10)
	archive := zip.NewWriter(buffer)
	// Some readers cannot find the end of a stored entry whose size follows it. Deflate's uncompressed blocks cost nothing.
	blocks, _ := flate.NewWriter(nil, flate.NoCompression) // the level is valid
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		blocks.Reset(w)
		return blocks, nil
	})
	relative := []string{omissionsName}
	for _, key := range keys {
		relative = append(relative, strings.TrimPrefix(key, v.param("prefix")))
	}
	names := archiveNames(relative)
	var omissions strings.Builder
	for i, key := range keys {
		err := v.addToArchive(archive, key, names[i+1])
		if iamapi.HasCode(err, "NoSuchKey") || iamapi.HasCode(err, "AccessDenied") {
			fmt.Fprintf(&omissions, "%s: %s\n", visible(key), describe(err).Code)
		} else if err != nil {
			return err
		}
	}
	if omissions.Len() > 0 {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: names[0], Method: zip.Deflate, Modified: v.now()})
		if err == nil {
			_, err = io.WriteString(w, omissions.String())
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), buffer.Flush())
}

func (v *visit) addToArchive(archive *zip.Writer, key, name string) error {
	resp, err := v.open(s3Request{method: http.MethodGet, bucket: v.param("bucket"), key: key})
	if err != nil {
		return err
	}
	defer resp.Body.Close() // only read from
	h := &zip.FileHeader{Name: name, Method: zip.Deflate}
	h.Modified, _ = http.ParseTime(resp.Header.Get("Last-Modified")) // every object has one
	if strings.HasSuffix(name, "/") && resp.ContentLength != 0 {     // a directory cannot have content
		h.Name += folderContent
	}
	w, err := archive.CreateHeader(h)
	if err != nil {
		return err
	}
	n, err := io.Copy(w, resp.Body)
	if err == nil && resp.ContentLength >= 0 && n != resp.ContentLength {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// maxFileName leaves room for a number within the 255 bytes of most file systems.
const maxFileName = 240

// folderContent is the file for the content of a key that ends in a slash.
const folderContent = "_content"

var (
	unsafeCharacters = regexp.MustCompile(`[\\:*?"<>|\p{Cc}\x{202a}-\x{202e}\x{2066}-\x{2069}]`)
	windowsDevice    = regexp.MustCompile(`(?i)^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)`)
)

// safeName returns a name that is one ordinary file or directory on every system. Windows ignores final dots and spaces.
func safeName(name string) string {
	name = unsafeCharacters.ReplaceAllString(strings.ToValidUTF8(name, "_"), "_")
	if extension := path.Ext(name); len(name) > maxFileName {
		extension = extension[max(0, len(extension)-16):]
		name = strings.ToValidUTF8(name[:maxFileName-len(extension)]+extension, "")
	}
	if name == "" || strings.TrimRight(name, ". ") != name {
		name += "_"
	}
	if windowsDevice.MatchString(name) {
		name = "_" + name
	}
	return name
}

// archiveNames returns a path within the archive's directory for each key. No two files have the same one, whatever their case,
// and no file has that of a directory.
func archiveNames(keys []string) []string {
	names, taken := make([]string, len(keys)), map[string]int{}
	for i, key := range keys {
		trimmed, isFolder := strings.CutSuffix(key, "/")
		parts := strings.Split(trimmed, "/")
		for j := range parts {
			parts[j] = safeName(parts[j])
		}
		if names[i] = strings.Join(parts, "/"); isFolder {
			names[i] += "/"
			taken[strings.ToLower(names[i])+folderContent] = 1
		}
		lower := strings.ToLower(names[i])
		for end := strings.LastIndexByte(lower, '/'); end > 0 && taken[lower[:end]] == 0; end = strings.LastIndexByte(lower[:end], '/') {
			taken[lower[:end]] = 1
		}
	}
	for i, name := range names {
		if strings.HasSuffix(name, "/") {
			continue
		}
		first, extension := strings.ToLower(name), path.Ext(name)
		for taken[strings.ToLower(names[i])] > 0 {
			taken[first]++
			names[i] = fmt.Sprintf("%s (%d)%s", strings.TrimSuffix(name, extension), taken[first], extension)
		}
		taken[strings.ToLower(names[i])] = 1
	}
	return names
}
