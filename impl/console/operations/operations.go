// Package operations implements the actions on the cluster that the console calls. The iam filter serves and authorizes them at the
// S3 endpoint, like those of IAM, while the console is enabled. Their results are the JSON of this package's types.
//
//	GetClusterStatus            a Status
//	GetTraffic                  the Samples of this proxy
//	GetDiskPlan, ChangeDisk     a Plan for a managed cluster; Change is drain, undrain or replace, Target is MACHINE:DISK,
//	                            and ChangeDisk also takes the plan's Revision
//	GetRequests                 the last Requests of an all-in-one cluster
//	GetSwitches                 its Switches
//	SetNode                     Target is a node's number, and Change is stop or start
//	SetFaults                   Change is a fault plan or its name, or empty
package operations

import (
	"context"
	"net/url"
	"slices"
	"strconv"

	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/iam"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/clustercmd"
)

// Lab is an all-in-one cluster, whose nodes are in the zones of their numbers.
type Lab interface {
	Switches() Switches
	SetNode(n int, running bool) error
	SetFaults(plan string) error
}

// Switches is the state of a Lab.
type Switches struct {
	Running []bool // by node
	Faults  string
}

// Service implements [iam.Operations].
type Service struct {
	host    *host.Host
	dir     string // with swift.conf and the rings
	account string
	lab     Lab // may be nil
	managed bool
	status  statusCache
	traffic recorder
}

var _ iam.Operations = (*Service)(nil)

// New returns a service, which does nothing until it is called. lab may be nil.
func New(h *host.Host, dir, adminAccount string, lab Lab) *Service {
	s := &Service{host: h, dir: dir, account: adminAccount, lab: lab, managed: agent.Dir(dir).IsMember(h.FS)}
	s.status.lock, s.traffic.clock, s.traffic.listsRequests = make(chan struct{}, 1), h.Clock, lab != nil
	return s
}

// AdminAccount implements iam.Operations.
func (s *Service) AdminAccount() string { return s.account }

// Actions implements iam.Operations.
func (s *Service) Actions() []string {
	all := []string{"GetClusterStatus", "GetTraffic"}
	if s.managed {
		all = append(all, "GetDiskPlan", "ChangeDisk")
	}
	if s.lab != nil {
		all = append(all, "GetRequests", "GetSwitches", "SetNode", "SetFaults")
	}
	return slices.Clip(all)
}

// Run implements iam.Operations.
func (s *Service) Run(ctx context.Context, action string, params url.Values, by string) (out any, err error) {
	switch change := params.Get("Change"); action {
	case "GetClusterStatus":
		out, err = s.cachedStatus(ctx)
	case "GetTraffic":
		out = s.traffic.samples()
	case "GetRequests":
		out = s.traffic.lastRequests()
	case "GetSwitches":
		out = s.lab.Switches()
	case "SetFaults":
		err = s.lab.SetFaults(change)
	case "SetNode":
		n, _ := strconv.Atoi(params.Get("Target")) // there is no node 0
		if change != "start" && change != "stop" {
			return nil, iamapi.Errorf("ValidationError", "Change must be start or stop; was %.32q.", change)
		}
		err = s.lab.SetNode(n, change == "start")
		s.status.outdated.Store(true)
	default:
		out, err = s.changeDisk(ctx, params, by, action == "ChangeDisk")
	}
	if err != nil {
		return nil, iamapi.Errorf("OperationFailed", "%v", err)
	}
	return out, nil
}

// Plan is what a change of a disk would do.
type Plan struct {
	Text     string
	Refusal  string // empty if the change is possible
	Revision uint64
}

func (s *Service) changeDisk(ctx context.Context, params url.Values, by string, apply bool) (p Plan, err error) {
	r := &clustercmd.Remote{Command: params.Get("Change"), Target: params.Get("Target"), By: by}
	if apply {
		r.Revision, _ = strconv.ParseUint(params.Get("Revision"), 10, 64) // a wrong one is refused
		p.Text, err = r.Apply(ctx, *s.host, s.dir)
		s.status.outdated.Store(true)
		return p, err
	}
	if p.Text, err = r.Plan(ctx, *s.host, s.dir); err != nil {
		p.Refusal = err.Error()
	}
	p.Revision = r.Revision
	return p, nil
}
