package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/tools"
)

// ReadStatus returns what "apus cluster status" shows on the machine whose files are in dir.
func ReadStatus(ctx context.Context, h host.Host, dir string) (*Status, error) {
	s := &session{host: &h, dir: agent.Dir(dir)}
	c, err := agent.NewClient(s.host, s.dir)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return s.gather(ctx, c), nil
}

// Remote is a command that a proxy runs for an administrator. It cannot accept a risk.
type Remote struct {
	Command string // drain, undrain or replace
	Target  string // MACHINE:DISK
	By      string // for the cluster's history
	// Revision is that of the cluster for which the plan was made.
	Revision uint64
}

// Plan returns what the command would print with --dry-run, and sets Revision.
func (r *Remote) Plan(ctx context.Context, h host.Host, dir string) (string, error) {
	return r.run(ctx, h, dir, "--dry-run")
}

// Apply runs the command, unless the cluster has changed since Plan.
func (r *Remote) Apply(ctx context.Context, h host.Host, dir string) (string, error) {
	return r.run(ctx, h, dir, "--yes")
}

func (r *Remote) run(ctx context.Context, h host.Host, dir, consent string) (string, error) {
	if !slices.Contains([]string{"drain", "undrain", "replace"}, r.Command) || !strings.Contains(r.Target, ":") || strings.HasPrefix(r.Target, "-") {
		return "", fmt.Errorf("cannot %.32s %.64q; drain, undrain or replace MACHINE:DISK", r.Command, r.Target)
	}
	var out strings.Builder
	s := &session{host: &h, std: tools.Std{Dir: "/", Out: &out, Err: &out}, remote: r}
	err := s.run(ctx, r.Command, []string{consent, "--dir", dir, r.Target})
	return out.String(), err
}
