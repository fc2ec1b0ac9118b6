package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/web"
)

const (
	// MaxSkew is how far the clock of a machine may differ from the others'.
	MaxSkew        = 2 * time.Second
	maxApplication = 1 << 20
	// joinTimeout allows for the plan of a large cluster.
	joinTimeout = 3 * time.Minute
)

// AuthorityFile is where the CA of a cluster is handed over, beside its builders.
const AuthorityFile = "authority.pem"

// Application is the request of a machine to join.
type Application struct {
	cluster.Applicant
	Secret  []byte    `json:"secret"`
	Release string    `json:"release"`
	Clock   time.Time `json:"clock"`
	// With HasFiles, Hash is the fingerprint of the machine's hash prefix and suffix, CA the certificate that it trusts, if any, and Rings has their versions.
	CA    string           `json:"ca,omitempty"`
	Hash  string           `json:"hash,omitempty"`
	Rings map[string]int64 `json:"rings,omitempty"`
	// Commit is false in the first request, which asks for the plan. Revision is then that of the Offer.
	Commit   bool   `json:"commit"`
	Revision uint64 `json:"revision"`
	// Fence is that of the last Offer.
	Fence uint64 `json:"fence"`
}

// Offer is the response to an Application.
type Offer struct {
	// Plan is nil while the cluster has no rings.
	Plan     *reconcile.Plan `json:"plan"`
	Revision uint64          `json:"revision"`
	// Fence is the one with which an application can be committed. One that has been delayed past a final read has an earlier fence.
	Fence uint64 `json:"fence"`
	// Ports are those on which the servers will listen.
	Ports []int `json:"ports"`
	// CertFile and KeyFile are the proxies' files for HTTPS, if the machine must have them because the agents do not distribute them.
	CertFile string `json:"cert_file,omitempty"`
	KeyFile  string `json:"key_file,omitempty"`
	// MovesFrom is the address that the cluster has for the machine, if that brings its data to a new one.
	MovesFrom string `json:"moves_from,omitempty"`
	// Document is set once the machine has joined.
	Document json.RawMessage `json:"document,omitempty"`
}

func (a *Agent) servePublic(ctx context.Context) error {
	ca, err := a.document().Authority()
	if err != nil {
		return err
	}
	root, _ := pem.Decode(ca.Certificate())
	return a.serve(ctx, JoinPort, a.routePublic, web.ServerConfig{
		MaxClients: 64, ClientTimeout: requestTimeout, IdleTimeout: -1, // it is open to strangers
		TLS: &web.TLSHooks{GetCertificate: func() *tls.Certificate {
			withCA := *a.peers.tls.Certificate()
			withCA.Certificate = append(slices.Clip(withCA.Certificate), root.Bytes)
			return &withCA
		}},
	})
}

func (a *Agent) routePublic(ctx context.Context, req *web.Request) *web.Response {
	if req.Method != http.MethodPost {
		return web.NewResponse(http.StatusNotFound)
	}
	body, err := readBody(req, maxApplication)
	if err != nil {
		return respond(nil, err)
	}
	switch req.Path {
	case "/join":
		return respond(a.serveJoin(ctx, body))
	case "/console":
		return respond(a.serveConsole(ctx, body))
	case "/metrics":
		return respond(a.serveMetrics(body))
	case "/standing":
		var claim cluster.Claim
		err := json.Unmarshal(body, &claim)
		return respond(a.document().Judge(claim), err)
	}
	return web.NewResponse(http.StatusNotFound)
}

func (a *Agent) serveJoin(ctx context.Context, body []byte) (*Offer, error) {
	var app Application
	if err := json.Unmarshal(body, &app); err != nil {
		return nil, err
	} else if err := a.checkApplication(&app); err != nil {
		return nil, err
	}
	for range maxConflicts {
		if offer, err := a.admit(ctx, &app); !errors.Is(err, ErrConflict) {
			return offer, err
		}
	}
	return nil, ErrConflict
}

