package mc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"apus/cmd/internal/miniotarget"
	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// serviceFlags are those that scripts pass because MinIO's client otherwise needs a terminal.
func (s *session) serviceFlags(f *pflag.FlagSet) {
	f.BoolP("wait", "w", false, "")
}

// restart only checks the server, because apus applies settings at once.
func (s *session) restart(ctx context.Context, args []string) error {
	t, err := s.remote(ctx, args[0])
	if err == nil {
		err = t.checkHealth(ctx)
	}
	if err == nil {
		s.report(nil, "`%s` needs no restart; its settings are in effect.", t.name)
	}
	return err
}

// setConfig registers a notification target for all accounts, or removes it. Unlike in MinIO, the settings replace all earlier ones.
func (s *session) setConfig(ctx context.Context, args []string) error {
	words := args[1:]
	if len(words) == 1 { // a script has quoted all of them together
		words = strings.Fields(words[0])
	}
	if len(words) < 2 || !strings.HasPrefix(words[0], "notify_") {
		return usagef("only notify_webhook, notify_kafka and notify_amqp can be set, as in: mc admin config set ALIAS notify_webhook:ID endpoint=URL")
	}
	typ, id, _ := strings.Cut(strings.TrimPrefix(words[0], "notify_"), ":")
	settings, err := parseSettings(typ, words[1:])
	if err != nil {
		return err
	}
	alias, _, _ := strings.Cut(args[0], "/")
	c, err := s.iam(ctx, alias)
	if err != nil {
		return err
	}
	if on, ok := miniotarget.ParseEnable(cmp.Or(settings["enable"], "on")); !ok {
		return usagef("enable should be on or off; was %q", settings["enable"])
	} else if on {
		err = s.putTarget(ctx, c, typ, id, settings)
	} else if _, err = c.Call(ctx, "DeleteTarget", "Target", miniotarget.Name(typ, id)); iamapi.HasCode(err, "NoSuchEntity") {
		err = nil
	}
	if err == nil {
		s.report(nil, "Successfully applied new settings.")
	}
	return err
}

func (s *session) putTarget(ctx context.Context, c *iamclient.Client, typ, id string, settings map[string]string) error {
	t, warnings, err := miniotarget.Convert(typ, id, settings)
	if err != nil {
		return usagef("%v; give all settings of the target in one command", err)
	}
	for _, w := range warnings {
		s.warn("Warning: %v", w)
	}
	_, err = c.Call(ctx, "PutTarget", "Target", t.Name, "Url", t.URL, "Token", t.Token, "Accounts", "*")
	return err
}

// parseSettings parses words of the form KEY=VALUE. VALUE may be quoted.
func parseSettings(typ string, words []string) (map[string]string, error) {
	keys, settings := miniotarget.Keys(typ), map[string]string{}
	if keys == nil {
		return nil, usagef("notify_%s is not supported: %s", typ, miniotarget.Unsupported)
	}
	for i, word := range words {
		key, value, ok := strings.Cut(word, "=")
		if !ok {
			return nil, usagef("setting %d is not KEY=VALUE; quote a value that has spaces", i+1)
		} else if !slices.Contains(keys, key) {
			return nil, usagef("notify_%s has no setting %q; it has %s", typ, key, strings.Join(keys, ", "))
		}
		if n := len(value); n >= 2 && value[0] == value[n-1] && strings.Contains(`"'`, value[:1]) {
			value = value[1 : n-1]
		}
		settings[key] = value
	}
	return settings, nil
}
