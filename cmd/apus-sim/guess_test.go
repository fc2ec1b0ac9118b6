package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
	"apus/sim/shrink"
)

func TestGuessesKeepViolatedPath(t *testing.T) {
	result := &engine.Result{Report: &engine.Report{Violations: []engine.Violation{{Check: "model/missing", Path: "o2"}}}}
	c := shrink.Case{Parts: []string{"client 1, request 1: put o1", "client 1, request 2: put o2", "crash 1: kill"}}
	require.Equal(t, []shrink.Case{{Parts: c.Parts[1:2]}, {Parts: c.Parts[1:]}}, guesses(c, result))
}
