package ceilometer_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/ceilometer"
	"apus/impl/middleware/copy"
	"apus/impl/middleware/domainremap"
	"apus/impl/middleware/filtertest"
	"apus/impl/s3api"
	"apus/impl/web"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
	"apus/sim/rabbitmq"
	"apus/sim/rabbitmq/rabbitmqtest"
)

type fixture struct {
	*keystonetest.World
	t      *testing.T
	broker *rabbitmq.Server
	filter web.Filter
}

func run(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		filtertest.TrackBodies(t)
		f := &fixture{World: keystonetest.Start(t), t: t}
		f.broker = rabbitmq.New(f.Network.Process("rabbitmq", "10.0.9.1"), "10.0.9.1:5672", rabbitmq.Config{Username: "u", Password: "p", VirtualHost: "/"})
		stop, err := f.broker.Start()
		require.NoError(t, err)
		t.Cleanup(stop)
		test(t, f)
	})
}

// start builds the filter, followed in the pipeline by the filters named after.
func (f *fixture) start(options string, after ...string) {
	f.filter, _ = filtertest.Filter(f.t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		env.After = after
		if _, ok := opts.Lookup("driver"); !ok {
			opts.Set("driver", "messaging")
		}
		return ceilometer.New(env, opts)
	}, f.Host, "url = rabbit://u:p@10.0.9.1/\n"+options, nil)
}

func (f *fixture) do(req *web.Request, response string) {
	filtertest.Do(f.filter(filtertest.NewNext(filtertest.Respond(200, response))), req)
}

func (f *fixture) take() [][]byte {
	time.Sleep(time.Second)
	return f.broker.Take("notifications.info")
}

type event struct {
	Action, Outcome string
	Initiator       struct {
		ID      string
		Project string `json:"project_id"`
	}
	Target struct {
		ID, Action string
		Metadata   map[string]any
	}
	Measurements []struct {
		Result int
		Metric struct{ Name string }
	}
}

func (f *fixture) events() []event { return rabbitmqtest.Payloads[event](f.t, f.take()...) }

func (f *fixture) event() event {
	f.t.Helper()
	events := f.events()
	require.Len(f.t, events, 1)
	return events[0]
}

// bytes returns the bytes received and sent.
func (e event) bytes() (counts [2]int) {
	for _, m := range e.Measurements {
		switch m.Metric.Name {
		case "storage.objects.incoming.bytes":
			counts[0] = m.Result
		case "storage.objects.outgoing.bytes":
			counts[1] = m.Result
		}
	}
	return counts
}

func TestEvent(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.start("metadata_headers = X-Color, x_shape, X-Absent")
		req := filtertest.Request("PUT", "/v1/AUTH_p/c/dir/é o", "X-User-Id", "u", "X-Project-Id", "p", "X-Color", "red", "X-Shape", "é")
		req.Body = strings.NewReader("12345")
		f.do(req, "123")
		payloads := rabbitmqtest.Payloads[json.RawMessage](t, f.take()...)
		require.Len(t, payloads, 1)
		require.JSONEq(t, `{
			"typeURI": "http://schemas.dmtf.org/cloud/audit/1.0/event", "eventType": "activity", "id": "ID",
			"eventTime": "2000-01-01T00:00:00.000000", "action": "update", "outcome": "success", "observer": {"id": "target"},
			"initiator": {"typeURI": "service/security/account/user", "id": "u", "project_id": "p"},
			"target": {"typeURI": "service/storage/object", "id": "p", "action": "put", "metadata": {
				"path": "v1/AUTH_p/c/dir/%C3%83%C2%A9%20o", "version": "v1", "container": "c", "object": "dir/%C3%83%C2%A9%20o",
				"http_header_x_color": "red", "http_header_x_shape": "Ã©"}},
			"measurements": [
				{"result": 1, "metric": {"metricId": "ID", "name": "storage.api.request", "unit": "request"}},
				{"result": 5, "metric": {"metricId": "ID", "name": "storage.objects.incoming.bytes", "unit": "B"}},
				{"result": 3, "metric": {"metricId": "ID", "name": "storage.objects.outgoing.bytes", "unit": "B"}}]
		}`, regexp.MustCompile(`[-0-9a-f]{36}`).ReplaceAllString(string(payloads[0]), "ID"))
	})
}

