package swiftinit

import (
	"slices"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/tools/configurations"
)

// disabled reports whether conf has no section for a daemon that needs one. An invalid file is
// left to the daemon, which reports the error.
func (q request) disabled(d configurations.Daemon, conf string) bool {
	file, err := config.Load(q.host.FS, conf)
	return err == nil && daemon.Kind(d.Name).DisabledBy(file)
}

func (q request) reportDisabled(d configurations.Daemon, conf string) {
	q.errorf("skipping %s: %s has no section [%[1]s]", d.Name, conf)
}

// withoutDisabled removes the daemons that are not running and that all their configurations
// disable, so that they do not make the status or reload of a group fail.
func (q request) withoutDisabled(daemons []configurations.Daemon) []configurations.Daemon {
	return slices.DeleteFunc(daemons, func(d configurations.Daemon) bool {
		confs, _ := d.Find(q.host.FS, q.confDir) // the command reports the error
		enabled := slices.ContainsFunc(confs, func(conf string) bool { return !q.disabled(d, conf) })
		if len(confs) == 0 || enabled || len(q.signal(d, sigNone)) > 0 {
			return false
		}
		for _, conf := range confs {
			q.reportDisabled(d, conf)
		}
		return true
	})
}
