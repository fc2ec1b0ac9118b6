package rootsecret

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"apus/impl/storage/secretusage"
)

// verdict is the result of "status".
type verdict struct {
	Secret    string                 `json:"secret"`
	Removable bool                   `json:"removable"`
	Obstacles []secretusage.Obstacle `json:"obstacles"`
	// Tally sums the last complete passes, which Scanned of the Devices have. A device counts once
	// for its objects and once for its containers.
	Tally   secretusage.Tally `json:"tally"`
	Scanned int               `json:"scanned"`
	Devices int               `json:"devices"`
}

const proxyConfig = "proxy-server.conf"

func (c *command) status(ctx context.Context, args []string) (int, error) {
	var q secretusage.Question
	proxies := c.flags.StringArray("proxy", nil, "")
	keyFile := c.flags.String("proxy-config", "", "")
	switchedAt := c.flags.String("switched-at", "", "")
	c.flags.DurationVar(&q.Settle, "settle", 30*time.Minute, "")
	if err := c.parse(args, true); err != nil {
		return exitError, err
	}
	dir, err := c.argument(defaultDir)
	switch {
	case err != nil:
	case q.Settle < 0:
		err = errors.New("--settle must not be negative")
	case *switchedAt != "":
		if q.Switched, err = time.Parse(time.RFC3339, *switchedAt); err != nil {
			err = fmt.Errorf("--switched-at %q is not a time such as 2026-01-31T12:00:00Z", *switchedAt)
		}
	case len(*proxies) == 0:
		err = errors.New("status must know that nothing encrypts with the secret any more; name every proxy with --proxy, or use --switched-at")
	}
	if err != nil {
		return exitError, err
	}
	file := path.Join(dir, proxyConfig)
	if *keyFile != "" {
		file = c.std.Abs(*keyFile)
	}
	client := newClient(c.host, c.host.Net)
	defer client.close()
	states, err := client.proxies(ctx, *proxies, file)
	if err != nil {
		return exitError, err
	}
	devices, err := client.devices(ctx, dir)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return exitError, err
	}
	q.Secret = c.secret
	v := decide(q, states, devices)
	if c.json {
		err = c.printJSON(v)
	} else {
		v.print(c.std.Out)
	}
	if !v.Removable {
		return exitNeeded, err
	}
	return exitOK, err
}

// decide evaluates the reports. If q has no time of the switch, the proxies provide it.
func decide(q secretusage.Question, proxies []proxyState, devices []secretusage.Device) verdict {
	v := verdict{Secret: q.Secret, Devices: len(devices), Obstacles: []secretusage.Obstacle{}}
	block := func(where, reason string) {
		v.Obstacles = append(v.Obstacles, secretusage.Obstacle{Where: where, Reason: reason})
	}
	known, stated := false, !q.Switched.IsZero()
	for _, p := range proxies {
		switch {
		case p.err != nil:
			block(p.name, p.err.Error())
		case p.Active == q.Secret:
			block(p.name, "still encrypts with the secret; change active_root_secret_id and restart it")
		case !stated && p.Since.After(q.Switched):
			q.Switched = p.Since
		}
		known = known || slices.Contains(p.IDs, q.Secret)
	}
	for _, d := range devices {
		if d.Last != nil {
			v.Scanned++
			v.Tally.Add(*d.Last)
		}
		known = known || slices.Contains(d.Seen, q.Secret)
	}
	v.Obstacles = append(v.Obstacles, q.Obstacles(devices)...)
	if !known && len(v.Obstacles) == 0 { // a misspelled ID must not look unused
		block("", "no scan has ever found this ID and no proxy named with --proxy has it; check its spelling")
	}
	v.Removable = len(v.Obstacles) == 0
	return v
}
