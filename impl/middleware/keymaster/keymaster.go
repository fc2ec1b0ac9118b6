// Package keymaster gives the encryption filter its root secrets, through the request's context.
//
// The filter keymaster reads them from the configuration. Other keymasters are a [Kind] with
// another [Source]. All kinds have the options active_root_secret_id, meta_version_to_write and
// keymaster_config_path, which names a file that holds all other options.
//
// If a pipeline has several keymasters, the last one's active secret encrypts, and the secrets of
// all decrypt.
//
// # Key servers
//
//   - The root secret is the stored payload, as in Swift. A Barbican secret of type text/plain is
//     not decoded, even if it is base64.
//   - A payload of fewer than 32 bytes is refused. Swift checks only the declared length.
//   - Barbican is the only api_class. Application credentials and cafile are additions that Swift's
//     kms_keymaster lacks.
//   - KMIP connections use TLS 1.2 or later, with ECDHE cipher suites. As in PyKMIP, any server
//     certificate from ca_certs is accepted, whichever host it names.
package keymaster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/middleware"
	"apus/impl/web"
)

// Source provides the root secrets of one keymaster.
type Source interface {
	// IDs returns the IDs of the secrets that Load will return.
	IDs() []string
	// Load returns the secrets by ID. It is called once, and may use the network.
	Load(ctx context.Context) (map[string]atrest.Secret, error)
}

// Kind describes one keymaster filter.
type Kind struct {
	// Name is the name of the filter, and of its section in the file at keymaster_config_path.
	Name string
	// Options lists the source's options, which must not be in the filter's section if it has
	// keymaster_config_path. A final * matches any suffix.
	Options []string
	// NewSource reads those options, as a [middleware.Constructor] does.
	NewSource func(h *host.Host, opts *config.Section) (Source, error)
}

const (
	pathOption    = "keymaster_config_path"
	activeOption  = "active_root_secret_id"
	versionOption = "meta_version_to_write"
)

// New is the filter's [middleware.Constructor]. The secrets are loaded when the daemon starts.
func (k Kind) New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	l, err := k.fromFilter(env.Host, opts)
	if err != nil {
		return nil, err
	}
	env.Info.RegisterAdmin(middleware.KeymasterSection, l.info(env))
	var secrets *atrest.Secrets
	env.Lifecycle.OnStart(func(ctx context.Context) (err error) {
		secrets, err = l.load(ctx)
		return err
	})
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			return next.Serve(atrest.WithSecrets(ctx, secrets), req)
		})
	}, nil
}

// loader is a configured keymaster.
type loader struct {
	name    string
	source  Source
	active  string
	version atrest.Version
}

func (l loader) load(ctx context.Context) (*atrest.Secrets, error) {
	byID, err := l.source.Load(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: cannot load the root secrets: %w", l.name, err)
	}
	return atrest.NewSecrets(byID, l.active, l.version)
}

// fromFilter reads a filter's section, or the file to which it points.
func (k Kind) fromFilter(h *host.Host, opts *config.Section) (loader, error) {
	name := opts.String(pathOption, "")
	if name == "" {
		return k.fromSection(h, opts)
	}
	if strings.Contains(name, "\n") { // the errors below would quote the next line, which may be a secret
		return loader{}, fmt.Errorf("%s must be one line; remove the indentation of the line after it", pathOption)
	}
	for _, pattern := range append([]string{activeOption}, k.Options...) {
		prefix, wildcard := strings.CutSuffix(pattern, "*")
		for _, option := range opts.Prefixed(prefix) {
			if wildcard || option == prefix {
				opts.Fail(option, "must not be set together with "+pathOption+"; move it to "+name)
			}
		}
	}
	if _, ok := opts.Lookup(versionOption); ok {
		opts.Doubt(versionOption, "unset; move it to "+name)
	}
	file, err := config.Load(h.FS, name)
	if err != nil {
		return loader{}, fmt.Errorf("%s: %w", pathOption, err)
	}
	if !file.Has(k.Name) {
		return loader{}, fmt.Errorf("%s: %s has no section [%s]", pathOption, name, k.Name)
	}
	l, err := k.fromSection(h, file.Section(k.Name))
	return l, file.Join(err)
}

// fromSection reads the section that holds the options.
func (k Kind) fromSection(h *host.Host, opts *config.Section) (loader, error) {
	l := loader{name: k.Name, active: opts.String(activeOption, ""), version: atrest.Version(opts.String(versionOption, ""))}
	if l.version == "" {
		l.version = atrest.Version2
	}
	if !l.version.Known() {
		opts.Fail(versionOption, "must be 1, 2 or 3")
	}
	var err error
	if l.source, err = k.NewSource(h, opts); err != nil {
		return loader{}, err
	}
	switch ids := slices.Sorted(slices.Values(l.source.IDs())); {
	case len(ids) == 0:
		return loader{}, fmt.Errorf("[%s] configures no root secret; see docs/deploy/encryption.md", opts.Name)
	case !slices.Contains(ids, l.active) && opts.Err() == nil: // the ID of an invalid option may hold its secret
		opts.Fail(activeOption, fmt.Sprintf("must be the ID of a configured root secret: one of %q", ids))
	}
	return l, nil
}

// SecretOption is an option that defines one root secret.
type SecretOption struct{ Name, ID, Value string }

// SecretOptions returns the options called name, whose ID is empty, and name_ID, sorted.
func SecretOptions(opts *config.Section, name string) (all []SecretOption) {
	for _, option := range opts.Prefixed(name) {
		id, ok := strings.CutPrefix(option[len(name):], "_")
		if option != name && (!ok || id == "") {
			opts.Fail(option, "is not a valid option name; write "+name+" or "+name+"_ID")
			continue
		}
		all = append(all, SecretOption{option, id, opts.String(option, "")})
	}
	return all
}
