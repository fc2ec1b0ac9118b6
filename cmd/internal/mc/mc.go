// Package mc is the part of MinIO's client that compose files run beside a server: it waits for
// the server, creates buckets, makes them public or versioned, and lists and copies objects.
package mc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/host"
)

// Environment is what the commands know of their container.
type Environment struct {
	Getenv func(name string) string
	// Local returns this container's server, which is the alias "local" until that is set.
	Local func(context.Context) (Alias, error)
	Out   io.Writer
}

// UsageError is an error in the command line.
type UsageError struct{ error }

func usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// session is one run of a command.
type session struct {
	Environment
	configDir                                       string
	insecure, recursive, mayExist, versioned, locks bool
}

type command struct {
	names    []string // the present one first
	operands string
	min, max int
	run      func(*session, context.Context, []string) error
}

const many = 1 << 20

func commands() []command {
	return []command{
		{[]string{"alias set", "config host add"}, "ALIAS URL [ACCESS_KEY SECRET_KEY]", 2, 5, (*session).setAlias},
		{[]string{"ready"}, "ALIAS", 0, 1, (*session).awaitReady},
		{[]string{"ping"}, "ALIAS", 0, 1, (*session).ping},
		{[]string{"mb"}, "ALIAS/BUCKET...", 1, many, (*session).makeBuckets},
		{[]string{"anonymous set", "policy set"}, "none|download|upload|public ALIAS/BUCKET[/PREFIX]", 2, 2, (*session).setAnonymous},
		{[]string{"version enable"}, "ALIAS/BUCKET", 1, 1, versioning("Enabled")},
		{[]string{"version suspend"}, "ALIAS/BUCKET", 1, 1, versioning("Suspended")},
		{[]string{"ls"}, "ALIAS[/BUCKET[/PREFIX]]", 1, 1, (*session).list},
		{[]string{"cp"}, "SOURCE... TARGET", 2, many, (*session).copy},
	}
}

// Run runs a command line, without the program's name.
func Run(ctx context.Context, env Environment, args []string) error {
	s := &session{Environment: env}
	f := pflag.NewFlagSet("mc", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVarP(&s.configDir, "config-dir", "C", env.Getenv("MC_CONFIG_DIR"), "")
	f.BoolVar(&s.insecure, "insecure", false, "")
	f.BoolVarP(&s.recursive, "recursive", "r", false, "")
	f.BoolVarP(&s.mayExist, "ignore-existing", "p", false, "")
	f.BoolVar(&s.versioned, "with-versioning", false, "")
	f.BoolVarP(&s.locks, "with-lock", "l", false, "")
	quiet := f.BoolP("quiet", "q", false, "")
	for _, name := range []string{"api", "path", "region"} { // they have no effect on the result
		f.String(name, "", "")
	}
	f.Bool("no-color", false, "")
	if slices.Contains(args, "ready") || slices.Contains(args, "ping") { // health checks pass all kinds of flags, of which none matters
		f.ParseErrorsAllowlist.UnknownFlags = true
		for _, name := range []string{"json", "debug", "cluster-read", "exit"} { // these take no value
			f.Bool(name, false, "")
		}
	}
	flagErr := f.Parse(args)
	if words := f.Args(); *quiet && !slices.Contains(words, "ls") {
		s.Out = io.Discard
	}
	var supported []string
	for _, c := range commands() {
		supported = append(supported, c.names[0])
		for _, name := range c.names {
			words, n := f.Args(), strings.Count(name, " ")+1
			switch {
			case len(words) < n || strings.Join(words[:n], " ") != name:
			case flagErr != nil, len(words)-n < c.min, len(words)-n > c.max:
				return UsageError{errors.Join(flagErr, fmt.Errorf("usage: mc %s %s", name, c.operands))}
			default:
				return c.run(s, ctx, words[n:])
			}
		}
	}
	return usagef("%q is not supported; this image has only mc %s. Create users with APUS_USERS",
		strings.Join(append([]string{"mc"}, f.Args()[:min(2, f.NArg())]...), " "), strings.Join(supported, ", "))
}

func (s *session) printf(format string, args ...any) { _, _ = fmt.Fprintf(s.Out, format, args...) }

// ping checks a server once. An alias that has not been set means this container's.
func (s *session) ping(ctx context.Context, args []string) error {
	name, _, _ := strings.Cut(strings.Join(args, ""), "/")
	t, ok, err := s.parse(ctx, name)
	if err == nil && !ok {
		t, _, err = s.parse(ctx, localAlias)
	}
	if err != nil {
		return err
	}
	return t.checkHealth(ctx)
}

func (s *session) awaitReady(ctx context.Context, args []string) error {
	for {
		err := s.ping(ctx, args)
		if err == nil {
			s.printf("The cluster is ready\n")
			return nil
		} else if host.Sleep(ctx, time.Second) != nil {
			return err
		}
	}
}
