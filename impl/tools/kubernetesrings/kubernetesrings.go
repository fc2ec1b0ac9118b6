// Package kubernetesrings implements "apus kubernetes-rings", which the Helm chart runs to keep
// the rings in step with a StatefulSet of storage pods.
//
// One ConfigMap holds the rings and their builder files, so a single conditional write
// publishes a change. Its keys are NAME.ring.gz and NAME.builder.gz for each ring, "changed",
// the time of the last change, and "pods", the number of pods that the rings need.
//
// A run makes at most one change, which moves at most one replica of each partition. A pod
// leaves the rings in several runs: they drain its device, and remove it once it is empty.
//
// The command also restarts the pods after a change of the StatefulSet, because Kubernetes offers
// no setting that suits a store. With parallel pod management, a rolling update proceeds while
// another pod is down, and before version 1.34 it ignores minReadySeconds. With ordered
// management, no pod is created again while one with a lower ordinal is down.
package kubernetesrings

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/nodetls"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/tools"
)

const help = `Usage: apus kubernetes-rings [options]

Updates the rings in a ConfigMap so that they use the first NODES pods of a StatefulSet. It runs
in a pod, with that pod's service account. Each run makes at most one change, and only if the
cluster is healthy, so run it periodically. With --stateful-set, it first restarts the pods that
have an outdated revision, one at a time and only while all others are ready. It also marks
their volume claims, and never builds new rings for a marked one.
It connects to the pods as [node-tls] in /etc/swift/swift.conf says, if that file exists.

The exit status is 0 if the rings are up to date, were changed, or must wait for a later run,
1 if they cannot be updated, and 2 for invalid options.

Options:
%s`

// Exit codes.
const (
	exitOK    = 0
	exitError = 1
	exitUsage = 2
)

// swiftDir may hold a swift.conf that says how to connect to the storage pods.
const swiftDir = "/etc/swift"

// pollInterval is the time between attempts with --wait.
const pollInterval = 10 * time.Second

type options struct {
	layout
	apiHost, configMap   string
	apiPort              int
	statefulSet          string
	create, ignoreHealth bool
	propagation, wait    time.Duration
}

func (o *options) flags() *pflag.FlagSet {
	f := pflag.NewFlagSet("kubernetes-rings", pflag.ContinueOnError)
	f.SortFlags = false
	f.StringVar(&o.apiHost, "api-host", "", "address of the Kubernetes API server (required)")
	f.IntVar(&o.apiPort, "api-port", 443, "its port")
	f.StringVar(&o.configMap, "config-map", "", "name of the ConfigMap (required)")
	f.StringVar(&o.pattern, "host", "", "DNS name of the storage pods, with "+placeholder+" for the ordinal (required)")
	f.StringVar(&o.statefulSet, "stateful-set", "", "name of the StatefulSet whose outdated pods to restart, if its update strategy is OnDelete")
	f.IntVar(&o.pods, "pods", 0, "number of storage pods that run (required)")
	f.IntVar(&o.nodes, "nodes", 0, "number of them that store data; the others are drained (default: all)")
	f.IntVar(&o.partPower, "part-power", 10, "partition power")
	f.IntVar(&o.replicas, "replicas", 3, "number of replicas")
	f.IntVar(&o.minPartHours, "min-part-hours", 1, "hours between two changes")
	f.DurationVar(&o.propagation, "propagation", 5*time.Minute, "time within which all pods load a changed ring")
	f.BoolVar(&o.create, "create", false, "build new rings if the ConfigMap does not exist")
	f.BoolVar(&o.ignoreHealth, "ignore-health", false, "rebalance even if the cluster is not healthy, and remove pods that have async pendings")
	f.DurationVar(&o.wait, "wait", 0, "how long to retry a change that must wait")
	return f
}

func (o *options) validate(args []string) error {
	if o.nodes == 0 {
		o.nodes = o.pods
	}
	switch {
	case len(args) > 0:
		return fmt.Errorf("unexpected argument %q", args[0])
	case o.apiHost == "" || o.configMap == "" || o.pods == 0:
		return errors.New("--api-host, --config-map and --pods are required")
	case strings.Count(o.pattern, placeholder) != 1:
		return fmt.Errorf("--host %q must contain %s once", o.pattern, placeholder)
	case o.replicas < 1 || o.nodes < o.replicas || o.pods < o.nodes || o.pods > maxPods:
		return fmt.Errorf("1 <= --replicas (%d) <= --nodes (%d) <= --pods (%d) <= %d must hold", o.replicas, o.nodes, o.pods, maxPods)
	case o.partPower < 1 || o.partPower > maxPartPower:
		return fmt.Errorf("--part-power %d must be from 1 to %d, so that the rings fit into a ConfigMap", o.partPower, maxPartPower)
	case o.minPartHours < 0 || o.propagation < 0:
		return errors.New("--min-part-hours and --propagation must not be negative")
	}
	return nil
}

// Run runs "apus kubernetes-rings".
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	var o options
	f := o.flags()
	err := tools.ParseOptions(f, args)
	if errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintf(std.Out, help, f.FlagUsages())
		return exitOK
	}
	if err == nil {
		err = o.validate(f.Args())
	}
	code := exitUsage
	if err == nil {
		code, err = exitError, run(ctx, h, o, std)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "apus kubernetes-rings: %v\n", err)
		return code
	}
	return exitOK
}

func run(ctx context.Context, h *host.Host, o options, std tools.Std) error {
	api, err := newClient(h, net.JoinHostPort(o.apiHost, strconv.Itoa(o.apiPort)), o.configMap)
	if err != nil {
		return err
	}
	if err := nodetls.AttachDir(h, swiftDir); err != nil {
		return err
	}
	u := updater{options: o, host: h, api: api, out: std.Out}
	for restarted := o.statefulSet != ""; restarted; {
		err = u.retry(ctx, "restart", func() (err error) {
			restarted, err = u.restartOne(ctx)
			return err
		})
	}
	err = errors.Join(err, u.retry(ctx, "change", func() error { return u.update(ctx) }))
	return errors.Join(err, u.markVolumes(ctx))
}

// retry repeats a step for as long as it is postponed and --wait allows.
func (u *updater) retry(ctx context.Context, name string, step func() error) error {
	for watch := host.StartStopwatch(); ; {
		var why reconcile.Wait
		if err := step(); !errors.As(err, &why) {
			return err
		}
		fmt.Fprintf(u.out, "The next %s must wait: %s.\n", name, why)
		if watch.Elapsed()+pollInterval > u.wait {
			return nil
		}
		if err := host.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}
