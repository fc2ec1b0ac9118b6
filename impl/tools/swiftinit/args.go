package swiftinit

import (
	"path"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/swift/daemons"
	"apus/impl/tools/configurations"
)

// servers returns the daemons that serve requests. They support graceful shutdown.
func servers() []string { return sortedNames(daemons.Daemon.IsServer) }

// background returns Swift's other daemons.
func background() []string { return sortedNames(daemons.Daemon.IsBackground) }

func sortedNames(match func(daemons.Daemon) bool) []string {
	return slices.Sorted(slices.Values(daemons.Names(match)))
}

func isServer(d configurations.Daemon) bool { return slices.Contains(servers(), d.Name) }

// selection is the set of daemons named on a command line.
type selection struct {
	daemons  []configurations.Daemon
	explicit bool     // no group or pattern was used
	unknown  []string // arguments that match no daemon
}

func selectDaemons(words []string) selection {
	all := append(servers(), background()...)
	n := selection{explicit: true}
	for _, word := range words {
		var names []string
		switch {
		case word == "all":
			names = all
		case word == "main":
			names = servers()
		case word == "rest":
			names = background()
		case strings.Contains(word, "*"):
			for _, name := range all {
				if ok, err := path.Match(word+"*", name); ok && err == nil { // patterns match as prefixes
					names = append(names, name)
				}
			}
		default:
			d := configurations.Parse(word)
			if !slices.Contains(all, d.Name) {
				n.unknown = append(n.unknown, word)
				continue
			}
			n.daemons = append(n.daemons, d)
			continue
		}
		n.explicit = false
		if len(names) == 0 {
			n.unknown = append(n.unknown, word)
		}
		for _, name := range names {
			n.daemons = append(n.daemons, configurations.Daemon{Name: name})
		}
	}
	n.daemons = dedupe(n.daemons)
	return n
}

// dedupe removes duplicates, and single configurations of a daemon that is also named without
// one.
func dedupe(daemons []configurations.Daemon) (out []configurations.Daemon) {
	for _, d := range daemons {
		allConfs := configurations.Daemon{Name: d.Name}
		if !slices.Contains(out, d) && (d == allConfs || !slices.Contains(daemons, allConfs)) {
			out = append(out, d)
		}
	}
	return out
}

// split separates the command, which is the last or the first argument, from the daemon names.
func split(args []string) (daemons []string, command string) {
	last := len(args) - 1
	if _, ok := commands()[args[last]]; !ok {
		if _, ok := commands()[args[0]]; ok {
			return args[1:], args[0]
		}
	}
	return args[:last], strings.ReplaceAll(strings.ToLower(args[last]), "_", "-")
}

// reconcilerGuest begins the path of a reconciler's file in the container server's directory.
const reconcilerGuest = "/" + string(daemon.ContainerServer) + "/"

// pidFile returns the PID file under run for a daemon with a configuration under dir.
func pidFile(d configurations.Daemon, dir, run, conf string) string {
	name := strings.TrimPrefix(conf, dir)
	if d.Name == string(daemon.ContainerReconciler) && strings.HasPrefix(name, reconcilerGuest) {
		name = "/" + d.Name + name // PID files are found by the daemon's name
	}
	name = strings.Replace(name, d.Server(), d.Name, 1)
	return run + strings.Replace(name, ".conf", ".pid", 1)
}

// confOf is the inverse of pidFile: it returns the configuration for a PID file.
func confOf(d configurations.Daemon, dir, run, file string) string {
	name := strings.Replace(strings.TrimPrefix(file, run), d.Name, d.Server(), 1)
	if strings.HasPrefix(name, "/"+string(daemon.ContainerReconciler)+reconcilerGuest) {
		name = strings.TrimPrefix(name, "/"+d.Name)
	}
	return dir + strings.Replace(name, ".pid", ".conf", 1)
}
