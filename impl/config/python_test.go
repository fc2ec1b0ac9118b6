package config

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"

	"apus/impl/lib/textfile"
	"apus/impl/swift"
)

func golden(t *testing.T, name string, cases any) {
	t.Helper()
	b, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, cases); err != nil {
		t.Fatal(err)
	}
}

// The golden files record how Python 3.11's ConfigParser parses some texts. configparser.json
// uses the settings of Swift's daemons, which preserve the case of names and interpolate only
// values that contain "%(". plain.json uses the default settings.
func TestAgainstPython(t *testing.T) {
	for name, view := range map[string]func(*File) *File{
		"configparser.json": func(f *File) *File { return f },
		"plain.json":        (*File).Plain,
	} {
		var cases []struct {
			Name, Text, Error string
			Sections          map[string]map[string]string
		}
		golden(t, name, &cases)
		for _, tt := range cases {
			t.Run(name+"/"+tt.Name, func(t *testing.T) {
				got, err := readAll(tt.Text, view)
				if (err != nil) != (tt.Error != "") {
					t.Fatalf("error %v, Python's %q", err, tt.Error)
				}
				if err == nil && !reflect.DeepEqual(got, tt.Sections) {
					t.Errorf("got %q\nPython's %q", got, tt.Sections)
				}
			})
		}
	}
}

// readAll returns every section with its options and those of DEFAULT.
func readAll(text string, view func(*File) *File) (map[string]map[string]string, error) {
	f, err := Parse(text, "test.conf")
	if err != nil {
		return nil, err
	}
	f = view(f)
	out := map[string]map[string]string{}
	for _, name := range f.Sections() {
		s, m := f.Section(name), map[string]string{}
		for _, of := range []*Section{f.Section(defaultSection), s} {
			for key, v := range of.values {
				if v.line > 0 {
					m[key], _ = s.expand(key)
				}
			}
		}
		out[name] = m
	}
	return out, f.Err()
}

// testdata/paste.json records the options that paste.deploy 3.0.1 passes to the first filter
// of some pipelines, loaded as OpenStack Swift loads them.
func TestAgainstPaste(t *testing.T) {
	var cases []struct {
		Name, Text, Use, Error string
		Others, Options        map[string]string
	}
	golden(t, "paste.json", &cases)
	for _, tt := range cases {
		t.Run(tt.Name, func(t *testing.T) {
			files := map[string]string{"main.conf": tt.Text}
			maps.Copy(files, tt.Others)
			f, err := Load(directory{dir: "/etc/swift", files: files}, "/etc/swift/main.conf")
			if err != nil {
				t.Fatal(err)
			}
			filters, _, err := f.Pipeline()
			if tt.Error != "" {
				if err == nil {
					t.Errorf("no error, paste's %s", tt.Error)
				}
				return
			}
			if err != nil || filters[0].Use != tt.Use {
				t.Fatalf("%v, %v; want %s", filters, err, tt.Use)
			}
			got := map[string]string{}
			for _, name := range filters[0].Options.names() {
				if v, ok := filters[0].Options.Lookup(name); ok && name != "use" && name != "here" && name != "__file__" {
					got[name] = v
				}
			}
			if !reflect.DeepEqual(got, tt.Options) || f.Err() != nil {
				t.Errorf("got %q, %v\npaste's %q", got, f.Err(), tt.Options)
			}
		})
	}
}

// The hashes of /a/c/o match those of OpenStack Swift, which reads the secrets as Latin-1 and
// strips Latin-1 white space.
func TestSecretsAsPythonReadsThem(t *testing.T) {
	for name, tt := range map[string]struct{ suffix, hash, err string }{
		"percent":                  {"ab%%cd", "c43b8d0e23cc132479522b5c8bf61617", ""},
		"UTF-8":                    {"gru\u00df", "f36729a6d69111b43f1470d02f52310c", ""},
		"UTF-8 that ends in A0":    {"voil\u00e0", "7a29070d04ef6e49c371c9508a8003e4", ""},
		"no-break space":           {"x\u00a0", "da854be0d2bd7e23cbf0411d0527123a", ""},
		"Latin-1":                  {"gru\xdf", "655269b95e2065ca308f1588c79d8ae8", ""},
		"Latin-1 among its spaces": {"\xa0x\x85", "b0e7a6683527dc7fb92c7b949d29bc37", ""},
		"interpolated":             {"%(other)s!", "cdb79624f34ed8e69007755c4a71d072", ""},
		"template":                 {"%SWIFT_HASH_PATH_SUFFIX%", "", `line 3: [swift-hash] swift_hash_path_suffix = "%SWIFT_HASH_PATH_SUFFIX%": has a percent sign`},
		"lone percent":             {"5%", "", "write %% for one percent sign"},
	} {
		t.Run(name, func(t *testing.T) {
			sw, err := readSwift(t, "[swift-hash]\nOther = \u00e9\nSwift_Hash_Path_Suffix = "+tt.suffix+"\n")
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) || !strings.Contains(err.Error(), "swift.conf") {
					t.Errorf("error %v, want %q", err, tt.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if got := sw.Hasher.Hash(swift.Path{Account: "a", Container: "c", Object: "o"}).String(); got != tt.hash {
				t.Errorf("got %s, Swift's %s", got, tt.hash)
			}
		})
	}
}

func readSwift(t *testing.T, text string) (*Swift, error) {
	t.Helper()
	f, err := Parse(text, "swift.conf")
	if err != nil {
		return nil, err
	}
	return ReadSwift(f)
}

func TestEncodings(t *testing.T) {
	const text = "[swift-hash]\nswift_hash_path_suffix = end\n"
	utf16 := func(order string) string {
		b := strings.Builder{}
		for _, c := range text {
			b.WriteString(strings.NewReplacer("l", string(c), "h", "\x00").Replace(order))
		}
		return b.String()
	}
	for name, tt := range map[string]struct{ text, err string }{
		"byte-order mark":    {"\ufeff" + text, ""},
		"Windows":            {strings.ReplaceAll(text, "\n", "\r\n"), ""},
		"old Mac":            {strings.ReplaceAll(text, "\n", "\r"), ""},
		"UTF-16 little end":  {"\xff\xfe" + utf16("lh"), "is UTF-16; save it as UTF-8"},
		"UTF-16 big end":     {"\xfe\xff" + utf16("hl"), "is UTF-16; save it as UTF-8"},
		"UTF-16 without BOM": {utf16("lh"), "it is UTF-16 without a byte-order mark"},
		"zeros at the end":   {"[a]\nx = 1\n" + strings.Repeat("\x00", 4096), textfile.ErrNUL.Error()},
		"one zero":           {"[a]\nx = 1\x000\n", textfile.ErrNUL.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			sw, err := readSwift(t, tt.text)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) || !strings.Contains(err.Error(), "swift.conf") {
					t.Errorf("error %v, want %q", err, tt.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if got := sw.Hasher.Hash(swift.Path{Account: "a"}).String(); got != "adcd25c0c9dbd898cc3d7bd8332bf39c" { // md5("/aend")
				t.Error(got)
			}
		})
	}
}
