package catalog

import "time"

const (
	ms     = float64(time.Millisecond)
	second = float64(time.Second)
	hour   = float64(time.Hour)
	year   = 365 * 24 * hour
)

// Kinds returns the catalog.
func Kinds() []Kind {
	var all []Kind
	for _, group := range [][]Kind{processKinds(), netKinds(), diskKinds(), ringKinds(), clockKinds(), bootKinds(), serviceKinds()} {
		all = append(all, group...)
	}
	return all
}

// unsynced returns the "mode" argument of every kind that cuts the power of a disk.
func unsynced() Arg {
	return Arg{
		Name: "mode", Type: Choice, Default: "random", Choices: []string{"drop", "keep", "random", "metadata"},
		Doc: "what happens to unsynced writes: all are lost, all survive, a random part survives, torn at sector boundaries, or only names, sizes and attributes survive",
	}
}

func processKinds() []Kind {
	node := Severity{Impairs: true}
	return []Kind{
		{
			Name: "kill", Target: Machine | Process, Peer: Never, Severity: node,
			Doc: "Kills the process, or all processes of a node, as SIGKILL does: nothing is cleaned up, the kernel closes its connections, and its writes stay in the page cache. It is restarted when the fault ends.",
		},
		{
			Name: "restart", Target: Machine | Process, Peer: Never, Severity: node,
			Doc: "Stops the process, or all processes of a node, gracefully as SIGTERM does. It is restarted when the fault ends, or immediately without \"for\".",
		},
		{
			Name: "power-cut", Target: Machine, Peer: Never, Severity: Severity{Impairs: true, Damages: Unsynced},
			Doc:  "Cuts the power of the machine: its peers are not notified, and its disks lose unsynced data. It reboots when the fault ends.",
			Args: []Arg{unsynced()},
		},
		{
			Name: "pause", Target: Machine | Process, Peer: Never, For: Must, Severity: node,
			Doc: "Suspends the process, or all processes of a node, like SIGSTOP or a stalled virtual machine. Connections stay open and their buffers fill up.",
		},
	}
}

func netKinds() []Kind {
	cut := Severity{Impairs: true}
	return []Kind{
		{
			Name: "partition", Target: Machine, Peer: Must, Severity: cut,
			Doc: "Drops packets between the two machines, in the direction of the arrow or in both. Open connections hang, and recover if the fault ends before they time out.",
		},
		{
			Name: "net-latency", Target: Machine, Severity: cut,
			Doc: "Delays the traffic of the machine, or the traffic between two machines.",
			Args: []Arg{
				{Name: "delay", Type: Duration, Default: "50ms", Min: 0, Max: 10 * second, Doc: "added to every packet"},
				{Name: "jitter", Type: Duration, Default: "10ms", Min: 0, Max: 10 * second, Doc: "random delay added on top: its mean in the simulator, its maximum in apus aio"},
			},
		},
		{
			Name: "net-bandwidth", Target: Machine, Severity: cut,
			Doc: "Limits the bandwidth of the machine, or between two machines. Senders block.",
			Args: []Arg{{
				Name: "rate", Type: Bytes, Default: "65536", Min: 1 << 10, Max: 1 << 30, Doc: "bytes per second, in each direction",
			}},
		},
		{
			Name: "net-refuse", Target: Machine | Process, Severity: cut,
			Doc: "New connections to the machine or process are refused; open ones are unaffected.",
		},
		{
			Name: "net-blackhole", Target: Machine | Process, Severity: cut,
			Doc: "New connections to the machine or process get no response until the dialer times out; open ones are unaffected.",
		},
		{
			Name: "net-reset", Target: Machine | Process, Severity: cut,
			Doc: "Connections of the machine or process are reset once they have carried the given number of bytes since the fault began.",
			Args: []Arg{
				{Name: "after", Type: Bytes, Default: "32768", Min: 0, Max: 1 << 30, Doc: "bytes that each connection carries before the reset"},
				{Name: "p", Type: Probability, Default: "1", Min: 0, Max: 1, Doc: "fraction of connections affected"},
			},
		},
	}
}

