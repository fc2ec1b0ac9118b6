package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/sim/pki"
)

// TestContract checks what Sender promises, for each type of target. Each case also checks that no error has a secret, and
// that Close leaves no connection. TestMain checks the goroutines.
func TestContract(t *testing.T) {
	for name, start := range map[string]start{"webhook": startWebhook, "kafka": startKafka, "amqp": startAMQP} {
		for title, test := range map[string]func(*testing.T, server){
			"acknowledged": testAcknowledged, "down": testDown, "hung": testHung, "canceled": testCanceled, "restarted": testRestarted,
			"wrong credentials": testWrongCredentials, "too large": testTooLarge,
		} {
			t.Run(name+"/"+title, func(t *testing.T) { t.Parallel(); test(t, start(t, nil)) })
		}
		t.Run(name+"/TLS", func(t *testing.T) { t.Parallel(); testTLS(t, start) })
	}
}

type client struct {
	t *testing.T
	Sender
	net *clientNet
}

func connect(t *testing.T, c Config, timeout time.Duration) client {
	h := realHost()
	n := &clientNet{Net: h.Net}
	h.Net = n
	s, err := newSender(h, c, timeout)
	require.NoError(t, err)
	require.NotContains(t, c.Address(), "secret")
	require.Zero(t, n.open.Load())
	t.Cleanup(func() {
		s.Close()
		require.Eventually(t, func() bool { return n.open.Load() == 0 }, 3*time.Second, time.Millisecond, "a connection is open after Close")
	})
	return client{t, s, n}
}

func (c client) send(ctx context.Context, batch []Message) []error {
	errs := c.Send(ctx, batch)
	require.Len(c.t, errs, len(batch))
	var deferred []Message
	var failure error
	for i := range errs {
		if errs[i] = Await(errs[i]); errors.Is(errs[i], ErrDeferred) {
			deferred = append(deferred, batch[i])
		} else if errs[i] != nil && !errors.Is(errs[i], ErrRejected) {
			failure = errs[i]
		}
	}
	later := slices.Repeat([]error{failure}, len(deferred))
	if failure == nil && len(deferred) > 0 { // the target is only slow
		later = c.send(ctx, deferred)
	}
	for i := range errs {
		if errors.Is(errs[i], ErrDeferred) {
			errs[i], later = later[0], later[1:]
		}
	}
	require.NotContains(c.t, fmt.Sprint(errs), "secret")
	return errs
}

func (c client) succeeds(batch []Message) {
	c.t.Helper()
	for _, err := range c.send(c.t.Context(), batch) {
		require.NoError(c.t, err)
	}
}

// fails requires that the target is unavailable for all messages, with an error that matches a regular expression.
func (c client) fails(ctx context.Context, batch []Message, pattern string) {
	c.t.Helper()
	errs := c.send(ctx, batch)
	for _, err := range errs {
		require.Error(c.t, err)
		require.NotErrorIs(c.t, err, ErrRejected)
		require.Regexp(c.t, pattern, err.Error())
	}
	c.t.Log(errs[0])
}

// messages returns n messages for seven keys. A body begins with its key.
func messages(tag string, n int) (batch []Message) {
	for i := range n {
		key := fmt.Sprintf("bucket/ü%d", i%7)
		batch = append(batch, Message{key, fmt.Appendf(nil, "%s %s %d", key, tag, i)})
	}
	return batch
}

// byKey returns the bodies of each key, in their order.
func byKey(t *testing.T, batch []Message) map[string][]string {
	bodies := map[string][]string{}
	for _, m := range batch {
		key, _, _ := strings.Cut(string(m.Body), " ")
		require.Contains(t, []string{key, ""}, m.Key)
		bodies[key] = append(bodies[key], string(m.Body))
	}
	return bodies
}

func (s server) has(t *testing.T, batches ...[]Message) {
	t.Helper()
	require.Equal(t, byKey(t, slices.Concat(batches...)), byKey(t, s.received()))
}

