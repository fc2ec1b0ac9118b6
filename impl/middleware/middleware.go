// Package middleware defines the types from which pipeline filters are built. Each filter has
// its own subpackage; middleware/all lists them.
//
// # Adding a filter
//
//  1. Create a subpackage with a [Constructor]. It receives an [Env] and the filter's configuration
//     section, and returns a web.Filter.
//  2. Read the options once, in the constructor. The section's getters record invalid values, which
//     are reported together.
//  3. Do not use the network or start goroutines in the constructor, which also runs for
//     --test-config. Register such work with OnStart and OnStop of Env.Lifecycle.
//  4. Register the constructor in middleware/all.
//
// A filter owns every response that it receives from the next handler. It must return the response,
// wrap it, or finish it; otherwise the body and its connection leak.
//
// To store metadata that depends on the body of a PUT, set web.Request.Footers. A filter that needs
// plaintext must precede encryption.
//
// # Authentication of S3 requests
//
// A filter must pass on requests with the method TEST. s3api and bulk send these sub-requests so
// that the auth filter identifies the client; they reach no storage node. If a filter between s3api
// and the auth filter responds to them itself, signed S3 requests fail. Between s3token and
// keystoneauth the result is a 503, and the proxy logs the status of the TEST response. s3api omits
// the sub-request only if it knows that no filter needs it; see [Authenticator].
//
// An auth filter for S3 verifies web.Request.Proof, sets its Account and User, and calls
// Request.ResolveAccount. That method replaces the access key in the path of the one sub-request
// with which s3api authenticates the client; all later sub-requests name real accounts. A filter
// that instead replaces every account name that equals the access key is safe only if users cannot
// choose their access keys.
package middleware

import (
	"context"
	"maps"
	"sync"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/voterindex"
	"apus/impl/web"
)

// Env holds the dependencies that the daemon passes to filter constructors.
type Env struct {
	Host   *host.Host
	Swift  *config.Swift
	Info   *Capabilities
	Events *event.Sink
	// Rings is nil if the daemon has no rings.
	Rings Rings
	// App is the config section of the app at the end of the pipeline, where older
	// configurations set some filter options. It may be nil.
	App *config.Section
	// Proxy is the app itself, for requests that no filter may change. It is nil in tests of single filters.
	Proxy web.Handler
	// Before and After hold the paste names of the filters that precede and follow this one in
	// the pipeline, in order.
	Before, After []string
	// Lifecycle takes the work that a filter does when the daemon starts and stops.
	Lifecycle *Lifecycle
	// WrapServer, unless nil, registers a filter that sees each client request before the pipeline does.
	WrapServer func(web.Filter)
	// Risks describes the daemon's settings that weaken strong consistency.
	Risks []string
	// Voters is the app's cache of the memberships on its devices, or nil if it has none.
	Voters *voterindex.Cache
}

// Rings finds rings by name: "account", "container", "object", "object-1", ….
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// Constructor builds a filter from its section of the .conf file. Invalid options are recorded
// in opts and reported together; the returned error is for failures that are not tied to an
// option.
type Constructor func(env *Env, opts *config.Section) (web.Filter, error)

// Capabilities holds the content of GET /info. Each filter registers its section when it is
// built.
type Capabilities struct {
	mu struct {
		sync.Mutex
		public, admin map[string]any
	}
}

// NewCapabilities returns an empty set of capabilities.
func NewCapabilities() *Capabilities {
	c := &Capabilities{}
	c.mu.public, c.mu.admin = map[string]any{}, map[string]any{}
	return c
}

// Register adds a section that is visible to all clients.
func (c *Capabilities) Register(section string, value any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.public[section] = value
}

// Public returns a copy of the registered sections.
func (c *Capabilities) Public() map[string]any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.mu.public)
}

// RegisterAdmin adds a section that only requests signed with admin_key see.
func (c *Capabilities) RegisterAdmin(section string, value any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.admin[section] = value
}

// Admin returns a copy of the sections added by RegisterAdmin.
func (c *Capabilities) Admin() map[string]any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.mu.admin)
}

// Authenticator is the handler of an auth filter that s3api can call instead of sending it a TEST sub-request.
// s3api does so if such filters follow it directly, and Env.After names no other filter that may act on a TEST.
type Authenticator interface {
	// Authenticate changes a request that has a Proof as Serve would, but does not pass it on.
	Authenticate(ctx context.Context, req *web.Request)
	// Next returns the handler to which Serve passes requests.
	Next() web.Handler
}

// ConfiguredUsers is the handler of tempauth, as the iam filter sees it.
type ConfiguredUsers interface {
	// Fingerprint returns a secret value that changes with the key or the groups of "account:user", or "" if there is no such user.
	Fingerprint(user string) string
	// StorageURL returns the scheme and host with which storage URLs begin.
	StorageURL(*web.Request) string
}

// Encryption is the admin section "encryption".
type Encryption struct {
	Enabled bool `json:"enabled"`
}

// Encrypts reports whether new objects are encrypted at rest. Filters are built innermost first,
// so a constructor can ask about the filters after its own.
func (c *Capabilities) Encrypts() bool { return c.Admin()["encryption"] == Encryption{Enabled: true} }

// KeymasterSection is the admin section of /info that holds [Keymaster].
const KeymasterSection = "keymaster"

// Keymaster tells s3api and "apus root-secret status" which root secret a proxy encrypts with, and since when.
type Keymaster struct {
	Active string    `json:"active_root_secret_id"`
	IDs    []string  `json:"root_secret_ids"`
	Since  time.Time `json:"since"`
}
