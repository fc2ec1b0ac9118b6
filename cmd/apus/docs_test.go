//go:build linux && !portable

package main

import (
	"testing"

	"apus/ci/docs"
)

func TestDocs(t *testing.T) { docs.CheckCommands(t, "../..", "apus", rootCommand) }
