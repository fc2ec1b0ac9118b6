package usercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/impl/client/s3"
	"apus/impl/host"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/apply"
)

// applyOptions are the flags of "apus apply".
type applyOptions struct {
	prune, dryRun bool
	wait          time.Duration
}

const applyHelp = `Make the buckets, users, groups, roles, policies, keys and targets of an account match a YAML file.
It prints its plan, and then makes the changes. A setting in the file replaces the stored one. What the file
omits stays, unless --prune is given. Buckets and objects are never deleted. "apus export" prints such a file.

`

func (s *session) applyCommand() *cobra.Command {
	c := s.command("apply FILE", "Make buckets, users and policies match a YAML file", (*session).applyFile, func(f *pflag.FlagSet) {
		f.BoolVar(&s.apply.prune, "prune", false, "also remove what the file's sections lack, except for buckets")
		f.BoolVar(&s.apply.dryRun, "dry-run", false, "only print the plan")
		f.DurationVar(&s.apply.wait, "wait", 0, "wait this long for a cluster that is starting, such as 5m")
	})
	c.Long, c.Example = applyHelp, "  apus apply store.yaml --dry-run\n  apus apply store.yaml --prune"
	return c
}

func (s *session) exportCommand() *cobra.Command {
	return s.command("export", "Print the file for apus apply that describes the account, without secrets", func(s *session, ctx context.Context, _ []string) (report, error) {
		if s.json {
			return report{}, usagef("the file is YAML; omit --json")
		}
		store, err := apply.Connect(ctx, &s.client)
		if err != nil {
			return report{}, err
		}
		return report{}, store.Export(ctx, s.Out)
	})
}

func (s *session) plan(ctx context.Context, name string) (*apply.Plan, error) {
	open := func(name string) (io.ReadCloser, error) { return os.Open(name) }
	file, err := apply.Load(name, apply.Environment{Getenv: s.Getenv, Open: open})
	if err != nil {
		return nil, err
	}
	for end := time.Now().Add(s.apply.wait); ; {
		var plan *apply.Plan
		store, err := apply.Connect(ctx, &s.client)
		if err == nil {
			plan, err = store.Plan(ctx, file, s.apply.prune)
		}
		if !isStarting(err) || time.Now().After(end) || host.Sleep(ctx, time.Second) != nil {
			return plan, err
		}
	}
}

// isStarting reports whether an error may come from a cluster that is not ready yet.
func isStarting(err error) bool {
	refusal, refused := errors.AsType[*iamapi.Error](err)
	return refused && refusal.Status > http.StatusNotImplemented || errors.As(err, new(*net.OpError)) || s3.IsTransient(err)
}

func (s *session) applyFile(ctx context.Context, args []string) (report, error) {
	plan, err := s.plan(ctx, args[0])
	if errors.As(err, new(*apply.FileError)) {
		return report{}, usagef("nothing has been changed:\n%w", err)
	} else if err != nil {
		return report{}, fmt.Errorf("nothing has been changed: %w", err)
	}
	changes := plan.Changes()
	for _, c := range changes {
		if !s.json {
			_, _ = fmt.Fprint(s.Out, row(c.String()))
		}
	}
	text := fmt.Sprintf("Changes made: %d.\n", len(changes))
	switch {
	case len(changes) == 0:
		text = "The store matches the file.\n"
	case s.apply.dryRun:
		text = fmt.Sprintf("Changes planned: %d. Nothing has been changed.\n", len(changes))
	default:
		if err = plan.Run(ctx); err != nil && ctx.Err() != nil {
			err = errors.New("interrupted; apply the file again for the remaining changes")
		}
	}
	if n := len(plan.Unlisted); n > 0 {
		text += row(fmt.Sprintf("Not in the file, and kept without --prune: %d (%s), and omitted settings.", n, strings.Join(append(plan.Unlisted[:min(n, 5):min(n, 5)], "…")[:min(n, 6)], ", ")))
	}
	return report{map[string]any{"Changes": changes, "Applied": !s.apply.dryRun, "Unlisted": append([]string{}, plan.Unlisted...)}, text}, err
}
