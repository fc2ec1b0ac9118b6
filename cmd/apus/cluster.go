//go:build linux && !portable

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"unsafe"

	"apus/cmd/internal/usercmd"
	"apus/cmd/version"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/clustercmd"
)

// The systemd units of a managed node.
const (
	agentUnit = "apus-agent.service"
	nodeUnit  = "apus-node.service"
)

// thisMachine implements clustercmd.System.
type thisMachine struct{}

var _ clustercmd.System = thisMachine{}

func (thisMachine) Release() string  { return version.String() }
func (thisMachine) HostName() string { return hostName() }

func (thisMachine) Start(ctx context.Context, dir string, servers bool) (bool, error) {
	if !hasUnits(ctx, dir) {
		return false, nil
	}
	return true, systemctl(ctx, "enable", servers)
}

func (thisMachine) Stop(ctx context.Context, dir string, servers bool) error {
	if !hasUnits(ctx, dir) {
		return nil
	}
	return systemctl(ctx, "disable", servers)
}

// localProxy is usercmd.Environment.Local.
func localProxy() (usercmd.Proxy, error) {
	const dir = agent.Dir(cluster.DefaultDir)
	endpoint, secret, err := dir.Proxy(real.FS{})
	keys := iamapi.Credentials{AccessKeyID: cluster.AdminAccount + ":" + cluster.AdminUser, SecretAccessKey: secret}
	return usercmd.Proxy{Endpoint: endpoint, Keys: keys, Certificate: dir.ProxyCertificate(real.FS{})}, err
}

// hasUnits reports whether systemd runs, and has the units for a directory.
func hasUnits(ctx context.Context, dir string) bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil && dir == cluster.DefaultDir && exec.CommandContext(ctx, "systemctl", "cat", agentUnit).Run() == nil
}

func systemctl(ctx context.Context, verb string, servers bool) error {
	args := []string{verb, "--now", agentUnit}
	if servers {
		args = append(args, nodeUnit)
	}
	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s --now: %w: %s", verb, err, out)
	}
	return nil
}

// hideTokens overwrites the join tokens in the process's command line, which every local user can read. os.Args keeps a copy.
func hideTokens() {
	for i, arg := range os.Args {
		if _, err := cluster.ParseToken(arg); err == nil {
			os.Args[i] = strings.Clone(arg)
			copy(unsafe.Slice(unsafe.StringData(arg), len(arg)), strings.Repeat("x", len(arg))) // on Linux, arg is the kernel's
		}
	}
}
