// Package barbican is a Barbican server for simulated networks. It serves the metadata and the
// payload of secrets to users of the owning project, with Barbican's default roles.
package barbican

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	client "apus/impl/client/barbican"
	"apus/impl/client/keystone"
	"apus/impl/host"
	"apus/sim/service"
)

// Identity validates tokens, as sim/keystone's Server does.
type Identity interface {
	// Describe returns nil for an invalid token.
	Describe(token string) *keystone.Token
}

// Server stores secrets. The methods of service.Server run it and inject faults.
type Server struct {
	*service.Server
	addr     string
	identity Identity
	mu       struct {
		sync.Mutex
		secrets map[string]secret
	}
}

type secret struct {
	client.Secret
	project, contentType string
}

// New returns a server that will listen on addr.
func New(n host.Net, addr string, identity Identity) *Server {
	s := &Server{addr: addr, identity: identity}
	s.Server = service.New(n, addr, s.serve)
	s.mu.secrets = map[string]secret{}
	return s
}

// URL returns the endpoint for Keystone's catalog.
func (s *Server) URL() string { return "http://" + s.addr }

// Store stores a secret of a project and returns its ID.
func (s *Server) Store(projectID string, content client.Secret, contentType string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", len(s.mu.secrets)+1)
	s.mu.secrets[id] = secret{content, projectID, contentType}
	return id
}

func (s *Server) serve(ctx context.Context, c net.Conn) {
	for in := bufio.NewReader(c); ; {
		req, err := http.ReadRequest(in)
		if err != nil || req.ContentLength != 0 {
			return
		}
		status, body := http.StatusInternalServerError, []byte(nil)
		if s.Admit(ctx) {
			status, body = s.respond(req)
		}
		resp := http.Response{
			StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, ContentLength: int64(len(body)), Body: io.NopCloser(bytes.NewReader(body)),
		}
		if resp.Write(c) != nil {
			return
		}
	}
}

func (s *Server) respond(req *http.Request) (status int, body []byte) {
	token := s.identity.Describe(req.Header.Get("X-Auth-Token"))
	id, wantsPayload := strings.CutSuffix(strings.TrimPrefix(req.URL.Path, "/v1/secrets/"), "/payload")
	s.mu.Lock()
	stored, found := s.mu.secrets[id]
	s.mu.Unlock()
	mayRead := func(role string) bool { return role == "admin" || role == "creator" || role == "observer" }
	switch {
	case token == nil:
		return http.StatusUnauthorized, nil
	case req.Method != http.MethodGet:
		return http.StatusMethodNotAllowed, nil
	case !found:
		return http.StatusNotFound, nil
	case token.Project.ID != stored.project || !slices.ContainsFunc(token.RoleNames(), mayRead):
		return http.StatusForbidden, nil
	case wantsPayload && stored.Payload == nil:
		return http.StatusNotFound, nil
	case wantsPayload:
		return http.StatusOK, stored.Payload
	}
	metadata := map[string]any{"secret_type": stored.Type, "algorithm": stored.Algorithm, "bit_length": stored.Bits}
	if stored.Payload != nil {
		metadata["content_types"] = map[string]string{"default": stored.contentType}
	}
	body, _ = json.Marshal(metadata) // strings and numbers cannot fail
	return http.StatusOK, body
}
