package iam_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/iamclient"
	"apus/impl/host"
	"apus/impl/iam"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	simnet "apus/sim/net"
	"apus/sim/scenario/harness"
)

const (
	filterSecret = "the filter's secret has 32 bytes"
	outageGrace  = 45 * time.Second
)

var ownerKeys = iamapi.Credentials{AccessKeyID: cluster.AuthUser, SecretAccessKey: cluster.AuthKey}

// simulated is a cluster in virtual time, with two proxies that share a memcached. Its policy is eventually consistent,
// and no replicator runs, so a node that has missed a change stays stale.
type simulated struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	owners  [2]*harness.Client // by proxy
	key     iamapi.Credentials // of the user ann, who may read /data/a
	cached  logBuffer          // what was sent to memcached
}

func simulate(t *testing.T, test func(*simulated)) {
	engine.RunTest(t, 1, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		s := &simulated{t: t, ctx: ctx}
		cfg := cluster.Config{Nodes: 3, Proxies: 2, Memcacheds: 1, Clients: 2, PartPower: 2}
		cfg.Nets = func(_ string, n host.Net) host.Net { return cacheTap{n, &s.cached} }
		cfg.Tune = func(l *layout.Cluster) {
			harness.Tune(l)
			l.IAMSecret = base64.StdEncoding.EncodeToString([]byte(filterSecret))
			l.Filters = map[string][]string{"iam": {fmt.Sprint("outage_grace = ", outageGrace.Seconds())}}
		}
		return harness.RunCluster(ctx, w, cfg, &engine.Report{}, func(c *cluster.Cluster) error {
			s.cluster = c
			s.setUp()
			test(s)
			return nil
		})
	})
}

func (s *simulated) setUp() {
	var err error
	for i := range s.owners {
		s.owners[i], err = harness.Dial(s.ctx, s.cluster, i)
		require.NoError(s.t, err)
	}
	for _, path := range []string{"/data", "/data/a"} {
		_, err = s.owners[0].Expect(s.ctx, http.StatusCreated, "PUT", path, "", nil)
		require.NoError(s.t, err)
	}
	s.call(ownerKeys, "CreateUser", "UserName", "ann")
	s.call(ownerKeys, "AttachUserPolicy", "UserName", "ann", "PolicyArn", iamapi.PolicyARN("read-only"))
	key := s.call(ownerKeys, "CreateAccessKey", "UserName", "ann").AccessKey
	s.key = iamapi.Credentials{AccessKeyID: key.AccessKeyID, SecretAccessKey: key.SecretAccessKey}
}

// call sends a request to IAM or STS at the first proxy.
func (s *simulated) call(keys iamapi.Credentials, action string, params ...string) *iamapi.Result {
	api := iamclient.Client{Endpoint: s.owners[0].BaseURL, HTTP: s.owners[0].HTTP, Clock: s.cluster.Host(0).Clock, Credentials: keys}
	r, err := api.Call(s.ctx, action, params...)
	require.NoError(s.t, err, action)
	return r
}

// login requests a Swift token from the second proxy.
func (s *simulated) login(keys iamapi.Credentials) (status int, token string) {
	anonymous := harness.Client{BaseURL: s.owners[1].BaseURL, HTTP: s.owners[1].HTTP}
	resp, err := anonymous.Send(s.ctx, "GET", "/auth/v1.0", "",
		harness.Header{"X-Auth-User": keys.AccessKeyID, "X-Auth-Key": keys.SecretAccessKey, "X-Amz-Security-Token": keys.SessionToken})
	require.NoError(s.t, err)
	defer resp.Body.Close()
	return resp.StatusCode, resp.Header.Get("X-Auth-Token")
}

func (s *simulated) wantLogin(want int, when string) {
	status, _ := s.login(s.key)
	assert.Equal(s.t, want, status, when)
}

// cutOff separates a proxy from some nodes until heal is called. It takes their indexes.
func (s *simulated) cutOff(proxy int, nodes ...int) (heal func()) {
	network := s.cluster.Network()
	ip, _, _ := strings.Cut(s.cluster.ProxyAddrs()[proxy], ":")
	for _, i := range nodes {
		network.SetRule(fmt.Sprint("cut ", i), simnet.Rule{Kind: simnet.Partition, From: ip, To: s.cluster.Nodes()[i].IP, Both: true})
	}
	return func() {
		for _, i := range nodes {
			network.ClearRule(fmt.Sprint("cut ", i))
		}
	}
}