func testAcknowledged(t *testing.T, s server) {
	c, batch := connect(t, s.config(password), defaultTimeout), messages("a", 2*batchSize+1)
	c.succeeds(nil)
	c.succeeds(batch)
	s.has(t, batch)
}

func testDown(t *testing.T, s server) {
	c := connect(t, s.config(password), defaultTimeout)
	for _, tag := range []string{"at first", "later"} {
		c.net.down.Store(true)
		s.disconnect()
		_ = c.send(t.Context(), messages("notices", 1))
		c.fails(t.Context(), messages("down", batchSize+1), "refused")
		c.net.down.Store(false)
		c.succeeds(messages(tag, 3))
	}
	s.has(t, messages("at first", 3), messages("later", 3))
}

// The time for all messages is that of one timeout, during the login and after it.
func testHung(t *testing.T, s server) {
	const timeout = 2 * time.Second
	c := connect(t, s.config(password), timeout)
	for _, tag := range []string{"at first", "later"} {
		s.hung.Store(true)
		began := time.Now()
		c.fails(t.Context(), messages("hung", 10*batchSize), "no response within 2s")
		require.Less(t, time.Since(began), 3*timeout)
		s.disconnect()
		s.hung.Store(false)
		c.succeeds(messages(tag, 3))
	}
	s.has(t, messages("at first", 3), messages("later", 3))
}

func testCanceled(t *testing.T, s server) {
	fresh, used := connect(t, s.config(password), time.Hour), connect(t, s.config(password), time.Hour)
	used.succeeds(messages("a", 1))
	s.hung.Store(true)
	for _, c := range []client{fresh, used} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		c.fails(ctx, messages("hung", 10), "deadline")
		c.fails(ctx, messages("late", 10), "deadline")
		c.Close()
		require.Less(t, time.Since(began), 4*time.Second)
	}
}

// A sender may notice the loss of a connection only by using it. It must not report such a message as acknowledged.
func testRestarted(t *testing.T, s server) {
	c, before, after := connect(t, s.config(password), defaultTimeout), messages("before", 20), messages("after", 20)
	c.succeeds(before)
	s.disconnect()
	for i, err := range c.send(t.Context(), after) {
		if err != nil {
			c.succeeds(after[i : i+1])
		}
	}
	s.has(t, before, after)
}

func testWrongCredentials(t *testing.T, s server) {
	connect(t, s.config("secret-but-wrong"), defaultTimeout).fails(t.Context(), messages("a", 10), "401|logging in|SASL")
	s.has(t)
}

func testTooLarge(t *testing.T, s server) {
	for _, size := range []int{2 * maxBody, 2 << 20} { // the Kafka client refuses the second itself
		c, batch := connect(t, s.config(password), defaultTimeout), messages(fmt.Sprint(size), 20)
		batch[8].Body = make([]byte, size)
		errs, got := c.send(t.Context(), batch), s.received()
		for i, m := range batch {
			require.Equal(t, i != 8, slices.ContainsFunc(got, func(g Message) bool { return string(g.Body) == string(m.Body) }), i)
			if i == 8 {
				require.ErrorIs(t, errs[i], ErrRejected)
			} else {
				require.NoError(t, errs[i])
			}
		}
	}
}

func testTLS(t *testing.T, start start) {
	ca := pki.NewCA("ca")
	s := start(t, ca.Server("127.0.0.1").TLS(ca))
	c := s.config(password)
	c.CA = string(ca.CertPEM())
	connect(t, c, defaultTimeout).succeeds(messages("trusted", 3))
	c.CA = string(pki.NewCA("other").CertPEM())
	connect(t, c, defaultTimeout).fails(t.Context(), messages("untrusted", 3), "certificate")
	s.has(t, messages("trusted", 3))
	if c.URL += "&insecure=true"; c.Type() != "webhook" {
		connect(t, c, defaultTimeout).succeeds(messages("insecure", 3))
	}
	other := start(t, ca.Server("other.example").TLS(ca)).config(password)
	other.CA = string(ca.CertPEM())
	connect(t, other, defaultTimeout).fails(t.Context(), messages("other name", 3), "certificate")
}
