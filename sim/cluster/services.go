package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/impl/host"
	"apus/sim/engine"
)

// Service is a simulated outside service, such as Keystone or a key server.
type Service interface {
	// Start returns once the service is listening. stop ends it and waits for it.
	Start() (stop func(), err error)
	SetDown(down bool)
	SetDelay(d time.Duration)
	SetFailing(failing bool)
}

// ServiceConfig describes an outside service on a machine of its own.
type ServiceConfig struct {
	// Name is the target of the "service-" faults.
	Name string
	// New creates the service. It is called in the order of Config.Services, before Config.Tune.
	// The host has no file system.
	New func(h *host.Host, ip string) (Service, error)
}

type outsideService struct {
	Service
	name  string
	clock *engine.Clock
	stop  func() // nil unless started
}

func (c *Cluster) addServices() error {
	for i, cfg := range c.cfg.Services {
		ip := c.cfg.address(4, i)
		clock := c.world.Clock(0)
		h := &host.Host{Name: cfg.Name, Net: c.net.Process(cfg.Name, ip), Clock: clock, Log: slog.New(slog.DiscardHandler)}
		s, err := cfg.New(h, ip)
		if err != nil {
			return fmt.Errorf("creating %s: %w", cfg.Name, err)
		}
		c.services = append(c.services, &outsideService{Service: s, name: cfg.Name, clock: clock})
	}
	return nil
}

// Service returns the outside service with the given name, or nil.
func (c *Cluster) Service(name string) Service {
	for _, s := range c.services {
		if s.name == name {
			return s.Service
		}
	}
	return nil
}

func (c *Cluster) startServices() (err error) {
	for _, s := range c.services {
		if s.stop, err = s.Start(); err != nil {
			return fmt.Errorf("starting %s: %w", s.name, err)
		}
	}
	return nil
}

func (c *Cluster) stopServices() {
	for _, s := range c.services {
		if s.stop != nil {
			s.stop()
			s.stop = nil
		}
	}
}

func (c *Cluster) applyService(e plan.Event) (func(context.Context) error, error) {
	for _, s := range c.services {
		if s.name != e.Target {
			continue
		}
		set := s.SetDown
		switch e.Kind {
		case "service-error":
			set = s.SetFailing
		case "service-slow":
			set = func(on bool) {
				var delay time.Duration
				if on {
					delay = catalog.ArgsOf(e).Duration("delay")
				}
				s.SetDelay(delay)
			}
		}
		set(true)
		c.faults.counter.Hit(e)
		return func(context.Context) error { set(false); return nil }, nil
	}
	return nil, fmt.Errorf("target %q: this run uses no such outside service", e.Target)
}
