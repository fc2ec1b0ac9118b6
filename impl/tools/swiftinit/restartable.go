package swiftinit

import (
	"context"
	"io"
	"slices"
	"strings"

	"apus/impl/host"
	"apus/impl/tools/configurations"
)

// restartable returns the daemons that could start again with their current configurations. It
// reports the others, which are left running: if stopped, they would stay down until the file
// is fixed.
func (q request) restartable(ctx context.Context, daemons []configurations.Daemon) (good []configurations.Daemon, ok bool) {
	ok = true
	good = slices.DeleteFunc(slices.Clone(daemons), func(d configurations.Daemon) bool {
		blocked := len(q.signal(d, sigNone)) > 0 && !q.canRestart(ctx, d)
		ok = ok && !blocked
		return blocked
	})
	return good, ok
}

// canRestart reports whether a daemon could start again, and prints the reason if not.
func (q request) canRestart(ctx context.Context, d configurations.Daemon) bool {
	found, err := d.Find(q.host.FS, q.confDir)
	if err != nil {
		q.errorf("leaving %s running, because it could not start again: %v", d.Name, err)
		return false
	}
	return !slices.ContainsFunc(d.Choose(found, q.number, false, io.Discard), func(conf string) bool {
		reason := q.testConfig(ctx, d, conf)
		if reason != "" {
			q.errorf("leaving %s running, because it could not start again with %s: %s", d.Name, conf, reason)
		}
		return reason != ""
	})
}

// testConfig runs a daemon with --test-config, and returns the reason if it rejects the
// configuration.
func (q request) testConfig(ctx context.Context, d configurations.Daemon, conf string) string {
	child, err := q.host.Operator.Start(host.Captured, d.Name, conf, "--test-config")
	if err != nil {
		return err.Error()
	}
	output, _ := child.Begun(ctx)
	code, err := child.Wait(ctx)
	switch {
	case err != nil:
		return err.Error()
	case code != 0:
		return strings.TrimSpace("invalid configuration\n" + output)
	}
	return ""
}