func diskKinds() []Kind {
	broken := Severity{Impairs: true}
	p := Arg{Name: "p", Type: Probability, Default: "1", Min: 0, Max: 1, Doc: "fraction of operations affected"}
	op := Arg{Name: "op", Type: Choice, Default: "any", Choices: []string{"any", "read", "write", "fsync", "open"}, Doc: "operations affected"}
	files := Arg{Name: "files", Type: Count, Default: "1", Min: 1, Max: 1000, Doc: "number of .data files to damage"}
	path := Arg{Name: "path", Type: Text, Default: "", Doc: "glob of the affected files, relative to the device; all files if omitted"}
	return []Kind{
		{
			Name: "disk-eio", Target: Device, Peer: Never, Severity: broken,
			Doc:  "Operations on the device fail with an input/output error. After a failed fsync the pages are marked clean, as on Linux, and their data is lost.",
			Args: []Arg{op, p, path},
		},
		{
			Name: "disk-full", Target: Device, Peer: Never, Severity: broken,
			Doc: "Writes to the device fail because no space is left.",
		},
		{
			Name: "disk-slow", Target: Device, Peer: Never, Severity: broken,
			Doc:  "Operations on the device take longer.",
			Args: []Arg{{Name: "delay", Type: Duration, Default: "50ms", Min: ms / 10, Max: 30 * second, Doc: "added to each operation"}, op, p},
		},
		{
			Name: "disk-stall", Target: Device, Peer: Never, For: Must, Severity: broken,
			Doc: "Operations on the device hang until the fault ends, then continue.",
		},
		{
			Name: "disk-unmount", Target: Device, Peer: Never, Severity: broken,
			Doc: "The device is unmounted while the daemons run; its mount point is then an empty directory on the root file system. It is remounted, intact, when the fault ends.",
		},
		{
			Name: "disk-dropout", Target: Device, Peer: Never, For: Must, Severity: Severity{Impairs: true, Damages: Unsynced},
			Doc: "The device vanishes from the bus, as with a loose cable, while the daemons keep running: files open on it fail permanently. When the fault ends it is remounted without its unsynced data.",
			Args: []Arg{unsynced(), {
				Name: "mount", Type: Choice, Default: "gone", Choices: []string{"gone", "dead"},
				Doc: "the mount point during the fault: the empty directory underneath, or the dead file system, which returns errors",
			}},
		},
		{
			Name: "disk-writeback", Target: Device, Peer: Never, For: Must, Severity: Severity{Impairs: true, Damages: Unsynced},
			Doc: "The kernel writes back unsynced data early, as under memory pressure, and the device fails those writes. The error is not reported at once: each open file returns it at its next sync. The data stays readable until the fault ends, then it is lost.",
			Args: []Arg{
				{Name: "age", Type: Duration, Default: "100ms", Min: ms, Max: 60 * second, Doc: "age at which data is written back"},
				{Name: "p", Type: Probability, Default: "1", Min: 0, Max: 1, Doc: "fraction of files whose writeback fails"}, path,
			},
		},
		{
			Name: "disk-readonly", Target: Device, Peer: Never, Severity: broken,
			Doc: "The file system of the device becomes read-only, as when ext4 or XFS detects an error.",
		},
		{
			Name: "disk-rot", Target: Device, Peer: Never, For: Never, Severity: Severity{Damages: Content},
			Doc:  "Bits of stored data flip, silently and permanently.",
			Args: []Arg{files},
		},
		{
			Name: "disk-lost-write", Target: Device, Peer: Never, For: Never, Severity: Severity{Damages: Content},
			Doc:  "A write that the device acknowledged is lost: one page of a stored file reads as zeros.",
			Args: []Arg{files},
		},
		{
			Name: "disk-misdirect", Target: Device, Peer: Never, For: Never, Severity: Severity{Damages: Content},
			Doc:  "A write is misdirected: one page of a stored file overwrites a page of another, and is missing from its own.",
			Args: []Arg{files},
		},
		{
			Name: "database-rot", Target: Device, Peer: Never, For: Never, Severity: Severity{Damages: Content},
			Doc: "Account and container databases are corrupted, silently and permanently.",
			Args: []Arg{
				{
					Name: "how", Type: Choice, Default: "page", Choices: []string{"page", "cut", "gone"},
					Doc: "one page is zeroed, the file is truncated, or the file is deleted",
				},
				{Name: "of", Type: Choice, Default: "any", Choices: []string{"any", "accounts", "containers"}, Doc: "which databases"},
				{Name: "files", Type: Count, Default: "1", Min: 1, Max: 1000, Doc: "number of databases to damage"},
			},
		},
		{
			Name: "disk-wipe", Target: Device, Peer: Never, For: Never, Severity: Severity{Impairs: true, Damages: Content},
			Doc: "The device is replaced by an empty one.",
		},
	}
}

