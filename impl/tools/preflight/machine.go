package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
)

// listener is the address on which a server listens.
type listener struct {
	conf, ip string
	port     int64
}

// conflicts reports whether two servers would bind the same address.
func (a listener) conflicts(b listener) bool {
	wildcards := []string{"", "0.0.0.0", "::"}
	return a.port == b.port && (a.ip == b.ip || slices.Contains(wildcards, a.ip) || slices.Contains(wildcards, b.ip))
}

// checkPort reports a server whose port is already used by another.
func (l *checker) checkPort(kind daemon.Kind, own *config.Section, conf string) {
	if own.Int("servers_per_port", 0, 0, 1<<20) > 0 {
		return // its ports come from the rings
	}
	ip, port := daemon.ListensAt(kind, own)
	current := listener{conf, ip, port}
	for _, before := range l.listeners {
		if current.conflicts(before) {
			l.report.add(samePort, fmt.Sprintf("%s and %s: port %d", before.conf, conf, port))
		}
	}
	l.listeners = append(l.listeners, current)
}

// maxPasswdSize limits the bytes read from /etc/passwd.
const maxPasswdSize = 16 << 20

// checkUser reports a user that is not configured or does not exist. The daemons consult only
// /etc/passwd.
func (l *checker) checkUser(name, conf string) {
	if name == "" {
		l.report.add(noUser, conf)
		return
	}
	text, err := host.ReadFile(l.host.FS, "/etc/passwd", maxPasswdSize)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		l.addError(unreadable, err)
	case !strings.Contains("\n"+string(text), "\n"+name+":"):
		l.report.add(unknownUser, fmt.Sprintf("%s: user = %s", conf, name))
	}
}

// checkExpirers reports an object-expirer.conf that only the systemd unit reads, because the object server's
// file has the section.
func (l *checker) checkExpirers(expirerConfs []string, serverConfs []string) {
	for _, conf := range serverConfs {
		file, err := config.Load(l.host.FS, conf)
		if err == nil && len(expirerConfs) > 0 && file.Has(string(daemon.ObjectExpirer)) {
			l.report.add(twoExpirers, fmt.Sprintf("%s: %s has a section [object-expirer]", expirerConfs[0], conf))
		}
	}
}
