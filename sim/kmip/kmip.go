// Package kmip is a KMIP key server for simulated networks. It implements the Get operation.
// As in PyKMIP's server, an object belongs to the common name of a client certificate.
package kmip

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"sync"

	client "apus/impl/client/kmip"
	"apus/impl/client/kmip/ttlv"
	"apus/impl/host"
	"apus/sim/service"
)

// Server stores keys. The methods of service.Server run it and inject faults.
type Server struct {
	*service.Server
	tls *tls.Config
	mu  struct {
		sync.Mutex
		objects            map[string]object
		username, password string
	}
}

type object struct {
	owner   string
	kind    uint32
	content ttlv.Item
}

// New returns a server that will listen on addr. It requires a client certificate that
// settings.ClientCAs has issued.
func New(n host.Net, addr string, settings *tls.Config) *Server {
	s := &Server{tls: settings.Clone()}
	s.tls.ClientAuth, s.tls.MaxVersion = tls.RequireAndVerifyClientCert, tls.VersionTLS12
	s.Server = service.New(n, addr, s.serve)
	s.mu.objects = map[string]object{}
	return s
}

// AddKey stores a symmetric key and returns its unique identifier.
func (s *Server) AddKey(owner string, key client.Key) string {
	return s.add(object{owner, ttlv.ObjectTypeSymmetricKey, ttlv.Structure(ttlv.SymmetricKey, ttlv.Structure(ttlv.KeyBlock,
		ttlv.Enumeration(ttlv.KeyFormatType, ttlv.KeyFormatTypeRaw),
		ttlv.Structure(ttlv.KeyValue, ttlv.Bytes(ttlv.KeyMaterial, key.Material)),
		ttlv.Enumeration(ttlv.CryptographicAlgorithm, uint32(key.Algorithm)),
		ttlv.Integer(ttlv.CryptographicLength, uint32(key.Bits))))})
}

// AddSecretData stores an object that is not a key and returns its unique identifier.
func (s *Server) AddSecretData(owner string) string {
	return s.add(object{owner: owner, kind: ttlv.ObjectTypeSecretData})
}

func (s *Server) add(o object) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := strconv.Itoa(len(s.mu.objects) + 1)
	s.mu.objects[id] = o
	return id
}

// RequirePassword makes the server refuse requests without these credentials, as appliances do.
func (s *Server) RequirePassword(username, password string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.username, s.mu.password = username, password
}

func (s *Server) serve(ctx context.Context, tcp net.Conn) {
	c := tls.Server(tcp, s.tls)
	for {
		request, err := ttlv.Read(c)
		if err != nil {
			return
		}
		result := failure(ttlv.ResultReasonGeneralFailure, "internal error")
		if s.Admit(ctx) {
			result = s.get(request, c.ConnectionState().PeerCertificates[0].Subject.CommonName)
		}
		header := ttlv.Structure(ttlv.ResponseHeader, ttlv.Version(), ttlv.Integer(ttlv.BatchCount, 1))
		if _, err := c.Write(ttlv.Structure(ttlv.ResponseMessage, header, result).Append(nil)); err != nil {
			return
		}
	}
}

// get returns the batch item of the response to a request.
func (s *Server) get(request ttlv.Item, user string) ttlv.Item {
	s.mu.Lock()
	defer s.mu.Unlock()
	login := request.Find(ttlv.RequestHeader, ttlv.Authentication, ttlv.Credential, ttlv.CredentialValue)
	operation := request.Find(ttlv.BatchItem, ttlv.Operation)
	id := request.Find(ttlv.BatchItem, ttlv.RequestPayload, ttlv.UniqueIdentifier)
	switch o, found := s.mu.objects[id.Text()]; {
	case s.mu.username != "" && (login.Find(ttlv.Username).Text() != s.mu.username || login.Find(ttlv.Password).Text() != s.mu.password):
		return failure(ttlv.ResultReasonAuthenticationFailed, "wrong credentials")
	case operation.Number() != ttlv.OperationGet:
		return failure(ttlv.ResultReasonOperationNotSupported, "only Get is supported")
	case !found:
		return failure(ttlv.ResultReasonItemNotFound, "no such object")
	case o.owner != user:
		return failure(ttlv.ResultReasonPermissionDenied, "the object has another owner")
	default:
		return ttlv.Structure(ttlv.BatchItem, operation, ttlv.Enumeration(ttlv.ResultStatus, ttlv.ResultStatusSuccess),
			ttlv.Structure(ttlv.ResponsePayload, ttlv.Enumeration(ttlv.ObjectType, o.kind), id, o.content))
	}
}

func failure(reason uint32, message string) ttlv.Item {
	return ttlv.Structure(ttlv.BatchItem, ttlv.Enumeration(ttlv.ResultStatus, ttlv.ResultStatusFailed),
		ttlv.Enumeration(ttlv.ResultReason, reason), ttlv.Text(ttlv.ResultMessage, message))
}
