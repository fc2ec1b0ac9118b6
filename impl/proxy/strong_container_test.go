package proxy_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

// mixed has an eventually consistent default policy, and the strong policy "coded".
var mixed = scheme{2, 1, 1, "eventual,strong"}

func (r replica) policy(t testing.TB) string {
	return r.send(t, "HEAD", "", "").header.Get(swift.BackendStoragePolicyIndex)
}

// missingContainer creates the account and the voters of /c, and returns its replicas.
func (a *aio) missingContainer(t testing.TB) []replica {
	require.Equal(t, 204, a.do(t, "POST", "", nil).status)
	require.Equal(t, 404, a.do(t, "HEAD", "/c", nil).status)
	return a.replicas(t, "/c")
}

func TestRepeatedPutKeepsStrongPolicy(t *testing.T) {
	for requested, want := range map[string]int{"": 202, "coded": 202, "Policy-0": 409} {
		a := mixed.start(t)
		rs := a.missingContainer(t)
		a.setDown(rs[2:]...)
		require.Equal(t, 201, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", "coded").status)
		for _, down := range rs[2:] {
			a.setDown(down)
			assert.Equal(t, want, a.do(t, "PUT", "/c", nil, "X-Storage-Policy", requested).status, requested)
		}
		for _, r := range rs {
			if r.send(t, "HEAD", "", "").status == 204 {
				assert.Equal(t, "1", r.policy(t), "%s after a PUT with %q", r.server, requested)
			}
		}
	}
}

func TestReadChoosesPolicyAsReplicationDoes(t *testing.T) {
	a := mixed.start(t)
	rs := a.missingContainer(t)
	for _, r := range rs[:2] {
		r.write(t, "PUT", "", 1, swift.BackendStoragePolicyIndex, "1")
	}
	rs[2].write(t, "PUT", "", 2)
	a.setDown(rs[0])
	require.Equal(t, "coded", a.do(t, "HEAD", "/c", nil).header.Get("X-Storage-Policy"))
}

func TestHandoffInOtherPolicyDoesNotReviveStrongContainer(t *testing.T) {
	a := mixed.start(t)
	rs := a.container(t, "/c", swift.BackendStoragePolicyIndex, "1")
	rs[3].write(t, "PUT", "", 2)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil).status)
	require.Equal(t, 404, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status)
}
