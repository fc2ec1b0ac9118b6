package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"

	"apus/impl/cluster"
	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/lib/panics"
)

// CheckSpec is like Check, for the files that a spec gives a node.
func (d Dir) CheckSpec(h *host.Host, s *cluster.Spec, n *cluster.Node) (advice []string, err error) {
	files := s.Render(n, string(d))
	if s.Certificate != "" {
		files[cluster.CertificateFile] = s.Certificate
	}
	return d.Check(h, files)
}

// serveCheck returns an error unless this node's servers could start with the spec in a request.
func (a *Agent) serveCheck(ctx context.Context, body []byte) error {
	var next cluster.Spec
	if err := json.Unmarshal(body, &next); err != nil {
		return err
	}
	n, dir := next.Member(a.self.ID), a.cfg.Dir
	if n == nil {
		return errRemoved
	} else if _, err := dir.CheckSpec(a.host, &next, n); err != nil {
		return err
	}
	// The installed file may be older than the document.
	own := append(cluster.ProxyListeners(a.document().Render(n, string(dir))[proxyConf]), cluster.ProxyListeners(dir.text(a.host.FS, proxyConf))...)
	for _, l := range cluster.ProxyListeners(next.Render(n, string(dir))[proxyConf]) {
		if slices.Contains(own, l) {
			continue
		}
		hasPort := slices.ContainsFunc(own, func(o cluster.Listener) bool { return o.Port == l.Port })
		if err := a.checkListener(ctx, l, hasPort); err != nil {
			return err
		}
	}
	for _, port := range next.MetricsPorts(n) {
		if !slices.Contains(a.document().MetricsPorts(n), port) {
			if err := a.checkListener(ctx, cluster.Listener{Server: "metrics endpoint", IP: n.IP, Port: port}, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkListener returns an error unless the proxy could listen on an address. With hasPort, it checks only the IP address.
func (a *Agent) checkListener(ctx context.Context, l cluster.Listener, hasPort bool) error {
	port := l.Port
	if hasPort {
		port = 0
	}
	ln, err := a.host.Net.Listen(address(l.IP, port))
	switch {
	case err == nil:
		return ln.Close()
	case errors.Is(err, fs.ErrPermission): // the servers may use a privileged port, and the agent may not
		if !a.listens(ctx, address(cmp.Or(l.IP, a.self.IP), port)) {
			return nil
		}
	case !errors.Is(err, host.ErrAddrInUse):
		return fmt.Errorf("the %s cannot listen on %s (%w); choose an address that every machine has, or only a port", l.Server, address(l.IP, l.Port), err)
	}
	return fmt.Errorf("the %s cannot use the port %d, which is in use; choose another, or stop the program that listens there", l.Server, l.Port)
}

// Check has every member that gets its files from a spec check them. It returns the first objection, and the
// names of the members that could not check them, because they are down or refuse this machine.
func (c *Client) Check(ctx context.Context, s *cluster.Spec) (unchecked []string, err error) {
	body, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(s.Nodes))
	var wg panics.WaitGroup
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.ID != 0 && !n.OwnConfig {
			wg.Go(func() { _, errs[i] = c.request(ctx, n, http.MethodPost, "/check", body) })
		}
	}
	wg.Wait()
	for i, failure := range errs {
		if errors.As(failure, new(unreachable)) || errors.Is(failure, errOtherLineage) {
			unchecked = append(unchecked, s.Nodes[i].Name)
		} else if failure != nil && err == nil {
			err = fmt.Errorf("on %s, %w", s.Nodes[i].Name, failure)
		}
	}
	return unchecked, err
}

// Check builds every daemon as it would start if the directory had some files. It returns their warnings.
func (d Dir) Check(h *host.Host, files map[string]string) (advice []string, err error) {
	staged := overlay{FS: h.FS, top: memory.New(maxDocument, h.Clock), dir: string(d), files: files}
	for name, text := range files {
		if err := cmp.Or(staged.top.MkdirAll(path.Dir("/"+name), 0o755), host.ReplaceFile(staged.top, "/"+name, []byte(text))); err != nil {
			return nil, err
		}
	}
	trial := *h
	trial.FS = staged
	for _, kind := range daemon.Kinds() {
		name := string(kind.Home()) + ".conf"
		text, configured := files[name]
		if !configured {
			continue
		}
		if file, err := config.Parse(text, name); err == nil && !kind.IsServer() && !file.Has(string(kind)) {
			continue
		}
		result, err := daemon.DryRun(&trial, kind, d.file(name))
		if err == nil && len(result.Unsupported) > 0 {
			err = result.Unsupported[0].Err
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kind, err)
		}
		advice = append(advice, result.Advice...)
	}
	slices.Sort(advice)
	return slices.Compact(advice), nil
}

// overlay shows other contents for some files of a directory.
type overlay struct {
	host.FS
	top   host.FS
	dir   string
	files map[string]string
}

func (o overlay) resolve(name string) (host.FS, string) {
	relative, isInside := strings.CutPrefix(path.Clean(name), strings.TrimSuffix(o.dir, "/")+"/")
	if _, staged := o.files[relative]; staged && isInside {
		return o.top, "/" + relative
	}
	return o.FS, name
}

func (o overlay) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	fsys, name := o.resolve(name)
	return fsys.OpenFile(name, flag, perm)
}

func (o overlay) Stat(name string) (fs.FileInfo, error) {
	fsys, name := o.resolve(name)
	return fsys.Stat(name)
}