func (a *Agent) checkApplication(app *Application) error {
	doc, now := a.document(), a.host.Clock.Now()
	if err := a.checkToken(doc, app); err != nil {
		return err
	}
	switch skew := app.Clock.Sub(now); {
	case app.Release != a.cfg.Release:
		return fmt.Errorf("this machine has apus %q, and %s has %q; install the same version", app.Release, a.self.IP, a.cfg.Release)
	case skew.Abs() > MaxSkew:
		return fmt.Errorf("the clock of this machine differs by %v from that of %s; run NTP on every machine", skew.Round(time.Second/10), a.self.IP)
	case app.Node.ID == 0 || app.Node.Key == "":
		return errors.New("the application lacks an ID or a key")
	case app.HasFiles:
		return CheckOwnFiles(doc, app)
	}
	return nil
}

// checkToken returns an error unless a document lets the application's token in.
func (a *Agent) checkToken(doc *cluster.Document, app *Application) error {
	err := doc.Admit(app.Secret, a.host.Clock.Now())
	if err == nil && doc.Released {
		return errReleased
	}
	return err
}

// CheckOwnFiles returns an error unless the files that a machine has are those of the document's cluster.
func CheckOwnFiles(doc *cluster.Document, app *Application) error {
	sw, err := doc.Swift()
	if err != nil {
		return err
	} else if app.Hash != sw.Hasher.Fingerprint() {
		return errors.New("this machine has the swift.conf of another cluster; move its configuration files away, or name another directory with --dir")
	}
	if ca, err := doc.Authority(); err == nil && app.CA != "" && strings.TrimSpace(app.CA) != strings.TrimSpace(string(ca.Certificate())) {
		return fmt.Errorf("this machine has another CA in %s; adopt the cluster with that CA's certificate and key in %s beside the builders, or turn TLS off and remove the file", caFile, AuthorityFile)
	}
	for _, r := range doc.Rings {
		if have, err := doc.Builders[r.Name].Ring(); err == nil && app.Rings[r.Name] > have.Info().Version {
			return fmt.Errorf("this machine has version %d of the %s ring, and the cluster was adopted with version %d; release it, and adopt it with the newest builders",
				app.Rings[r.Name], r.Name, have.Info().Version)
		}
	}
	return nil
}

// admit returns the plan for an application, or commits it.
func (a *Agent) admit(ctx context.Context, app *Application) (*Offer, error) {
	s := a.state()
	doc := s.doc
	if a.abstains() {
		return nil, errors.New(`the agent that has issued the token takes no part in the cluster now; "apus cluster status" says why`)
	} else if n := doc.Member(app.Node.ID); n != nil && n.Key == app.Node.Key { // its first response was lost
		return &Offer{Document: doc.EncodeWhole()}, nil
	} else if err := a.checkToken(doc, app); err != nil { // the change that came first may have revoked it
		return nil, err
	}
	statuses, _ := a.peers.Statuses(ctx, doc)
	for _, n := range doc.Nodes {
		if _, responds := statuses[n.Name]; responds && n.IP == app.Node.IP {
			return nil, fmt.Errorf("the address %s is that of %s, which is running; choose another with --address", n.IP, n.Name)
		}
	}
	next, offer := doc.Successor(), &Offer{Revision: doc.Revision, Fence: s.fence, Ports: doc.Ports()}
	if doc.Certificate == "" {
		offer.CertFile, offer.KeyFile = doc.CertificateFiles()
	}
	if n := doc.Moved(app.Applicant); n != nil {
		if _, responds := statuses[n.Name]; responds {
			return nil, fmt.Errorf("%s is running at %s, so this is another machine; choose another name with --name, and use empty disks", n.Name, n.IP)
		}
		offer.MovesFrom = n.IP
	}
	err := next.Join(app.Applicant)
	if err == nil {
		err = next.Spec.Validate()
	}
	switch {
	case err != nil:
		return nil, err
	case !app.Commit && len(doc.Builders) > 0:
		offer.Plan, err = reconcile.NewPlan(next, Reports(statuses), a.host.Clock.Now())
		return offer, err
	case !app.Commit, app.Fence != s.fence:
		return offer, nil
	case app.Revision != 0 && app.Revision != doc.Revision:
		return nil, ErrOutdatedPlan
	}
	next.Revision++
	record(a.host, next, app.Node.Name, "join")
	offer.Document = next.EncodeWhole()
	return offer, a.swap(ctx, next, s.fence)
}