func TestTargets(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for _, c := range []struct {
			options, path, id string
			container, object any
		}{
			{"", "/v1/AUTH_p", "p", nil, nil},
			{"", "/v1/AUTH_p/", "p", nil, nil},
			{"", "/v1/AUTH_p/c", "p", "c", nil},
			{"", "/v1/AUTH_p/c/", "p", "c", ""},
			{"", "/v1/SERVICE_p/c", "v1/SERVICE_p/c", "c", nil},
			{"reseller_prefix = KEY", "/v1/KEY_p", "p", nil, nil},
			{"reseller_prefix =", "/v1/AUTH_p", "AUTH_p", nil, nil},
		} {
			f.start(c.options)
			f.do(filtertest.Request("GET", c.path), "")
			target := f.event().Target
			require.Equal(t, []any{c.id, c.container, c.object}, []any{target.ID, target.Metadata["container"], target.Metadata["object"]}, c.path)
		}
	})
}

func TestUnreportedRequests(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.start("ignore_projects = one, two")
		for _, path := range []string{"/", "/info", "/v1/", "/v1//c", "//a"} {
			f.do(filtertest.Request("GET", path), "")
		}
		for _, header := range []string{"X-Project-Id", "X-Tenant-Id", "X-Service-Project-Id"} {
			f.do(filtertest.Request("GET", "/v1/a", header, "two"), "")
		}
		f.do(filtertest.Request("GET", "/v1/a").Sub("GET", "/v1/a/c/o", "SLO"), "")
		f.start("driver = noop")
		f.do(filtertest.Request("GET", "/v1/a"), "")
		require.Empty(t, f.events())
	})
}

func TestLaterFilters(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.start("ignore_projects = ignored", "s3api", "authtoken", "copy")
		serve := func(method, path string, later func(*web.Request)) event {
			filtertest.Do(f.filter(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
				later(req)
				return filtertest.Response(200, "")
			})), filtertest.Request(method, path, "X-Project-Id", "ignored", "X-Service-Project-Id", "ignored", "X-User-Id", "forged"))
			return f.event()
		}
		e := serve("GET", "/v1/AUTH_p", func(*web.Request) {})
		require.Empty(t, e.Initiator.Project, "a client cannot supply an identity")
		require.Len(t, e.Initiator.ID, 36)

		e = serve("GET", "/v1/AUTH_p", func(req *web.Request) { req.Header.Set("X-Project-Id", "p") })
		require.Equal(t, "p", e.Initiator.Project)

		e = serve("GET", "/bucket", func(req *web.Request) {
			req.Meta.BackendPath, req.Proof = "/v1/AUTH_p/bucket", &web.Proof{User: "p:u", Project: "p"}
		})
		require.Equal(t, []any{"u", "p", "v1/AUTH_p/bucket"}, []any{e.Initiator.ID, e.Initiator.Project, e.Target.Metadata["path"]})
	})
}

// Without authtoken, nothing replaces the identity headers of a client.
func TestForgedIdentity(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for _, auth := range []string{"s3token", "tempauth"} {
			for options, want := range map[string]string{"ignore_projects = service": "", "trust_identity_headers = true": "claimed"} {
				f.start(options, auth)
				f.do(filtertest.Request("GET", "/v1/AUTH_p", "X-Project-Id", "claimed", "X-Service-Project-Id", "service"), "")
				require.Equal(t, want, f.event().Initiator.Project, auth)
			}
		}
	})
}

// In front of a filter that makes sub-requests, the request is reported with the path that it
// addresses. Behind it, nothing is reported.
func TestPositionInPipeline(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.start("")
		storage := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
			_, _ = io.Copy(io.Discard, req.Body)
			if req.Proof != nil { // as an auth filter does
				req.Proof.Account = "AUTH_p"
			}
			return filtertest.Response(200, "content")
		})
		for _, c := range []struct {
			other        middleware.Constructor
			method, path string
			header       []string
			want         string
			behind       int
		}{
			{copy.New, "COPY", "/v1/AUTH_p/c/from", []string{"Destination", "c/to"}, "put v1/AUTH_p/c/to", 0},
			{domainremap.New, "GET", "/o", nil, "get v1/AUTH_p/c/o", 1},
			{s3api.New, "GET", "/bucket/o", []string{"Authorization", "AWS key:c2ln", "Date", "Sat, 01 Jan 2000 00:00:00 GMT"}, "get v1/AUTH_p/bucket/o", 0},
		} {
			other, _ := filtertest.Filter(t, c.other, f.Host, "", nil)
			request := func() *web.Request {
				req := filtertest.Request(c.method, c.path, c.header...)
				req.Host = "c.AUTH-p.example.com"
				return req
			}
			filtertest.Do(f.filter(other(storage)), request())
			target := f.event().Target
			require.Equal(t, c.want, fmt.Sprint(target.Action, " ", target.Metadata["path"]))
			filtertest.Do(other(f.filter(storage)), request())
			require.Len(t, f.events(), c.behind, c.want)
		}
	})
}

