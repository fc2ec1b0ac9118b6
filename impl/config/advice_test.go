package config

import (
	"slices"
	"strings"
	"testing"
)

func TestAdvice(t *testing.T) {
	const text = `[DEFAULT]
bind_prot = 6200
devices = /srv
log_level = INFO
rsync_module = x
root = %(devices)s
ionice_class = IOPRIO_CLASS_IDLE
set log_level = INFO
[pipeline:main]
pipeline = cache proxy-server
[app:proxy-server]
use = egg:swift#proxy
log_level = DEBUG
devices = /srv
node_timeuot = 3
zzz = 1
workers = 8
db_query_logging = off
[filter:cache]
use = base
[filter:base]
use = egg:swift#memcache
set bind_ports = 1
log_custom_handlers = a.b
node_timeout = 1
tries = 2
[object-replicator]
concurency = 1
[proxy-server:policy:1]
node_timeot = 1
`
	f, err := Parse(text, "proxy.conf")
	if err != nil {
		t.Fatal(err)
	}
	filters, app, err := f.Pipeline()
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"bind_port", "devices", "log_level", "node_timeout"} {
		app.Options.Lookup(key)
	}
	filters[0].Options.Lookup("tries")
	want := []string{
		"proxy.conf line 2: [DEFAULT] bind_prot is not known; did you mean bind_port?",
		"proxy.conf line 7: [DEFAULT] ionice_class has no effect here: set IOSchedulingClass of the service",
		"proxy.conf line 8: [DEFAULT] set log_level is ignored, because set and get apply only in pipeline sections",
		"proxy.conf line 13: [app:proxy-server] log_level is ignored, because [DEFAULT] also sets it; write: set log_level = DEBUG",
		"proxy.conf line 15: [app:proxy-server] node_timeuot is not known; did you mean node_timeout?",
		"proxy.conf line 16: [app:proxy-server] zzz is not known to this daemon",
		"proxy.conf line 23: [filter:base] set bind_ports is not known; did you mean bind_port?",
		"proxy.conf line 24: [filter:base] log_custom_handlers has no effect here: Python functions cannot be loaded",
		"proxy.conf line 25: [filter:base] node_timeout is ignored here; it belongs in [app:proxy-server]",
		"proxy.conf line 30: [proxy-server:policy:1] node_timeot is not known; did you mean node_timeout?",
	}
	got := f.Advice("app:proxy-server", "filter:cache")
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// A value that is interpreted differently than intended is reported with its line.
func TestDoubts(t *testing.T) {
	f, err := Parse(`[DEFAULT]
mount_check = ture
replication_server = off
disable_fallocate =
[pipeline:main]
pipeline = x
[app:x]
use = egg:swift#object
set keep_cache_private = "yes"
keep_cache_slo_manifest = None
set log_level = FINE
[object-updater]
devices = x
`, "object.conf")
	if err != nil {
		t.Fatal(err)
	}
	_, app, err := f.Pipeline()
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"mount_check", "replication_server", "disable_fallocate", "keep_cache_private", "keep_cache_slo_manifest", "absent"} {
		if app.Options.Bool(key, false) {
			t.Errorf("%s is true", key)
		}
	}
	updater := f.Section("object-updater")
	updater.Bool("mount_check", true)
	updater.Lookup("devices")
	updater.Doubt("devices", "nothing")
	app.Options.Lookup("log_level")
	app.Options.Doubt("log_level", "INFO")
	app.Options.Doubt("absent", "nothing")
	want := []string{
		"object.conf line 2: [DEFAULT] mount_check = ture is treated as false; write true or false",
		`object.conf line 9: [app:x] set keep_cache_private = "yes" is treated as false; write true or false`,
		"object.conf line 11: [app:x] set log_level = FINE is treated as INFO",
		"object.conf line 13: [object-updater] devices = x is treated as nothing",
	}
	if got := f.Advice("app:x", "object-updater"); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestMisspelt(t *testing.T) {
	f, err := Parse("[app:object-server]\n[object-server]\n[object-updatr]\n[object-auditor]\n[somebody-elses]\n[filter:x]\n", "object.conf")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"object.conf: ignoring unknown section [object-server]; did you mean [app:object-server]?",
		"object.conf: ignoring unknown section [object-updatr]; did you mean [object-updater]?",
	}
	if got := f.Misspelt([]string{"object-updater", "object-auditor"}); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestSwiftAdvice(t *testing.T) {
	sw, err := readSwift(t, strings.ReplaceAll(`[swift-hash]
Swift_Hash_Path_Suffix = x # secret
swift_hash_path_prefx = y
swift_hash_path_prefix\u00a0= y
[swift-constraints]
max_metacount = 3
max_meta_count = 3
auto_create_account_prefix = .
[storage_policy:0]
name = gold
[storage-policy:0]
name = gold
default = yess
diskfile_module = egg:swift#replication.fs
`, `\u00a0`, "\u00a0"))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"swift.conf line 2: [swift-hash] swift_hash_path_suffix contains an inline comment, which is part of the value; comments need lines of their own",
		"swift.conf line 3: [swift-hash] swift_hash_path_prefx is not known; did you mean swift_hash_path_prefix?",
		"swift.conf line 4: [swift-hash] swift_hash_path_prefix\u00e2 is not known; did you mean swift_hash_path_prefix?",
		"swift.conf line 13: [storage-policy:0] default = yess is treated as false; write true or false",
		"swift.conf line 6: [swift-constraints] max_metacount is not known; did you mean max_meta_count?",
		"swift.conf: [storage_policy:0] is not a section of swift.conf, which has [swift-hash], [swift-constraints], [node-tls] and [storage-policy:N]",
	}
	if !slices.Equal(sw.Advice, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(sw.Advice, "\n"), strings.Join(want, "\n"))
	}
}

func TestDistance(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"abc", "abc", 0}, {"abc", "ab", 1}, {"ab", "abc", 1}, {"abc", "axc", 1}, {"abcd", "acbd", 1}, {"abc", "xyz", 3}, {"", "ab", 2},
	} {
		if got := distance(tt.a, tt.b); got != tt.want {
			t.Errorf("from %q to %q: %d, want %d", tt.a, tt.b, got, tt.want)
		}
	}
}

func TestObsoleteOptionsAndComments(t *testing.T) {
	f, err := Parse("[x]\nmemcache_serialization_support = 2\ncache = used\nlenient = 12 # each\nstrict = 12 # each\nzzz = 1\n", "f")
	if err != nil {
		t.Fatal(err)
	}
	s := f.Section("x")
	s.Lookup("cache")
	if n := s.LenientInt("lenient", 2); n != 2 || f.Err() != nil {
		t.Errorf("LenientInt returns %d and records %v", n, f.Err())
	}
	if s.Int("strict", 2, 0, 99); f.Err() == nil || !strings.Contains(f.Err().Error(), "from 0 to 99; it contains an inline comment") {
		t.Errorf("Int records %v", f.Err())
	}
	advice := f.Advice("x")
	for i, want := range []string{"memcache_serialization_support is obsolete", "lenient = 12 # each is treated as unset", "strict contains", "zzz is not known"} {
		if len(advice) != 4 || !strings.Contains(advice[i], want) || IgnoredBySwift(advice[i]) != (i < 2) {
			t.Fatalf("line %d lacks %q: %q", i, want, advice)
		}
	}
}
