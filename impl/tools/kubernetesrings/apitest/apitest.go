// Package apitest is a mock of the part of the Kubernetes API that "apus kubernetes-rings" uses:
// reading, creating and patching the ConfigMaps of one namespace. Tests supply the rest.
package apitest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"maps"
	"math/big"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The credentials that the server accepts.
const (
	Namespace = "storage"
	Token     = "service-account-token"
)

// maxSize is Kubernetes' limit on the values of a ConfigMap.
const maxSize = 1 << 20

// ConfigMap is a Kubernetes ConfigMap.
type ConfigMap struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion"`
	} `json:"metadata"`
	Data       map[string]string `json:"data"`
	BinaryData map[string][]byte `json:"binaryData"`
}

// Server is a running mock.
type Server struct {
	// Files are those of a service account that may use the server, by name.
	Files map[string][]byte
	// Workloads serves the requests for StatefulSets and pods. Set it before the first of them.
	Workloads http.Handler

	authorize func(verb, name string) bool
	mu        sync.Mutex
	objects   map[string]ConfigMap
	version   int
}

// Start serves HTTPS on ln until stop is called. authorize decides on each request, like a
// Role; the name is empty for the verb create.
func Start(t testing.TB, ln net.Listener, authorize func(verb, name string) bool) (s *Server, stop func()) {
	ln, ca := Secure(t, ln)
	s = &Server{authorize: authorize, objects: map[string]ConfigMap{}, Files: map[string][]byte{
		"namespace": []byte(Namespace), "token": []byte(Token), "ca.crt": ca,
	}}
	server := &http.Server{Handler: s}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(ln) }) // ends with Close
	return s, func() {
		_ = server.Close() // the test is over
		serving.Wait()
	}
}

// Secure adds TLS to a listener, with a new self-signed certificate for its IP address.
func Secure(t testing.TB, ln net.Listener) (secure net.Listener, certificatePEM []byte) {
	ip, _, err := net.SplitHostPort(ln.Addr().String())
	require.NoError(t, err)
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.ParseIP(ip)}, NotAfter: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	return tls.NewListener(ln, config), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// Get returns a copy of a ConfigMap.
func (s *Server) Get(name string) (m ConfigMap, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, ok = s.objects[name]
	m.Data, m.BinaryData = maps.Clone(m.Data), maps.Clone(m.BinaryData)
	return m, ok
}

// Put stores a ConfigMap under a new version.
func (s *Server) Put(m ConfigMap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.putLocked(m)
}

// Delete removes a ConfigMap.
func (s *Server) Delete(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, name)
}

func (s *Server) putLocked(m ConfigMap) ConfigMap {
	s.version++
	m.Metadata.ResourceVersion = strconv.Itoa(s.version)
	s.objects[m.Metadata.Name] = m
	return m
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.Workloads != nil && r.Header.Get("Authorization") == "Bearer "+Token && !strings.Contains(r.URL.Path, "/configmaps") {
		s.Workloads.ServeHTTP(w, r)
		return
	}
	status, m := s.handle(r)
	var body any = m
	if status/100 != 2 {
		body = map[string]any{"kind": "Status", "code": status, "message": strings.ToLower(http.StatusText(status))}
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}

func (s *Server) handle(r *http.Request) (status int, m ConfigMap) {
	name, known := strings.CutPrefix(r.URL.Path, "/api/v1/namespaces/"+Namespace+"/configmaps")
	name = strings.TrimPrefix(name, "/")
	verb := map[string]string{"GET ": "get", "POST application/json": "create", "PATCH application/merge-patch+json": "patch"}[r.Method+" "+r.Header.Get("Content-Type")]
	body := json.NewDecoder(r.Body)
	body.DisallowUnknownFields()
	switch {
	case r.Header.Get("Authorization") != "Bearer "+Token:
		return http.StatusUnauthorized, m
	case !known || verb == "" || (verb == "create") != (name == ""):
		return http.StatusMethodNotAllowed, m
	case !s.authorize(verb, name):
		return http.StatusForbidden, m
	case verb != "get" && body.Decode(&m) != nil:
		return http.StatusBadRequest, m
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if verb == "create" {
		name = m.Metadata.Name
	}
	old, exists := s.objects[name]
	switch {
	case verb != "create" && !exists:
		return http.StatusNotFound, m
	case verb == "get":
		return http.StatusOK, old
	case verb == "create" && exists, m.Metadata.ResourceVersion != "" && m.Metadata.ResourceVersion != old.Metadata.ResourceVersion:
		return http.StatusConflict, m
	}
	m.Data, m.BinaryData = merge(old.Data, m.Data), merge(old.BinaryData, m.BinaryData)
	switch {
	case m.APIVersion != "v1" || m.Kind != "ConfigMap" || m.Metadata.Name != name || size(m.Data)+size(m.BinaryData) > maxSize:
		return http.StatusUnprocessableEntity, m
	case verb == "create":
		return http.StatusCreated, s.putLocked(m)
	}
	return http.StatusOK, s.putLocked(m)
}

func merge[V any](old, patch map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, old)
	maps.Copy(merged, patch)
	return merged
}

func size[V string | []byte](values map[string]V) (bytes int) {
	for _, v := range values {
		bytes += len(v)
	}
	return bytes
}
