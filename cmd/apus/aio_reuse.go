package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"strconv"

	"apus/impl/daemon"
)

// checkReuse refuses flags that contradict the cluster in an existing directory: its rings and its
// configuration depend on the number of nodes and on the address.
func (o *aioOptions) checkReuse(s aioState) error {
	switch {
	case o.given["nodes"] && o.nodes != s.Nodes:
		return fmt.Errorf("--nodes %d: %s was created with %d nodes; omit the flag or use another directory", o.nodes, o.dir, s.Nodes)
	case o.given["bind"] && o.bind != s.Bind:
		return fmt.Errorf("--bind %s: %s was created with --bind %s; omit the flag or use another directory", o.bind, o.dir, s.Bind)
	}
	return nil
}

// checkRegion refuses a region other than the one in the proxy's configuration.
func (a *aio) checkRegion(configured string) error {
	if requested := a.options.region; requested != "" && requested != configured {
		return usageError{fmt.Errorf("--region %s: the S3 API of %s has the region %q; omit the flag, or set location in [filter:s3api] of %s",
			requested, a.dir, configured, filepath.Join(a.dir, "etc", "proxy-server.conf"))}
	}
	return nil
}

// checkEncryption refuses --encrypt and --encrypt=false if the proxy's configuration does otherwise.
func (a *aio) checkEncryption(configured bool) error {
	if o := &a.options; o.given["encrypt"] && o.encrypt != configured {
		state := "does not encrypt"
		if configured {
			state = "encrypts"
		}
		return usageError{fmt.Errorf("--encrypt=%t: the existing cluster in %s %s objects; omit the flag or use another directory", o.encrypt, a.dir, state)}
	}
	return nil
}

// overridePort makes the proxy listen on --port for this run, without changing the directory. With
// --port 0 any port will do, so the directory's own is kept.
func (a *aio) overridePort(g *group) {
	if !a.options.given["port"] || a.options.port == 0 {
		return
	}
	a.state.Port = a.options.port
	others := g.overrides
	g.overrides = func(kind daemon.Kind) map[string]string {
		options := map[string]string{}
		if others != nil {
			maps.Copy(options, others(kind))
		}
		if kind == daemon.ProxyServer {
			options["bind_port"] = strconv.Itoa(a.state.Port)
		}
		return options
	}
}

// healthPort returns the port that --healthy checks: --port, or else that of the named directory.
func (o *aioOptions) healthPort(args []string) (int, error) {
	if o.given["port"] || len(args) == 0 {
		return o.port, nil
	}
	s, err := readState(args[0])
	return s.Port, err
}