func ringKinds() []Kind {
	return []Kind{{
		Name: "ring-change", Target: Device, Peer: Never, For: Must, Severity: Severity{Damages: Places},
		Doc: "Changes the weight of the device in all rings and rebalances, which moves one replica of some partitions. Half of the machines get the new ring files at once, the others when the fault ends.",
		Args: []Arg{{
			Name: "weight", Type: Count, Default: "50", Min: 0, Max: 10000, Doc: "the new weight, where other devices have 100; 0 drains the device, a second 0 removes it, and a later positive weight adds it again",
		}},
	}}
}

func clockKinds() []Kind {
	by := Arg{Name: "by", Type: Duration, Required: true, Min: -hour, Max: hour, Doc: "how far the clock is ahead; negative means behind"}
	return []Kind{
		{
			Name: "clock-skew", Target: Machine, Peer: Never,
			Doc:  "The wall clock of the machine is off by a constant while the fault lasts, then correct again.",
			Args: []Arg{by},
		},
		{
			Name: "clock-step", Target: Machine, Peer: Never, For: Never,
			Doc:  "The wall clock of the machine jumps and stays wrong until the plan ends or another step corrects it. Steps add up.",
			Args: []Arg{by},
		},
	}
}

func bootKinds() []Kind {
	cut := Severity{Impairs: true, Damages: Unsynced}
	return []Kind{
		{
			Name: "boot-clock", Target: Machine, Peer: Never, For: Must, Severity: cut,
			Doc: "Cuts the power of the machine, which reboots at once with a wrong wall clock, as with a dead battery. The clock is corrected in one step when the fault ends.",
			Args: []Arg{
				{Name: "by", Type: Duration, Required: true, Min: -50 * year, Max: 50 * year, Doc: "how far the clock is ahead; negative means behind"},
				unsynced(),
			},
		},
		{
			Name: "boot-disk", Target: Device, Peer: Never, For: Must, Severity: cut,
			Doc: "Cuts the power of the machine, which reboots at once with the device unwritable until the fault ends.",
			Args: []Arg{
				{Name: "state", Type: Choice, Default: "full", Choices: []string{"full", "readonly"}, Doc: "the reason: no space is left, or the file system is mounted read-only"},
				unsynced(),
			},
		},
	}
}

// serviceKinds act on outside services. They impair no machine of the cluster.
func serviceKinds() []Kind {
	return []Kind{
		{
			Name: "service-down", Target: Machine, Peer: Never, For: Must,
			Doc: "The outside service (keystone, keyserver or broker) closes its connections and accepts no new ones. It keeps its data.",
		},
		{
			Name: "service-slow", Target: Machine, Peer: Never, For: Must,
			Doc:  "The outside service responds late.",
			Args: []Arg{{Name: "delay", Type: Duration, Default: "2s", Min: ms, Max: hour, Doc: "added to each request"}},
		},
		{
			Name: "service-error", Target: Machine, Peer: Never, For: Must,
			Doc: "The outside service responds to every request with its protocol's internal error.",
		},
	}
}