// ErrOutdatedPlan is the error for a plan that was made for another revision of the spec.
var ErrOutdatedPlan = errors.New("the cluster has changed since the plan was made, so nothing was done; run the command again")

// Inviter is the connection of a new machine to the node that has issued its token.
type Inviter struct {
	host  *host.Host
	token cluster.Token
	http  *backend.Client
}

// NewInviter returns a client that the caller must close.
func NewInviter(h *host.Host, token cluster.Token) *Inviter {
	i := &Inviter{host: h, token: token}
	i.http = backend.New(pinnedNet(h.Net, token), backend.Config{ConnTimeout: requestTimeout, NodeTimeout: joinTimeout, Log: h.Log})
	return i
}

// Close closes its connections.
func (i *Inviter) Close() { i.http.Close() }

// LocalIP returns the address from which this machine reaches the inviter.
func (i *Inviter) LocalIP(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := pinnedNet(i.host.Net, i.token).Dial(ctx, address(i.token.Host, JoinPort))
	if err != nil {
		return "", i.explain(err)
	}
	defer conn.Close()
	ip, _, err := net.SplitHostPort(conn.LocalAddr().String())
	return ip, err
}

func (i *Inviter) explain(err error) error {
	if errors.Is(err, errWrongPin) {
		return fmt.Errorf(`%s is not the machine that has issued the token; run "apus cluster token" on a node for a new one`, i.token.Host)
	}
	return fmt.Errorf("cannot reach %s: %w; check that apus-agent runs there, and that no firewall blocks the ports 6200 to %d", address(i.token.Host, JoinPort), err, JoinPort)
}

// Apply sends an application.
func (i *Inviter) Apply(ctx context.Context, app Application) (*Offer, error) {
	for range maxConflicts {
		offer, err := i.send(ctx, app)
		if err != nil || !app.Commit || offer.Document != nil {
			return offer, err
		}
		app.Fence = offer.Fence
	}
	return nil, ErrConflict
}

func (i *Inviter) send(ctx context.Context, app Application) (*Offer, error) {
	app.Secret, app.Clock = i.token.Secret[:], i.host.Clock.Now()
	body, err := json.Marshal(app)
	if err != nil {
		return nil, err
	}
	text, err := exchange(ctx, i.http, &backend.Request{Method: http.MethodPost, Addr: address(i.token.Host, JoinPort), Path: "/join"}, body)
	if failed := errors.As(err, new(unreachable)); failed && app.Commit {
		return nil, fmt.Errorf("%w; it is unknown whether this machine has joined, so run the command again", i.explain(err))
	} else if failed {
		return nil, i.explain(err)
	} else if err != nil {
		return nil, err
	}
	var offer Offer
	return &offer, json.Unmarshal(text, &offer)
}

// Accept makes a directory that of a node which has joined, and returns its first document.
func (d Dir) Accept(h *host.Host, offer *Offer, self uint64, keys Keys) (*cluster.Document, error) {
	doc, err := cluster.Decode(offer.Document)
	if err != nil {
		return nil, err
	}
	return doc, d.create(h, doc, self, keys, consensus.Value{})
}

var errWrongPin = errors.New("the certificate does not match the token")

// pinnedNet connects only to the node that a token names.
func pinnedNet(n host.Net, token cluster.Token) host.Net {
	return publicNet{n, func(s tls.ConnectionState) error {
		if chain := s.PeerCertificates; len(chain) != 2 || cluster.Pin(chain[1].Raw, nodetls.Fingerprint(chain[0].RawSubjectPublicKeyInfo)) != token.Pin {
			return errWrongPin
		}
		return nil
	}}
}

// publicNet connects to JoinPort, which needs no certificate of the client.
type publicNet struct {
	host.Net
	verify func(tls.ConnectionState) error
}

func (n publicNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := n.Net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: n.verify})
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, err
	}
	return conn, nil
}
