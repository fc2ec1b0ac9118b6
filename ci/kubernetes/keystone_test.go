package kubernetes

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools/kubernetesrings/apitest"
	"apus/sim/keystone"
)

// listening is a host.Net with one open listener.
type listening struct {
	host.Net
	ln net.Listener
}

func (n listening) Listen(string) (net.Listener, error) { return n.ln, nil }

func testKeystoneAndEncryption(t *testing.T, k *cluster) {
	const password = "100%#se: cret"
	ln, ca := apitest.Secure(t, k.listen())
	identity, url := keystone.New(listening{ln: ln}, real.Clock{}, ln.Addr().String()), "https://"+ln.Addr().String()+"/v3"
	identity.AddEndpoint("identity", "one", url)
	identity.AddUser(keystone.User{Name: "swift", Password: password, Project: "service", Roles: []string{"admin", "service"}})
	user := identity.AddUser(keystone.User{Name: "demo", Roles: []string{"swiftoperator"}})
	require.NoError(t, identity.Start())
	defer identity.Stop()

	rootSecret := base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text()))
	k.objects.add(&corev1.ConfigMap{ObjectMeta: named("certificates"), Data: map[string]string{"keystone.crt": string(ca)}})
	k.objects.add(secret("keys", "keymaster.conf", "[keymaster]\nencryption_root_secret = "+rootSecret+"\n"))
	k.objects.add(secret("hash", "swift.conf", "[swift-hash]\nswift_hash_path_suffix = test\n"))
	require.NoError(t, k.apply(fmt.Sprintf(`
rings: {replicas: 1}
storage: {replicas: 1}
existingHashSecret: hash
existingCAConfigMap: certificates
auth: {type: keystone, keystone: {url: %q, region: one, password: %q}}
encryption: {enabled: true, existingSecret: keys}`, url, password)))
	k.runJob("job")
	k.reconcile()

	c := &client{cluster: k, account: "AUTH_" + user.ProjectID, uploaded: map[string]string{}}
	resp, _ := c.do("PUT", "/v1/"+c.account+"/c", "")
	require.Equal(t, http.StatusUnauthorized, resp.StatusCode)

	accessKey, secretKey := identity.AddEC2Credential(user)
	k.putS3(accessKey, secretKey, "/bucket", "")
	k.putS3(accessKey, secretKey, "/bucket/key", "/key")

	c.token = identity.IssueToken(user, time.Hour)
	require.Equal(t, "/key", c.must("GET", "/bucket/key", ""))
	c.must("PUT", "/c", "")
	c.upload("object", 10000)
	c.checkDownloads()
	await(t, "both object files", time.Minute, func() bool { return len(k.files(0, "data")) == 2 })
	for _, file := range k.files(0, "data") {
		stored, err := os.ReadFile(file)
		require.NoError(t, err)
		require.False(t, strings.Contains(string(stored), c.uploaded["object"][:26]), "%s holds plaintext", file)
	}
	expire(t, c)
	k.checkLogs(password, rootSecret, secretKey, c.token)
}
