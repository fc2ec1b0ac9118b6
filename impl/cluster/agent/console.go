package agent

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"apus/impl/client/backend"
	"apus/impl/host"
)

// The console runs in the proxy, which can read neither the agent's key nor the document. It asks the agent of its own
// machine, and Config.Console decides what it may do.

type consoleRequest struct {
	// Secret is the content of consoleFile, which shows that the request comes from this machine's servers.
	Secret  string          `json:"secret"`
	Request json.RawMessage `json:"request"`
}

// newConsoleSecret replaces consoleFile, and returns its content.
func (d Dir) newConsoleSecret(fsys host.FS) (string, error) {
	secret := rand.Text()
	return secret, host.ReplaceSecret(fsys, d.file(consoleFile), []byte(secret))
}

func (a *Agent) serveConsole(ctx context.Context, body []byte) (any, error) {
	request, err := a.admitLocal(body)
	if err != nil {
		return nil, err
	}
	return a.cfg.Console(ctx, request)
}

// admitLocal returns the content of a request, if that comes from this machine's servers.
func (a *Agent) admitLocal(body []byte) ([]byte, error) {
	var r consoleRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	} else if a.consoleSecret == "" || subtle.ConstantTimeCompare([]byte(r.Secret), []byte(a.consoleSecret)) != 1 {
		return nil, errors.New("the request does not come from the console of this machine")
	}
	return r.Request, nil
}

// MayRead reports whether this process has the rights to use NewClient.
func (d Dir) MayRead(fsys host.FS) bool {
	f, err := fsys.OpenFile(d.file(documentFile), host.ReadOnly, 0)
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return !errors.Is(err, fs.ErrPermission)
}

// AskAgent passes a request to the Config.Console of this machine's agent, and decodes its result. The servers' user may call it.
func (d Dir) AskAgent(ctx context.Context, h *host.Host, request, result any) error {
	return d.ask(ctx, h, "/console", request, result)
}

func (d Dir) ask(ctx context.Context, h *host.Host, path string, request, result any) error {
	self, err := d.readIdentity(h.FS)
	if err != nil {
		return err
	}
	r := consoleRequest{Secret: d.text(h.FS, consoleFile)}
	if r.Request, err = json.Marshal(request); err != nil {
		return err
	}
	body, _ := json.Marshal(r) // it cannot fail
	// The connection does not leave the machine.
	local := backend.New(publicNet{h.Net, func(tls.ConnectionState) error { return nil }}, backend.Config{ConnTimeout: connTimeout, NodeTimeout: joinTimeout, Log: h.Log})
	defer local.Close()
	text, err := exchange(ctx, local, &backend.Request{Method: http.MethodPost, Addr: address(self.IP, JoinPort), Path: path}, body)
	if errors.As(err, new(unreachable)) {
		return fmt.Errorf("the agent of this machine does not respond; start apus-agent (%w)", err)
	} else if err != nil {
		return err
	}
	return json.Unmarshal(text, result)
}
