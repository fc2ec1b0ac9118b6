package oslomessaging_test

import (
	"crypto/tls"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/oslomessaging"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/middleware/filtertest"
	simnet "apus/sim/net"
	"apus/sim/pki"
	"apus/sim/rabbitmq"
	"apus/sim/rabbitmq/rabbitmqtest"
)

const queue = "topic.info"

type world struct {
	network *simnet.Network
	host    *host.Host
	cfg     oslomessaging.Config
}

func newWorld() *world {
	network, clock := simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{}), filtertest.NewClock(1_800_000_000)
	return &world{network, &host.Host{Net: network.Process("proxy", "10.0.0.1"), Clock: clock, FS: memory.New(1<<20, clock)}, oslomessaging.Config{
		PublisherID: "publisher", Driver: oslomessaging.DriverMessaging, Exchange: "swift", Topic: "topic", QueueSize: 100, VirtualHost: "/",
	}}
}

func (w *world) addBroker(t *testing.T, ip string, settings *tls.Config) *rabbitmq.Server {
	b := oslomessaging.Broker{Addr: ip + ":5672", Username: "swift", Password: "hunter2"}
	s := rabbitmq.New(w.network.Process("rabbitmq", ip), b.Addr, rabbitmq.Config{Username: b.Username, Password: b.Password, VirtualHost: "/", TLS: settings})
	stop, err := s.Start()
	require.NoError(t, err)
	t.Cleanup(stop)
	w.cfg.Brokers = append(w.cfg.Brokers, b)
	return s
}

func numbers(n int) (all []string) {
	for i := range n {
		all = append(all, strconv.Itoa(i))
	}
	return all
}

func TestFormats(t *testing.T) {
	const message = `\{"message_id":"[-0-9a-f]{36}","publisher_id":"publisher","event_type":"test","priority":"INFO","payload":"one",` +
		`"timestamp":"2027-01-15 08:00:00.000000"`
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		broker := w.addBroker(t, "10.0.0.2", nil)
		var sender *rabbitmqtest.Sender
		for _, w.cfg.Driver = range []string{oslomessaging.DriverMessaging, oslomessaging.DriverMessagingV2, oslomessaging.DriverLog} {
			sender = rabbitmqtest.Start(t, w.host, w.cfg)
			sender.Send("one")
			sender.Stop()
			require.Equal(t, 1, sender.Count("sent"), "Stop sends what is queued")
		}
		bodies := broker.Take(queue)
		require.Len(t, bodies, 2)
		var envelope map[string]string
		require.NoError(t, json.Unmarshal(bodies[1], &envelope))
		require.Equal(t, "2.0", envelope["oslo.version"])
		for _, text := range []string{string(bodies[0]), envelope["oslo.message"]} {
			require.Regexp(t, `^`+message+`,"_unique_id":"[0-9a-f]{32}"\}$`, text)
		}
		require.Regexp(t, message+`\}`, strings.ReplaceAll(sender.Log(), `\"`, `"`))
	})
}

// faults each begin or end an outage of the broker at 10.0.0.2.
var faults = map[string]func(w *world, s *rabbitmq.Server, on bool){
	"down":      func(_ *world, s *rabbitmq.Server, on bool) { s.SetDown(on) },
	"blocked":   func(_ *world, s *rabbitmq.Server, on bool) { s.SetBlocked(on) },
	"rejecting": func(_ *world, s *rabbitmq.Server, on bool) { s.SetFailing(on) },
	"slow": func(_ *world, s *rabbitmq.Server, on bool) {
		if s.SetDelay(0); on {
			s.SetDelay(15 * time.Minute)
		}
	},
	"unreachable": func(w *world, _ *rabbitmq.Server, on bool) {
		if w.network.Heal("10.0.0.1", "10.0.0.2"); on {
			w.network.Partition("10.0.0.1", "10.0.0.2", simnet.BothWays)
		}
	},
}

// eachFault runs a test during each outage, which begins either before or after the notifier has
// connected.
func eachFault(t *testing.T, test func(t *testing.T, broker *rabbitmq.Server, sender *rabbitmqtest.Sender, heal func())) {
	for name, fault := range faults {
		for _, connected := range []bool{false, true} {
			t.Run(name+"/connected="+strconv.FormatBool(connected), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld()
					broker := w.addBroker(t, "10.0.0.2", nil)
					sender := rabbitmqtest.Start(t, w.host, w.cfg)
					if connected {
						sender.Send("earlier")
						sender.Await(t, "sent", 1)
						broker.Take(queue)
					}
					fault(w, broker, true)
					test(t, broker, sender, func() { fault(w, broker, false) })
					sender.Stop()
					require.NotContains(t, sender.Log(), "hunter2")
					for _, c := range w.network.Conns() {
						require.False(t, c.DialerOpen, "open connection: %v", c)
					}
				})
			})
		}
	}
}

