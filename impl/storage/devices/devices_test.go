package devices_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/sim/disk"
)

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

func section(t *testing.T, text string) (*config.File, *config.Section) {
	t.Helper()
	f, err := config.Parse("[s]\n"+text, "x.conf")
	if err != nil {
		t.Fatal(err)
	}
	return f, f.Section("s")
}

func TestReserve(t *testing.T) {
	st := host.StatFS{Total: 1000, Avail: 100}
	for _, test := range []struct {
		option string
		size   int64
		left   bool
	}{
		{"", 0, true}, {"10%", 0, true}, {"10%", 1, false}, {"10.5 %", 0, false}, {"100%", 0, false},
		{"100", 0, true}, {"100", 1, false}, {"99", 1, false}, {"98", 1, true}, {"0", 100, true}, {"0", 101, false},
	} {
		text := ""
		if test.option != "" {
			text = "fallocate_reserve = " + test.option
		}
		f, s := section(t, text)
		c := devices.ReadConfig(s)
		if err := f.Err(); err != nil {
			t.Errorf("%q: %v", test.option, err)
		}
		if left := c.Reserve.Left(st, test.size); left != test.left {
			t.Errorf("%q, %d bytes more: %v", test.option, test.size, left)
		}
	}
	for _, bad := range []string{"x", "-1", "101%", "%"} {
		f, s := section(t, "fallocate_reserve = "+bad)
		if devices.ReadConfig(s); f.Err() == nil {
			t.Errorf("fallocate_reserve = %s was accepted", bad)
		}
	}
}

func TestUsable(t *testing.T) {
	m := disk.NewMachine(clock{})
	m.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	p := m.Process("test")
	for _, name := range []string{"mounted", "plain", "marked", "not plain"} {
		if err := p.MkdirAll("/srv/node/"+name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	m.Mount("/srv/node/mounted", disk.New("one", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	for _, name := range []string{"/srv/node/marked/.ismount", "/srv/node/file"} {
		f, err := p.OpenFile(name, host.ReadWrite|host.Create, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for option, want := range map[string][]string{"yes": {"marked", "mounted"}, "no": {"marked", "mounted", "plain"}} {
		_, s := section(t, "mount_check = "+option)
		c := devices.ReadConfig(s)
		if got, err := c.Usable(&host.Host{FS: p}); err != nil || !slices.Equal(got, want) {
			t.Errorf("mount_check = %s: %q, %v; not %q", option, got, err, want)
		}
		var log strings.Builder
		got, err := c.UsableOrWarn(&host.Host{FS: p, Log: slog.New(slog.NewTextHandler(&log, nil))})
		if warnings := strings.Count(log.String(), "level=WARN"); err != nil || !slices.Equal(got, want) || warnings != 5-len(want) {
			t.Errorf("mount_check = %s: %q, %v, with log\n%s", option, got, err, &log)
		}
		if err := c.Check(&host.Host{FS: p}, "none"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("absent device: %v", err)
		}
		if err := c.Check(&host.Host{FS: p}, ".."); !errors.Is(err, devices.ErrName) {
			t.Errorf("parent directory: %v", err)
		}
	}
}