func (s *simulated) disableUser() {
	s.call(ownerKeys, "UpdateUser", "UserName", "ann", "Status", "Inactive")
}

type cacheTap struct {
	host.Net
	sent *logBuffer
}

func (t cacheTap) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := t.Net.Dial(ctx, addr)
	if err == nil && strings.HasSuffix(addr, ":11211") {
		conn = tappedConn{conn, t.sent}
	}
	return conn, err
}

type tappedConn struct {
	net.Conn
	sent *logBuffer
}

func (c tappedConn) Write(p []byte) (int, error) {
	_, _ = c.sent.Write(p) // it never fails
	return c.Conn.Write(p)
}

func TestNoSecretIsSentToMemcached(t *testing.T) {
	simulate(t, func(s *simulated) {
		s.call(ownerKeys, "CreateRole", "RoleName", "reader", "AssumeRolePolicyDocument", trusting("arn:aws:iam::test:user/ann"))
		s.call(ownerKeys, "AttachRolePolicy", "RoleName", "reader", "PolicyArn", iamapi.PolicyARN("read-only"))
		session, role := s.call(s.key, "GetSessionToken"), s.call(s.key, "AssumeRole", "RoleArn", "arn:aws:iam::test:role/reader")
		secrets := []string{filterSecret, base64.StdEncoding.EncodeToString([]byte(filterSecret)), session.Credentials.SessionToken, role.Credentials.SessionToken}
		for _, keys := range []iamapi.Credentials{s.key, *session.Credentials, *role.Credentials} {
			s.call(keys, "GetCallerIdentity")
			user := *s.owners[1]
			_, user.Token = s.login(keys)
			_, err := user.Expect(s.ctx, http.StatusOK, "GET", "/data/a", "", nil)
			assert.NoError(t, err)
			assert.Equal(t, http.StatusOK, s.getWithS3(keys))
			secrets = append(secrets, keys.SecretAccessKey, user.Token)
		}
		assert.NotEmpty(t, s.cached.String())
		for _, secret := range secrets {
			assert.NotContains(t, s.cached.String(), secret)
		}
	})
}

func (s *simulated) getWithS3(keys iamapi.Credentials) (status int) {
	req, err := http.NewRequestWithContext(s.ctx, "GET", s.owners[1].BaseURL+"/data/a", nil)
	require.NoError(s.t, err)
	req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	require.NoError(s.t, v4.NewSigner().SignHTTP(s.ctx, client{keys: keys}.signing(), req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", s.cluster.Host(1).Clock.Now()))
	resp, err := s.owners[1].HTTP.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	return resp.StatusCode
}

func TestCachedUserLastsForOutageGrace(t *testing.T) {
	simulate(t, func(s *simulated) {
		const loginTime = 2 * iam.MaxAge // the reads of the key and of the user time out in turn
		end := time.Now().Add(outageGrace)
		s.wantLogin(http.StatusOK, "before the outage")
		heal := s.cutOff(1, 1, 2)
		s.disableUser()
		for ; time.Until(end) > loginTime; time.Sleep(time.Second) {
			s.wantLogin(http.StatusOK, "within outage_grace")
		}
		time.Sleep(time.Until(end) + time.Second)
		s.wantLogin(http.StatusServiceUnavailable, "after outage_grace")
		heal()
		time.Sleep(iam.MaxAge)
		s.wantLogin(http.StatusUnauthorized, "after the outage")
	})
}

func TestStaleReplicaRevivesNoKey(t *testing.T) {
	simulate(t, func(s *simulated) {
		heal := s.cutOff(0, 0)
		s.disableUser()
		heal()
		for range 20 { // the proxy reads the user each time, and tries the nodes in a random order
			time.Sleep(iam.MaxAge)
			s.wantLogin(http.StatusUnauthorized, "with all nodes")
		}
		defer s.cutOff(1, 1, 2)()
		time.Sleep(outageGrace)
		s.wantLogin(http.StatusServiceUnavailable, "with only the stale node")
	})
}
