//go:build linux && !portable

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	"apus/cmd/internal/group"
	"apus/cmd/version"
	"apus/impl/client/iamapi"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/host/real"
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
func localProxy() (endpoint string, keys iamapi.Credentials, err error) {
	endpoint, secret, err := agent.Dir(cluster.DefaultDir).Proxy(real.FS{})
	return endpoint, iamapi.Credentials{AccessKeyID: cluster.AdminAccount + ":" + cluster.AdminUser, SecretAccessKey: secret}, err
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

const (
	followInterval = 500 * time.Millisecond
	// reloadRetry is the time between two attempts to load the same files.
	reloadRetry = 30 * time.Second
)

// follow adds the daemons of a managed node once its agent has written their files, and reloads them when those change.
func follow(ctx context.Context, g *group.Group, dir agent.Dir) error {
	fsys := g.Host(hostName(), "").FS
	for dir.IsMember(fsys) && dir.Wanted(fsys) == "" {
		if host.Sleep(ctx, followInterval) != nil {
			return nil
		}
	}
	loaded := dir.Wanted(fsys) // "" while the operator has the files
	g.WhileReady = func(ctx context.Context, reload func()) {
		var lock host.File
		defer func() {
			if g.AwaitStorageExit(); lock != nil {
				_ = lock.Close() // it has no content
			}
		}()
		for tried, age := loaded, host.StartStopwatch(); ctx.Err() == nil; _ = host.Sleep(ctx, followInterval) {
			if lock == nil {
				lock, _ = dir.LockServers(fsys) // the process before this one may still have it
			}
			switch now := dir.Wanted(fsys); {
			case now == "", now == loaded && lock == nil:
			case now == loaded:
				_ = dir.SetLoaded(fsys, loaded) // the agent reports that they are not, and the next turn tries again
			case now != tried || age.Elapsed() > reloadRetry:
				tried, age = now, host.StartStopwatch()
				reload()
			}
		}
	}
	return addNodes(g, []string{string(dir)})
}
