package overlay

import _ "embed" // for the added file

//go:embed simulator.go.txt
var simulatorFile string

// simulator is the variant for binaries that seed their bubbles with a call. They run one
// simulation per process and never block in the kernel.
var simulator = variant{
	added: map[string]string{"runtime/apus_simulator.go": simulatorFile},
	changes: []change{
		{
			file:   "runtime/proc.go",
			anchor: `const haveSysmon = GOARCH != "wasm"`,
			with:   `const haveSysmon = false`,
			why:    "the monitor thread takes processors away after wall-clock intervals",
		}, {
			file:   "runtime/proc.go",
			anchor: `const forcePreemptNS = 10 * 1000 * 1000 // 10ms`,
			with:   `const forcePreemptNS = 1 << 62`,
			why:    "a time slice ends after a wall-clock interval",
		}, {
			file:   "runtime/runtime2.go",
			anchor: "	waitReasonSynctestRun:           true,\n",
			with: "	waitReasonSynctestRun:           true,\n" +
				"	waitReasonSyncMutexLock:         true,\n" +
				"	waitReasonSyncRWMutexRLock:      true,\n" +
				"	waitReasonSyncRWMutexLock:       true,\n",
			why: "a goroutine that waits for a mutex would stop virtual time; no goroutine outside the bubble holds one",
		}, {
			file:   "runtime/stack.go",
			anchor: `	startingStackSize = uint32(round2(int32(avg)))`,
			with:   `	startingStackSize = 16 << 10`,
			why:    "growing the stacks of short-lived goroutines takes 4 % of a run",
		},
	},
}
