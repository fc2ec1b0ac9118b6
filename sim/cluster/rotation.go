package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools"
	simnet "apus/sim/net"
)

// SetRootSecrets gives every machine the root secrets with the given IDs, and restarts the proxies
// one after another. It may be called while faults are applied: a proxy that is down stays down.
func (c *Cluster) SetRootSecrets(ctx context.Context, active string, ids ...string) error {
	e := c.cfg.encryption
	text := fmt.Sprintf("[%s]\n%s\n", e.Keymaster, strings.Join(e.lines(active, ids...), "\n"))
	for _, m := range slices.Concat(c.nodes, c.proxies) {
		write := func(fs host.FS) error { return replaceFile(fs, keymasterPath, text) }
		for err := m.setUp(write); err != nil; err = m.setUp(write) { // as after a power cut
			if time.Sleep(restartPause); ctx.Err() != nil {
				return err
			}
		}
		if p := m.find(string(daemon.ProxyServer)); p != nil {
			if err := p.restart(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func replaceFile(fs host.FS, name, text string) error {
	f, err := fs.OpenFile(name+".new", host.ReadWrite|host.Create|host.Truncate, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return fs.Rename(name+".new", name)
}

func (p *process) current() *incarnation {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.inc
}

// restart restarts the process if it is running, and waits until it is ready or killed.
func (p *process) restart(ctx context.Context) error {
	start := p.deferredStart()
	if p.current() == nil {
		return nil
	}
	if err := p.shutdown(true); err != nil {
		return err
	}
	start()
	if inc := p.current(); inc != nil {
		select {
		case <-inc.ready:
		case <-inc.done:
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w\n%s", inc.name, ctx.Err(), p.machine.log.tail())
		}
	}
	return nil
}

// RunTool runs a command on a storage node or a proxy, and returns its exit code and its output,
// which also goes to the machine's log. When ctx ends, the command is killed as by SIGKILL.
func (c *Cluster) RunTool(ctx context.Context, machineName string, tool tools.Tool, args ...string) (code int, output string) {
	all := c.daemons()
	m := all[slices.IndexFunc(all, func(m *machine) bool { return m.name == machineName })]
	name := m.name + "/tool"
	files, net := m.disks.Process(name), c.net.Process(name, m.ip)
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	kill := func() { net.Fence(simnet.Killed); files.Fence(); cancel() }
	defer kill()
	defer context.AfterFunc(ctx, kill)()
	var out bytes.Buffer
	h := m.host(name, "tool", files, net)
	code = tool(running, h, args, tools.Std{Dir: "/", Out: &out, Err: &out})
	h.Log.Info("command ended", "args", args, "code", code, "output", out.String())
	c.world.Milestone("command", m.name, args[0], code)
	return code, out.String()
}
