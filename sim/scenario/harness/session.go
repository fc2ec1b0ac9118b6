package harness

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/sim/cluster"
)

// Session is a client with a clock for S3 signatures and a random stream for object contents.
type Session struct {
	*Client
	Now  func() time.Time // the time on the proxies' clocks
	Rand *rand.Rand
}

// NewSession returns a session without a clock. The caller sets Now before it sends signed requests.
func NewSession(k *Client, rng *rand.Rand) *Session { return &Session{Client: k, Rand: rng} }

// Signed returns a copy of the session that signs its requests as an S3 client.
func (f *Session) Signed() *Session {
	own, k := *f, *f.Client
	k.Token, k.Account = "", ""
	k.sign = func(req *http.Request) {
		s3.Sign(req, &target.User{Name: cluster.AuthUser, Key: cluster.AuthKey}, f.Now())
	}
	own.Client = &k
	return &own
}

// Resource is an object to download, with its expected content.
type Resource struct {
	Description string
	Path        string // below the account, with its query
	Content     string
	Header      Header
	Client      *Client
	// SingleRange means that a request for several ranges returns the entire object.
	SingleRange bool
}

// HeaderWith returns the headers of t plus one more.
func (t Resource) HeaderWith(name, value string) Header {
	return MergeHeaders(t.Header, Header{name: value})
}

// RandomText returns size bytes of unique content.
func (f *Session) RandomText(size int) string {
	return strings.Repeat(fmt.Sprintf("%016x ", f.Rand.Uint64()), size/17+1)[:size]
}
