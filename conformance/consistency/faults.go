package consistency

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Fault is something that a run does to the store, and then undoes.
type Fault struct {
	Name string
	// Begin starts the fault. End is called even if Begin has failed, because that may have had some effect.
	Begin, End func(context.Context) error
}

// commandTimeout limits the time to begin or to end a fault.
const commandTimeout = time.Minute

// injectFaults injects all faults in a random order, again and again, until the context is canceled or one of them fails.
// The last fault has ended when it returns.
func (s *Session) injectFaults(ctx context.Context) {
	o := &s.options
	random := rand.New(rand.NewPCG(o.Seed, uint64(o.Clients)))
	for round := 0; ctx.Err() == nil; round++ {
		for _, i := range random.Perm(len(o.Faults)) {
			switch f := o.Faults[i]; {
			case wait(ctx, o.FaultPause):
				if !s.inject(ctx, f) {
					return
				}
			case round == 0:
				now := s.elapsed()
				s.addOutage(Outage{Fault: f.Name, Begin: now, End: now, Error: "the workload ended before this fault could begin"})
			}
		}
	}
}

// inject lets one fault last for its duration, and reports whether it could begin and end it.
func (s *Session) inject(ctx context.Context, f Fault) bool {
	do := func(step func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandTimeout)
		defer cancel()
		err := step(ctx)
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("a command did not return within %v, and was stopped: %w", commandTimeout, err)
		}
		return err
	}
	outage := Outage{Fault: f.Name, Begin: s.elapsed()}
	err := do(f.Begin)
	if err == nil {
		wait(ctx, s.options.FaultDuration)
	}
	if endErr := do(f.End); endErr != nil {
		err = errors.Join(err, fmt.Errorf("it could not be ended, and MAY STILL BE IN PLACE: %w", endErr))
	}
	if err != nil {
		outage.Error = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	outage.End = s.elapsed()
	s.addOutage(outage)
	return err == nil
}

func (s *Session) addOutage(o Outage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history.Faults = append(s.history.Faults, o)
}

// ShellFault returns a fault that two commands of sh begin and end. Their output goes to standard error.
func ShellFault(begin, end string) Fault {
	shell := func(command string) func(context.Context) error {
		return func(ctx context.Context) error {
			cmd := ownGroup(exec.CommandContext(ctx, "sh", "-c", command))
			cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr // with a pipe, Run would wait for a server that the command starts
			if err := cmd.Run(); err != nil {
				return fmt.Errorf("%q: %w", command, err)
			}
			return nil
		}
	}
	return Fault{Name: begin, Begin: shell(begin), End: shell(end)}
}

// DockerFaultKinds are the faults that [DockerFaults] knows.
var DockerFaultKinds = []string{"kill", "pause", "partition"}

// dockerContainer is the part of the output of "docker container inspect" that the faults need.
type dockerContainer struct {
	State           struct{ Running bool }
	HostConfig      struct{ AutoRemove bool }
	NetworkSettings struct {
		Networks map[string]struct {
			Aliases    []string
			IPAMConfig struct{ IPv4Address, IPv6Address string } // the addresses that the user has chosen
		}
	}
}

// DockerFaults returns a fault of each kind for a running Docker container. It needs the command docker.
func DockerFaults(ctx context.Context, name string, kinds []string) (faults []Fault, err error) {
	for _, kind := range kinds {
		if !slices.Contains(DockerFaultKinds, kind) {
			return nil, fmt.Errorf("there is no fault %q, only %s", kind, strings.Join(DockerFaultKinds, ", "))
		}
	}
	text, err := docker(ctx, "container", "inspect", "--format", "{{json .}}", "--", name)
	if err != nil {
		return nil, err
	}
	var c dockerContainer
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, err
	} else if !c.State.Running {
		return nil, errors.New("the container is not running")
	}
	for _, kind := range kinds {
		begin, end, err := c.commands(name, kind)
		if err != nil {
			return nil, err
		}
		faults = append(faults, Fault{Name: kind + " " + name, Begin: dockerStep(begin), End: dockerStep(end)})
	}
	return faults, nil
}

// commands returns the arguments of the docker commands that begin and end a kind of fault.
func (c dockerContainer) commands(name, kind string) (begin, end [][]string, err error) {
	networks := c.NetworkSettings.Networks
	_, usesHost := networks["host"]
	switch {
	case kind == "kill" && c.HostConfig.AutoRemove:
		return nil, nil, errors.New("the container was started with --rm, so the fault kill would delete it")
	case kind == "kill":
		return [][]string{{"kill", "--", name}}, [][]string{{"start", "--", name}}, nil
	case kind == "pause":
		return [][]string{{"pause", "--", name}}, [][]string{{"unpause", "--", name}}, nil
	case usesHost || len(networks) == 0:
		return nil, nil, errors.New("the container has no network of its own, which the fault partition needs")
	}
	for _, network := range slices.Sorted(maps.Keys(networks)) {
		settings, connect := networks[network], []string{"network", "connect"}
		for _, alias := range settings.Aliases {
			connect = append(connect, "--alias="+alias)
		}
		if ip := settings.IPAMConfig.IPv4Address; ip != "" {
			connect = append(connect, "--ip="+ip)
		}
		if ip := settings.IPAMConfig.IPv6Address; ip != "" {
			connect = append(connect, "--ip6="+ip)
		}
		begin = append(begin, []string{"network", "disconnect", "--", network, name})
		end = append(end, append(connect, "--", network, name))
	}
	return begin, end, nil
}

func dockerStep(commands [][]string) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		for _, args := range commands {
			_, failure := docker(ctx, args...)
			err = errors.Join(err, failure)
		}
		return err
	}
}

func docker(ctx context.Context, args ...string) ([]byte, error) {
	out, err := ownGroup(exec.CommandContext(ctx, "docker", args...)).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("docker %s: %s", args[0], strings.TrimSpace(string(exit.Stderr)))
	}
	return out, err
}
