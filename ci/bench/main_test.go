package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/bench/load"
)

func TestMakeHasATargetForEveryBenchmark(t *testing.T) {
	text, err := os.ReadFile("../../Makefile")
	require.NoError(t, err)
	var targets, want []string
	for _, rule := range regexp.MustCompile(`(?m)^(bench-[a-z]+):.*(\n\t.*)*\$\(call bench`).FindAllSubmatch(text, -1) {
		targets = append(targets, string(rule[1]))
	}
	for _, e := range benchmarks() {
		want = append(want, "bench-"+e.name)
	}
	require.ElementsMatch(t, want, targets)
}

func TestInvalidFlags(t *testing.T) {
	for line, want := range map[string]string{
		"aio --rounds 0":                         "must be at least 1",
		"aio --length 0s":                        "must be positive",
		"aio tls":                                "unexpected argument",
		"aio --only GET":                         "--only requires",
		"tls --json":                             "exclude each other",
		"tls --auth http://127.0.0.1:1":          "exclude each other",
		"managed --rows get-2k":                  "matches none",
		"managed --other-modes ssl":              "choose from plain",
		"peer --rows get-2k":                     "choose from put-4k",
		"scale --large 200000":                   "twice --small",
		"sharding --rows 20001":                  "multiples of 1000",
		"limit --cases get-2k":                   "choose from get-4k",
		"limit --contenders apache":              "choose from one-swift",
		"limit --contenders disk --cases get-4k": "none applies",
		"limit --large-mib 17592186044416":       "up to 5120",
		"limit --large-mib 12":                   "multiple of 8",
		"limit --peer http://127.0.0.1:1":        "go together",
		"limit --peer ftp://127.0.0.1 --peer-access-key a --peer-secret-key b": "plain HTTP URL",
	} {
		name, args, _ := strings.Cut(line, " ")
		e := find(name)
		require.ErrorContains(t, load.Execute(t.Context(), name, e.run, strings.Fields(e.flags+" "+args)), want, line)
	}
}
