package clustercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/tools"
)

// consoleRequest is what a proxy asks of its machine's agent: the status, unless it has a Remote.
type consoleRequest struct {
	Remote *Remote `json:"remote"`
	Apply  bool    `json:"apply"`
}

type consoleResponse struct {
	Status   *Status `json:"status"`
	Output   string  `json:"output"`
	Error    string  `json:"error"`
	Revision uint64  `json:"revision"`
}

// Console returns the agent.Config.Console of a directory. It allows what ReadStatus and Remote do, and nothing else.
func Console(h *host.Host, dir agent.Dir) func(context.Context, []byte) (any, error) {
	return func(ctx context.Context, text []byte) (any, error) {
		var request consoleRequest
		var response consoleResponse
		err := json.Unmarshal(text, &request)
		if err != nil {
			return nil, err
		} else if request.Remote == nil {
			response.Status, err = readStatus(ctx, *h, string(dir))
			return response, err
		}
		if response.Output, err = request.Remote.run(ctx, *h, string(dir), request.Apply); err != nil {
			response.Error = err.Error()
		}
		response.Revision = request.Remote.Revision
		return response, nil
	}
}

// ReadStatus returns what "apus cluster status" shows on the machine whose files are in dir. A caller that may not
// read the agent's key gets it from the agent.
func ReadStatus(ctx context.Context, h host.Host, dir string) (*Status, error) {
	if agent.Dir(dir).MayRead(h.FS) {
		return readStatus(ctx, h, dir)
	}
	var response consoleResponse
	if err := agent.Dir(dir).AskAgent(ctx, &h, consoleRequest{}, &response); err != nil {
		return &Status{Settled: true, Problems: []string{err.Error()}}, nil
	}
	return response.Status, nil
}

func readStatus(ctx context.Context, h host.Host, dir string) (*Status, error) {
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
	return r.delegate(ctx, h, dir, false)
}

// Apply runs the command, unless the cluster has changed since Plan.
func (r *Remote) Apply(ctx context.Context, h host.Host, dir string) (string, error) {
	return r.delegate(ctx, h, dir, true)
}

// delegate has the agent run the command, unless the caller may read its key.
func (r *Remote) delegate(ctx context.Context, h host.Host, dir string, apply bool) (string, error) {
	if agent.Dir(dir).MayRead(h.FS) {
		return r.run(ctx, h, dir, apply)
	}
	var response consoleResponse
	if err := agent.Dir(dir).AskAgent(ctx, &h, consoleRequest{r, apply}, &response); err != nil {
		return "", err
	}
	if r.Revision = response.Revision; response.Error != "" {
		return response.Output, errors.New(response.Error)
	}
	return response.Output, nil
}

func (r *Remote) run(ctx context.Context, h host.Host, dir string, apply bool) (string, error) {
	consent := "--dry-run"
	if apply {
		consent = "--yes"
	}
	if !slices.Contains([]string{"drain", "undrain", "replace"}, r.Command) || !strings.Contains(r.Target, ":") || strings.HasPrefix(r.Target, "-") {
		return "", fmt.Errorf("cannot %.32s %.64q; drain, undrain or replace MACHINE:DISK", r.Command, r.Target)
	}
	var out strings.Builder
	s := &session{host: &h, std: tools.Std{Dir: "/", Out: &out, Err: &out}, remote: r}
	err := s.run(ctx, r.Command, []string{consent, "--dir", dir, r.Target})
	return out.String(), err
}