func TestOutage(t *testing.T) {
	eachFault(t, func(t *testing.T, broker *rabbitmq.Server, sender *rabbitmqtest.Sender, heal func()) {
		const total = 600
		earlier := sender.Count("sent")
		for _, payload := range numbers(total) {
			watch := host.StartStopwatch()
			sender.Send(payload)
			require.Zero(t, watch.Elapsed(), "a caller never waits")
			time.Sleep(time.Second)
		}
		require.Less(t, sender.Count("errors"), 40, "attempts back off")
		require.InDelta(t, 8, strings.Count(sender.Log(), "dropped notifications"), 1, "one line a minute")
		heal()
		time.Sleep(10 * time.Minute)
		kept := sender.Count("sent") - earlier
		require.Equal(t, total, kept+sender.Count("dropped"))
		require.True(t, kept > 100 && kept <= 164, "the queue and one batch are kept, not %d", kept)
		require.ElementsMatch(t, numbers(kept), distinct(rabbitmqtest.Payloads[string](t, broker.Take(queue)...)))
	})
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

func TestStopDuringOutage(t *testing.T) {
	eachFault(t, func(t *testing.T, _ *rabbitmq.Server, sender *rabbitmqtest.Sender, _ func()) {
		sender.Send(numbers(80)...)
		time.Sleep(time.Second)
		watch := host.StartStopwatch()
		sender.Stop()
		require.LessOrEqual(t, watch.Elapsed(), oslomessaging.FlushTimeout)
		require.Equal(t, 80, sender.Count("dropped"))
		require.Contains(t, sender.Log(), "count=80")
	})
}

func TestFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		brokers := []*rabbitmq.Server{w.addBroker(t, "10.0.0.2", nil), w.addBroker(t, "10.0.0.3", nil)}
		sender := rabbitmqtest.Start(t, w.host, w.cfg)
		for round := range 4 {
			up, down := brokers[round%2], brokers[1-round%2]
			up.SetDown(false)
			down.SetDown(true)
			time.Sleep(time.Second)
			sender.Send("one")
			time.Sleep(time.Second)
			require.Len(t, up.Take(queue), 1)
		}
	})
}

// Whichever write on a connection fails, every notification arrives, and a duplicate is identical.
func TestBrokenConnection(t *testing.T) {
	for i, fired := int64(0), true; fired; i++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			broker := w.addBroker(t, "10.0.0.2", nil)
			breaking := &simnet.Breaking{Net: w.host.Net, At: i}
			w.host.Net = breaking
			sender := rabbitmqtest.Start(t, w.host, w.cfg)
			sender.Send(numbers(3)...)
			sender.Await(t, "sent", 3)
			fired = breaking.Uses() > i
			var bodies []string
			for _, body := range broker.Take(queue) {
				bodies = append(bodies, string(body))
			}
			require.Len(t, distinct(bodies), 3)
		})
	}
}

func TestTLS(t *testing.T) {
	ca := pki.NewCA("ca")
	for _, c := range []struct {
		name       string
		server     *pki.Identity
		ignoreName bool
		want       string
	}{
		{"valid", ca.Server("10.0.0.2"), false, ""},
		{"other host", ca.Server("other"), false, "cannot validate certificate for 10.0.0.2"},
		{"other host, ignored", ca.Server("other"), true, ""},
		{"other CA", pki.NewCA("other").Server("10.0.0.2"), true, "unknown authority"},
		{"client certificate", ca.Client("10.0.0.2"), true, "incompatible key usage"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			require.NoError(t, host.ReplaceFile(w.host.FS, "/ca.crt", ca.CertPEM()))
			w.cfg.TLS, w.cfg.TLSFiles.CA, w.cfg.IgnoreHostName = true, "/ca.crt", c.ignoreName
			broker := w.addBroker(t, "10.0.0.2", c.server.TLS(ca))
			sender := rabbitmqtest.Start(t, w.host, w.cfg)
			sender.Send("one")
			sender.Stop()
			require.Contains(t, sender.Log(), c.want, c.name)
			require.Equal(t, c.want == "", len(broker.Take(queue)) == 1, c.name)
		})
	}
}
