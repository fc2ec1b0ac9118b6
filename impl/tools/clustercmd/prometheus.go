package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
)

const metricsAreOff = `metrics are off; "apus cluster prometheus --enable" turns them on`

func (s *session) prometheusCommand(f *pflag.FlagSet) action {
	enable := f.Bool("enable", false, "first turn the metrics on, with one endpoint on each machine")
	port := f.Int("port", cluster.DefaultMetricsPort, "port of that endpoint")
	disable := f.Bool("disable", false, "turn the metrics off, and print no configuration")
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		switch {
		case *enable && *disable:
			return usagef("--enable and --disable exclude each other")
		case f.Changed("port") && !*enable:
			return usagef("--port needs --enable")
		case *port < 1 || *port > 65535:
			return usagef("--port is %d; it must be from 1 to 65535", *port)
		case *disable:
			_, err := s.setMetricsPort(ctx, c, "prometheus --disable", 0)
			return err
		case !*enable:
			return s.printPrometheus(s.document(ctx, c, agent.Current))
		}
		doc, err := s.setMetricsPort(ctx, c, fmt.Sprint("prometheus --enable --port ", *port), *port)
		if err != nil {
			return err
		}
		return s.printPrometheus(doc)
	})
}

func (s *session) setMetricsPort(ctx context.Context, c *agent.Client, what string, port int) (*cluster.Document, error) {
	doc, err := c.Update(ctx, what, func(next *cluster.Document) error {
		if taken := append(next.Ports(), agent.Port, agent.JoinPort); slices.Contains(taken, port) {
			return fmt.Errorf("the cluster already uses port %d; choose another with --port", port)
		}
		before := next.Spec.Clone()
		next.SetMetricsPort(port)
		next.Revision++
		if err := s.checkOptions(&before, next, c.Self(next), false); err != nil {
			return err
		}
		_, err := c.Check(ctx, &next.Spec) // a machine that is down can only lose its metrics
		return err
	})
	if err == nil { // standard output is for the configuration
		fmt.Fprintln(s.std.Err, `Accepted. The servers reload zone by zone; "apus cluster status" shows when they have.`)
	}
	return doc, err
}

const prometheusHead = `# Prometheus configuration for this cluster. Print it again when machines join or leave.
# Copy alerts.yml to the directory of this file, from /usr/share/apus/monitoring or from docs/monitoring in the source.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: swift
    scrape_interval: 15s
    static_configs:
`

// printPrometheus prints a prometheus.yml. The label instance has the name of the machine, so that alerts name it as the commands do.
func (s *session) printPrometheus(doc *cluster.Document) error {
	var targets strings.Builder
	for _, n := range doc.Nodes {
		if n.State == cluster.Failed {
			continue
		} else if n.OwnConfig {
			fmt.Fprintf(s.std.Err, "warning: %s has its own configuration; set prometheus_port there, and add it to the targets\n", n.Name)
		}
		ports := doc.MetricsPorts(&n)
		for _, port := range ports {
			instance := n.Name
			if len(ports) > 1 {
				instance += fmt.Sprint(":", port)
			}
			fmt.Fprintf(&targets, "      - {targets: [%q], labels: {instance: %q}}\n", net.JoinHostPort(n.IP, strconv.Itoa(port)), instance)
		}
	}
	if targets.Len() == 0 {
		return errors.New(metricsAreOff)
	}
	s.printf("%s%s", prometheusHead, targets.String())
	return nil
}
