// Command bench runs the benchmarks of apus, from the root of the source tree:
//
//	go run ./ci/bench list           the benchmarks and what they need
//	go run ./ci/bench install NAME   installs the Debian packages that one needs, as root
//	go run ./ci/bench NAME [FLAGS]   runs one; --help lists its flags
//	make bench-NAME ARGS=FLAGS       builds bin/apus, installs and runs
//
// Without a name it runs "aio". The package load is the harness that all benchmarks share.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"apus/ci/bench/beside"
	"apus/ci/bench/container"
	"apus/ci/bench/failover"
	"apus/ci/bench/limit"
	"apus/ci/bench/load"
	"apus/ci/bench/managed"
	"apus/ci/bench/object"
	"apus/ci/bench/peercluster"
	"apus/ci/bench/replicator"
	"apus/ci/bench/scale"
	"apus/ci/bench/sharding"
)

// entry is a benchmark. It has a Go function, a shell command, or both, which then run in this order.
type entry struct {
	name, summary string
	// needs are Debian packages, and the constants root and python.
	needs string
	run   load.Benchmark
	flags string // precede the user's, which override them
	shell string // receives the user's arguments
}

const (
	root   = "root"
	python = "python-swift"
	goTest = `"${GO:-go}" test -run '^$' -timeout 1h `
)

func benchmarks() []entry {
	return []entry{
		{name: "managed", summary: "S3 requests to a managed cluster with its defaults, beside --other or --against", needs: root + " iproute2", run: managed.Speed},
		{name: "events", summary: "the cost and delay of event notifications in a managed cluster, and the draining of a backlog", needs: root + " iproute2", run: managed.Events},
		{name: "idle", summary: "start-up, idle CPU time and logs of a managed cluster; takes 20 minutes", run: managed.Idle},
		{name: "aio", summary: "PUT and GET through a cluster in one process", run: aio},
		{name: "encryption", summary: "64 MiB objects with and without encryption", run: aio, flags: "--encryption --length 1s"},
		{name: "tls", summary: "clusters with and without mutual TLS between their nodes", needs: "memcached", run: aio, flags: "--tls --rounds 7 --length 1s"},
		{name: "consistency", summary: "a strongly and an eventually consistent policy of one cluster", run: aio, flags: "--consistency --rounds 7 --length 400ms"},
		{name: "versioning", summary: "versioned keys beside the binary --versioning, which make builds from the commit FROM", run: aio, flags: "--versioning out/bench-from/apus --rounds 7 --length 1s"},
		{name: "beside", summary: "start-up, idle use, disk space and rates of one process, beside --other", run: beside.Benchmark},
		{name: "import", summary: "apus import against rclone sync, from --other", needs: "rclone", run: beside.Import},
		{name: "failover", summary: "failed requests and latencies while nodes restart or hang", needs: "memcached", run: failover.Benchmark},
		{name: "limit", summary: "apus against nginx and the bare disk", needs: "memcached nginx-light", run: limit.Benchmark},
		{name: "scale", summary: "requests and passes on a device whose inodes do not fit into memory; takes 15 GiB of disk", needs: root + " xfsprogs", run: scale.Benchmark},
		{name: "container", summary: "container and account servers with a million rows", run: container.Benchmark},
		{name: "sharding", summary: "sharding ten million rows under load, and cleaving against Python Swift", needs: python, run: sharding.Benchmark},
		{name: "object", summary: "the object server against Python Swift's", needs: python, run: object.Benchmark},
		{name: "replicator", summary: "a pass of the object replicator against Python Swift's", needs: python, run: replicator.Benchmark},
		{name: "peer", summary: "a cluster against one of Python Swift", needs: python, run: peercluster.Benchmark},
		{
			name: "ec", summary: "peer with erasure coding, and encoding speed against PyECLib", needs: python, run: peercluster.Benchmark,
			flags: "--erasure-coding isa_l_rs_vand", shell: `MEASURE=1 ci/interop/run "${GO:-go}" test -count=1 -v -run TestErasureCodeSpeed ./ci/interop`,
		},
		{name: "iam", summary: "a GET with a cached IAM key and with a configured one, among 100 and 100,000 users", shell: goTest + `-bench CachedKey -benchtime 10s ./impl/iam "$@"`},
		{name: "console", summary: "a console page of a bucket with 100,000 objects and of one with 1,000", shell: goTest + `-bench Browse -benchtime 3s ./impl/console "$@"`},
		{name: "compare", summary: "the Go benchmarks of the hot paths against those of a commit, which make takes from BASE", shell: `ci/bench/compare "$@"`},
	}
}

func main() {
	name, args := "aio", os.Args[1:]
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name, args = args[0], args[1:]
	}
	switch {
	case name == "list":
		for _, e := range benchmarks() {
			if e.needs != "" {
				e.summary += " (needs " + strings.ReplaceAll(e.needs, " ", ", ") + ")"
			}
			fmt.Printf("%-12s %s\n", e.name, e.summary)
		}
	case name == "install" && len(args) == 1:
		find(args[0]).install()
	default:
		e := find(name)
		if e.run != nil && !load.Main(name, e.run, append(strings.Fields(e.flags), args...)) {
			return
		}
		if e.shell != "" {
			execute("bash", append([]string{"-c", e.shell, name}, args...)...)
		}
	}
}

func find(name string) entry {
	i := slices.IndexFunc(benchmarks(), func(e entry) bool { return e.name == name })
	if i < 0 {
		fmt.Fprintf(os.Stderr, "bench: there is no benchmark %q; \"go run ./ci/bench list\" lists them\n", name)
		os.Exit(2)
	}
	return benchmarks()[i]
}

func (e entry) install() {
	for need := range strings.FieldsSeq(e.needs) {
		if need == python {
			execute("ci/interop/install")
		} else if need != root {
			execute("ci/debian", "make bench-"+e.name, need)
		}
	}
}

// execute runs a command, and exits if it fails.
func execute(name string, args ...string) {
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintf(os.Stderr, "bench: %s: %v\n", name, err)
		os.Exit(1)
	}
}
