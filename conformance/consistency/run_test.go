package consistency

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/conformance/target"
)

// fakeStore is a store with one container, which has the defect that mode names.
type fakeStore struct {
	sync.Mutex
	mode              string
	s3, exists        bool
	objects, previous map[string]string
	puts              map[string]int // by ETag
	requests          int
}

func (f *fakeStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	f.Lock()
	defer f.Unlock()
	f.requests++
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/a")[1:]+"/", "/")
	key = strings.TrimSuffix(key, "/")
	switch {
	case r.URL.Path == "/auth/v1.0":
		w.Header().Set("X-Auth-Token", "token")
		w.Header().Set("X-Storage-Url", "http://"+r.Host+"/v1/a")
	case key != "" && key != probeKey && f.mode == "down":
		w.WriteHeader(503)
	case key != "":
		f.object(w, r, key, string(body))
	case r.Method == "GET":
		f.list(w, r.FormValue("prefix"))
	case r.Method == "DELETE" && len(f.objects) > 0:
		w.WriteHeader(409)
	default:
		f.exists = r.Method == "PUT"
	}
}

func (f *fakeStore) object(w http.ResponseWriter, r *http.Request, key, body string) {
	value := f.objects[key]
	faulty := key != probeKey && f.requests%5 == 0
	if r.Method == "GET" || r.Method == "HEAD" {
		if faulty && f.mode == string(StaleRead) {
			value = f.previous[key]
		}
		// All PUTs are indefinite in this mode, so only absence can be proved to be outdated.
		if key != probeKey && f.requests%2 == 0 && f.mode == string(BackInTime) {
			value = ""
		}
		if value == "" || f.mode == string(LostWrite) {
			w.WriteHeader(404)
			return
		}
		w.Header().Set("ETag", `"`+etag(value)+`"`)
		if f.mode == string(CorruptBody) {
			value = "!" + value[1:]
		}
		io.WriteString(w, value)
		return
	}
	match, create := strings.Trim(r.Header.Get("If-Match"), `"`), r.Header.Get("If-None-Match") != ""
	if f.mode == "no conditions" && (match != "" || create) {
		w.WriteHeader(501)
		return
	}
	if f.mode != string(Other) && (match != "" && match != etag(value) || create && value != "") {
		w.WriteHeader(412)
		return
	}
	f.previous[key] = value
	delete(f.objects, key)
	if r.Method == "PUT" {
		f.objects[key] = body
		f.puts[etag(body)]++
	}
	switch {
	case faulty && f.mode == "disconnects":
		panic(http.ErrAbortHandler)
	case f.mode == string(BackInTime) && key != probeKey && r.Method == "PUT":
		w.WriteHeader(503)
	case r.Method == "PUT" && !f.s3:
		w.WriteHeader(202)
	case value == "" && !f.s3:
		w.WriteHeader(404)
	}
}

func (f *fakeStore) list(w io.Writer, prefix string) {
	objects := maps.Clone(f.objects)
	if f.mode == string(StaleListing) {
		objects = f.previous
	}
	entry, separator, all := `{"name":%q,"hash":%q}`, ",", "[%s]"
	if f.s3 {
		entry, separator, all = "<Contents><Key>%s</Key><ETag>%q</ETag></Contents>", "", "<ListBucketResult>%s</ListBucketResult>"
	}
	var entries []string
	for key, value := range objects {
		if value != "" && strings.HasPrefix(key, prefix) {
			entries = append(entries, fmt.Sprintf(entry, key, etag(value)))
		}
	}
	fmt.Fprintf(w, all, strings.Join(entries, separator))
}

func TestRun(t *testing.T) {
	for _, c := range []struct {
		api, mode string
		want      Verdict
	}{
		{"swift", "correct", Clean}, {"s3", "correct", Clean}, {"s3", "no conditions", Clean},
		{"swift", "disconnects", Clean}, {"s3", "down", Undecided},
		{"swift", string(StaleRead), Anomalous}, {"swift", string(BackInTime), Anomalous}, {"swift", string(LostWrite), Anomalous},
		{"s3", string(StaleListing), Anomalous}, {"swift", string(CorruptBody), Anomalous}, {"s3", string(Other), Anomalous},
	} {
		t.Run(c.api+" "+c.mode, func(t *testing.T) {
			t.Parallel()
			f := &fakeStore{mode: c.mode, s3: c.api == "s3", objects: map[string]string{}, previous: map[string]string{}, puts: map[string]int{}}
			o := Defaults()
			o.API, o.Conditional, o.Owner, o.Keys = c.api, f.s3, target.User{Name: "a:u", Key: "k"}, 2
			o.pause = time.Millisecond
			// The run ends as after Ctrl-C, at a request count so that the machine's speed does not matter.
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 2 {
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					f.Lock()
					if f.requests > 1500 {
						cancel()
					}
					f.Unlock()
					f.ServeHTTP(w, r)
				}))
				defer server.Close()
				o.Endpoints = append(o.Endpoints, server.URL)
			}
			r, err := Run(ctx, o)
			require.NoError(t, err)
			assert.Equal(t, c.want, r.Verdict, "%s", r)
			if c.want == Anomalous {
				assert.Contains(t, r.String(), "\n"+c.mode+": ")
			}
			assert.Equal(t, c.mode == "down", f.exists, "the container remains")
			assert.Equal(t, f.exists, r.CleanupError != nil)
			for _, n := range f.puts {
				require.Equal(t, 1, n, "a PUT was repeated")
			}
			dir := t.TempDir()
			require.NoError(t, r.Save(dir))
			assert.FileExists(t, filepath.Join(dir, "history.html"))
		})
	}
}

func TestBadOptions(t *testing.T) {
	for want, change := range map[string]func(*Options){
		`--api is "nfs"`:        func(o *Options) { o.API = "nfs" },
		"--endpoint is missing": func(o *Options) { o.Endpoints = nil },
		`--endpoint is "x/y"`:   func(o *Options) { o.Endpoints = []string{"x/y"} },
		"--clients is 0":        func(o *Options) { o.Clients = 0 },
		"--keys is 101":         func(o *Options) { o.Keys = 101 },
		"--duration is 0s":      func(o *Options) { o.Duration = 0 },
		"give --api s3":         func(o *Options) { o.Conditional = true },
	} {
		o := Defaults()
		o.Endpoints = []string{"http://127.0.0.1:8080"}
		change(&o)
		assert.ErrorContains(t, o.Validate(), want)
	}
}
