package services

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"apus/ci/interop/peer"
	"apus/ci/openstack"
	"apus/sim/keystone"
)

// The pipeline has the filter twice: in OpenStack-Ansible's position and in swift-operator's.
const (
	meteredFilters  = "outer cache listing_formats bulk authtoken s3api keystoneauth tempauth copy slo dlo versioned_writes symlink inner"
	meteredSections = `[filter:outer]
paste.filter_factory = ceilometermiddleware.swift:filter_factory
url = %[1]s
topic = outer
metadata_headers = X-Color, x_shape
ignore_projects = gnocchi
%[2]s
[filter:inner]
paste.filter_factory = ceilometermiddleware.swift:filter_factory
url = %[1]s
topic = inner
driver = messaging
nonblocking_notify = true
[filter:authtoken]
paste.filter_factory = keystonemiddleware.auth_token:filter_factory
delay_auth_decision = true
%[2]s
[filter:tempauth]
use = egg:swift#tempauth
reseller_prefix = TEMPAUTH
user_s3_user = secret .admin
`
)

// sendRequests sends the same requests to each implementation. The last is a DELETE of "end".
func sendRequests(p *proxy, account, ignoredToken string) {
	c := account + "/c"
	p.do(200, "GET /info", "")
	p.do(201, "PUT "+c, "")
	p.do(201, "PUT "+c+"/dir/o", strings.Repeat("x", 300_000), "X-Color", "red", "X-Shape", "é")
	p.do(201, "PUT "+c+"/caf%C3%A9%20%25", "small")
	p.do(200, "GET "+c+"/dir/o", "")
	p.do(206, "GET "+c+"/dir/o", "", "Range", "bytes=10-19")
	p.do(200, "HEAD "+c+"/dir/o", "")
	p.do(202, "POST "+c+"/dir/o", "")
	p.do(200, "OPTIONS "+c, "")
	p.do(200, "GET "+c+"/", "")
	p.do(204, "HEAD "+account, "")
	p.do(404, "GET "+c+"/missing", "")
	p.do(404, "HEAD "+c+"/missing", "")
	p.do(401, "GET "+c, "", "X-Auth-Token", "invalid", "X-Project-Id", "forged")
	p.do(403, "GET "+c, "", "X-Auth-Token", ignoredToken)
	p.do(201, "COPY "+c+"/dir/o", "", "Destination", "c/copy")
	p.do(201, "PUT "+c+"/copy", "", "X-Copy-From", "c/dir/o")
	p.do(201, "PUT "+c+"/dlo", "", "X-Object-Manifest", "c/dir/")
	p.do(200, "GET "+c+"/dlo", "")
	p.do(201, "PUT "+c+"/slo?multipart-manifest=put", `[{"path": "c/copy"}, {"path": "c/dir/o"}]`)
	p.do(200, "GET "+c+"/slo", "")
	p.do(200, "POST "+account+"?bulk-delete", "c/dlo", "Accept", "text/plain")
	p.do(201, "PUT "+c+"/link", "", "X-Symlink-Target", "c/copy")
	p.do(200, "GET "+c+"/link", "")
	for _, step := range [][3]string{{"PUT", "/bucket"}, {"PUT", "/bucket/dir/key", "s3 body"}, {"GET", "/bucket/dir/key"}} {
		date, mac := time.Now().UTC().Format(http.TimeFormat), hmac.New(sha1.New, []byte("secret"))
		fmt.Fprintf(mac, "%s\n\n\n%s\n%s", step[0], date, step[1])
		p.do(200, step[0]+" "+step[1], step[2], "X-Auth-Token", "", "Date", date, "Authorization", "AWS s3:user:"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	p.do(404, "DELETE "+c+"/end", "")
}

// receive returns the messages of a queue up to the first that contains last.
func receive(t *testing.T, channel *amqp.Channel, queue, last string) (messages []amqp.Delivery) {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		m, found, err := channel.Get(queue, true)
		require.NoError(t, err)
		if !found {
			time.Sleep(10 * time.Millisecond)
		} else if messages = append(messages, m); strings.Contains(string(m.Body), last) {
			return messages
		}
	}
	t.Fatalf("%s has no message with %q", queue, last)
	return nil
}

var variable = []*regexp.Regexp{
	regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`),
	regexp.MustCompile(`\d{4}-\d\d-\d\d`), regexp.MustCompile(`\d\d:\d\d:\d\d(\.\d{6})?`),
}

// normalize returns the properties and bodies of messages, without times and random IDs.
func normalize(t *testing.T, messages []amqp.Delivery) (all []string) {
	for _, d := range messages {
		for _, pattern := range variable {
			d.Body = pattern.ReplaceAll(d.Body, []byte("*"))
		}
		var m map[string]any
		require.NoError(t, json.Unmarshal(d.Body, &m))
		if text, ok := m["oslo.message"].(string); ok {
			delete(m, "oslo.message")
			require.NoError(t, json.Unmarshal([]byte(text), &m))
		}
		require.Regexp(t, "^[0-9a-f]{32}$", m["_unique_id"])
		delete(m, "_unique_id")
		// Debian's ceilometermiddleware predates the measurement storage.api.request.
		payload := m["payload"].(map[string]any)
		measurements, _ := payload["measurements"].([]any)
		payload["measurements"] = append([]any{}, slices.DeleteFunc(measurements, func(m any) bool { return strings.Contains(fmt.Sprint(m), "storage.api.request") })...)
		text, err := json.Marshal([]any{d.Exchange, d.RoutingKey, d.ContentType, d.ContentEncoding, d.DeliveryMode, d.Priority, len(d.Headers), d.Expiration, m})
		require.NoError(t, err)
		all = append(all, string(text))
	}
	return all
}

func testCeilometer(t *testing.T, r *rabbit) {
	identity := openstack.SharedKeystone(t)
	service := identity.AddUser(keystone.User{Name: "metering", Project: "service", Roles: []string{"admin"}})
	user, ignored := identity.AddUser(keystone.User{Name: "demo", Roles: []string{"admin"}}), identity.AddUser(keystone.User{Name: "gnocchi", Roles: []string{"member"}})
	url, account := r.url("ssl=0", r.Broker.Addr), "/v1/AUTH_"+user.ProjectID

	// These queues receive a copy of each message.
	channel := r.Channel(t)
	require.NoError(t, channel.ExchangeDeclare("swift", "topic", false, false, false, false, nil))
	for _, topic := range []string{"outer", "inner"} {
		_, err := channel.QueueDeclare(topic, false, false, false, false, nil)
		require.NoError(t, err)
		require.NoError(t, channel.QueueBind(topic, topic+".info", "swift", false, nil))
	}
	var p *proxy
	var messages [2]map[string][]string
	for i, m := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
		p = startCluster(t).startProxy(t, m, meteredFilters, fmt.Sprintf(meteredSections, url, service.Options(identity.URL())))
		p.token = identity.IssueToken(user, time.Hour)
		sendRequests(p, account, identity.IssueToken(ignored, time.Hour))
		messages[i] = map[string][]string{}
		for _, topic := range []string{"outer", "inner"} {
			messages[i][topic] = normalize(t, receive(t, channel, topic, "/c/end"))
		}
	}
	for topic, want := range messages[0] {
		require.Equal(t, strings.Join(want, "\n"), strings.Join(messages[1][topic], "\n"), topic)
		consumed := consume(t, url, "swift", topic, 2*len(want))
		for _, m := range consumed[len(want):] {
			require.Equal(t, []any{"ceilometermiddleware", "objectstore.http.request"}, []any{m["publisher_id"], m["event_type"]})
		}
	}
	require.NotContains(t, p.log(), "PRECONDITION_FAILED", "both declare the same queues")

	testAbortedRequests(t, p, channel, account+"/c")

	r.Kill()
	p.do(200, "GET "+account+"/c/copy", "")
	p.Stop()
	require.Contains(t, p.log(), "dropped notifications")
	require.NotRegexp(t, "pass(@|%40)word", p.log())
}

func testAbortedRequests(t *testing.T, p *proxy, channel *amqp.Channel, container string) {
	abort := func(method, object, rest string, read int64) string {
		conn, err := net.Dial("tcp", p.addr)
		require.NoError(t, err)
		fmt.Fprintf(conn, "%s %s/%s HTTP/1.1\r\nHost: proxy\r\nX-Auth-Token: %s\r\n%s", method, container, object, p.token, rest)
		_, err = io.CopyN(io.Discard, conn, read)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		all := normalize(t, receive(t, channel, "outer", `\"action\":\"`+strings.ToLower(method)))
		return regexp.MustCompile(`"result":(\d+)`).FindStringSubmatch(all[len(all)-1])[1]
	}
	require.Equal(t, "5", abort("PUT", "partial", "Content-Length: 100\r\n\r\n12345", 0))
	const size = 64 << 20
	p.do(201, "PUT "+container+"/large", strings.Repeat("x", size))
	sent, err := strconv.Atoi(abort("GET", "large", "\r\n", 1<<20))
	require.NoError(t, err)
	require.True(t, sent > 1_000_000 && sent < size, "%d bytes", sent)
}
