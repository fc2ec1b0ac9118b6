package consistency

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"apus/conformance/target"
)

// maxKeys keeps a listing within one page.
const maxKeys = 100

// Options configure a run. Start from Defaults.
type Options struct {
	API          string   // "swift" or "s3"
	Endpoints    []string // URLs of one store, without a path
	Auth         string   // Swift's auth URL; empty means /auth/v1.0 of each endpoint
	Owner        target.User
	Region       string // for S3 signatures
	Policy       string // storage policy; empty means the default
	Conditional  bool   // also send conditional PUTs
	Clients      int
	Keys         int // the number of keys in use at a time
	Seed         uint64
	Duration     time.Duration // of the workload
	Timeout      time.Duration // of one request
	CheckTimeout time.Duration
	// Started, if not nil, is called when the container exists and faults may begin.
	Started func(container string)
	// Completed, if not nil, is called by each client after each request of the workload, so that
	// faults can depend on the workload's progress.
	Completed func(Op)

	pause time.Duration // of a client after an error
}

// Defaults returns the default options, which lack only the endpoints.
func Defaults() Options {
	return Options{API: "swift", Owner: target.User{Name: "test:tester", Key: "testing"}, Region: "us-east-1", Clients: 8, Keys: 4, Seed: 1,
		Duration: 30 * time.Second, Timeout: 10 * time.Second, CheckTimeout: time.Minute, pause: 100 * time.Millisecond}
}

// Validate returns an error that names the command-line flag of an invalid option.
func (o Options) Validate() error {
	switch {
	case o.API != "swift" && o.API != "s3":
		return fmt.Errorf("--api is %q; give swift or s3", o.API)
	case len(o.Endpoints) == 0:
		return errors.New("--endpoint is missing; give a URL without a path, for example http://127.0.0.1:8080")
	case o.Conditional && o.API != "s3":
		return errors.New("--conditional is set, but the Swift API has no compare-and-swap; omit it or give --api s3")
	case o.Auth != "" && o.API == "s3":
		return fmt.Errorf("--auth is %q, but the S3 API has no auth URL; omit it or give --api swift", o.Auth)
	case o.Clients < len(o.Endpoints):
		return fmt.Errorf("--clients is %d; give at least %d, one for each endpoint", o.Clients, len(o.Endpoints))
	case o.Keys < 1 || o.Keys > maxKeys:
		return fmt.Errorf("--keys is %d; give a number from 1 to %d", o.Keys, maxKeys)
	}
	for flag, d := range map[string]time.Duration{"duration": o.Duration, "timeout": o.Timeout, "check-timeout": o.CheckTimeout} {
		if d <= 0 {
			return fmt.Errorf("--%s is %s; give a positive duration, for example 30s", flag, d)
		}
	}
	for _, e := range o.Endpoints {
		u, err := url.Parse(e)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.Path != "" && u.Path != "/" {
			return fmt.Errorf("--endpoint is %q; give a URL without a path, for example http://127.0.0.1:8080", e)
		}
	}
	return nil
}