type spliced struct{ io.ReadCloser }

func (spliced) Conn() (net.Conn, int64)       { return nil, 7 }
func (spliced) Took(_ int64, err error) error { return err }

func TestBytes(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.start("")
		serve := func(method string, body io.ReadCloser) *web.Response {
			req := filtertest.Request(method, "/v1/a/c/o")
			req.Body = io.MultiReader(strings.NewReader("1234"), iotest.ErrReader(errors.New("disconnected")))
			return f.filter(filtertest.NewNext(func(*web.Request) *web.Response { return &web.Response{Status: 200, Body: body} })).Serve(t.Context(), req)
		}
		resp := serve("GET", filtertest.Body("0123456789", nil))
		_, err := resp.Body.Read(make([]byte, 3))
		require.NoError(t, err)
		require.Empty(t, f.events(), "the request has not ended")
		resp.Abandon()
		e := f.event()
		require.Equal(t, []any{[2]int{4, 3}, "success"}, []any{e.bytes(), e.Outcome})

		resp = serve("GET", web.Track("test", web.Bytes("0123456789")))
		_, err = resp.Body.(io.WriterTo).WriteTo(io.Discard)
		require.NoError(t, err)
		resp.Abandon()
		require.Equal(t, [2]int{4, 10}, f.event().bytes())

		resp = serve("GET", spliced{filtertest.Body("12", nil)})
		_, n := resp.Body.(web.ConnSource).Conn()
		require.NoError(t, resp.Body.(web.ConnSource).Took(n, nil))
		resp.Discard()
		require.Equal(t, [2]int{4, 9}, f.event().bytes())

		serve("HEAD", filtertest.Body("not sent", nil)).Discard()
		require.Equal(t, [2]int{4, 0}, f.event().bytes())
	})
}

func TestPanic(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.start("")
		next := filtertest.NewNext(func(*web.Request) *web.Response { panic("bug") })
		require.PanicsWithValue(t, "bug", func() { filtertest.Do(f.filter(next), filtertest.Request("GET", "/v1/a")) })
		require.Equal(t, "failure", f.event().Outcome)
	})
}

func TestQueueSize(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for options, want := range map[string]int{"": 1100, "nonblocking_notify = true": 1001, "send_queue_size = 5": 6} {
			f.broker.SetBlocked(true)
			f.start(options)
			watch := host.StartStopwatch()
			for range 1100 {
				f.do(filtertest.Request("GET", "/v1/a"), "")
				synctest.Wait() // the sender takes the first event
			}
			require.Zero(t, watch.Elapsed(), "requests never wait")
			f.broker.SetBlocked(false)
			require.Len(t, f.take(), want, options)
		}
	})
}

func TestIgnoredProjectNames(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		admin := f.AddUser(keystone.User{Name: "swift", Project: "service", Roles: []string{"admin"}})
		gnocchi, demo := f.AddUser(keystone.User{Name: "gnocchi"}), f.AddUser(keystone.User{Name: "demo"})
		reported := func() (projects []string) {
			for _, u := range []keystone.User{admin, gnocchi, demo} {
				f.do(filtertest.Request("GET", "/v1/AUTH_"+u.Project, "X-Project-Id", u.ProjectID), "")
			}
			for _, e := range f.events() {
				projects = append(projects, e.Target.ID)
			}
			return projects
		}
		login := admin.Options(f.URL())
		f.start(login)
		require.Equal(t, []string{"gnocchi", "demo"}, reported(), "the default is the project service")
		f.start("username = swift\npassword = unused\nproject_name = service")
		require.Len(t, reported(), 3, "without auth_type, nothing is looked up")

		f.SetFault(keystone.Fault{Delay: time.Minute})
		watch := host.StartStopwatch()
		f.start(login + "ignore_projects = missing, gnocchi, " + demo.ProjectID)
		require.Equal(t, 5*time.Second, watch.Elapsed())
		require.Equal(t, []string{"service", "gnocchi"}, reported(), "IDs need no Keystone")
		f.SetFault(keystone.Fault{})
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{"service"}, reported())
		before := f.Counts().Total
		time.Sleep(time.Hour)
		require.Equal(t, before, f.Counts().Total, "a missing project is not looked up again")
	})
}
