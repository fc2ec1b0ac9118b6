package target

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	// lanes is the number of requests that a webhook gets at once, and maxRequests that number with the overdue ones.
	lanes       = 8
	maxRequests = 64
	// patience is the time after which a request is overdue, and its lane goes on with another key.
	patience = 500 * time.Millisecond
	// bodyTimeout limits the wait for the body of a response, which is read only to keep the connection.
	bodyTimeout = 100 * time.Millisecond
)

// webhook posts each message in a request of its own.
type webhook struct {
	Config
	timeout   time.Duration
	transport *http.Transport
	// slots has an element for each request in progress.
	slots    chan struct{}
	requests panics.WaitGroup
	// open ends with Close, and with it the overdue requests.
	open  context.Context
	close context.CancelFunc
}

func newWebhook(h *host.Host, c Config, timeout time.Duration) (Sender, error) {
	if u, err := url.Parse(c.URL); err != nil || u.Hostname() == "" || !isPort(u.Port()) { // err quotes the URL
		return nil, errors.New("the URL of a webhook must have the form http[s]://[user:password@]host[:port][/path], with special characters percent-encoded")
	} else if !httpguts.ValidHeaderFieldValue(c.Token) {
		return nil, errors.New("the token cannot be sent in a header; remove its line breaks and other control characters")
	}
	settings, err := c.tls(h, false)
	if err != nil {
		return nil, err
	}
	w := &webhook{Config: c, timeout: timeout, slots: make(chan struct{}, maxRequests), transport: &http.Transport{
		DialContext:     dialer(h, dialTimeout),
		TLSClientConfig: settings, TLSHandshakeTimeout: timeout, MaxIdleConnsPerHost: lanes, MaxResponseHeaderBytes: 64 << 10, DisableCompression: true,
	}}
	w.open, w.close = context.WithCancel(context.Background())
	return w, nil
}

// Send implements Sender. Each lane takes one key after another, and stops at its first error that any message could have got.
func (w *webhook) Send(ctx context.Context, messages []Message) []error {
	keys := groupByKey(messages)
	waiting := make(chan []int, len(keys))
	for _, indexes := range keys {
		waiting <- indexes
	}
	close(waiting)
	errs := slices.Repeat([]error{errNotSent}, len(messages)) // remains after a panic
	var g panics.Group
	for range min(lanes, len(keys)) {
		g.Go(func() error {
			for indexes := range waiting {
				if err := w.sendKey(ctx, messages, indexes, errs); err != nil {
					return err
				}
			}
			return nil
		})
	}
	unavailable := g.Wait()
	for indexes := range waiting { // all lanes have stopped
		for _, i := range indexes {
			errs[i] = unavailable
		}
	}
	return errs
}

var errNotSent = errors.New("the event was not sent")

// groupByKey returns the indexes of each key's messages, in the order of the keys' first ones.
func groupByKey(messages []Message) (keys [][]int) {
	places := map[string]int{}
	for i, m := range messages {
		if _, ok := places[m.Key]; !ok {
			places[m.Key], keys = len(keys), append(keys, nil)
		}
		keys[places[m.Key]] = append(keys[places[m.Key]], i)
	}
	return keys
}

// sendKey sends the messages of one key in order, and sets their errors. It returns the error that has made the webhook unavailable, if any.
func (w *webhook) sendKey(ctx context.Context, messages []Message, indexes []int, errs []error) (unavailable error) {
	var rest error // for the messages that are not sent
	for _, i := range indexes {
		if errs[i] = rest; rest != nil {
			continue
		}
		switch errs[i] = w.attempt(ctx, messages[i].Body); {
		case errs[i] == nil, errors.Is(errs[i], ErrRejected):
		case errors.Is(errs[i], ErrDeferred), errors.As(errs[i], new(Overdue)):
			rest = ErrDeferred
		default:
			rest, unavailable = errs[i], errs[i]
		}
	}
	return unavailable
}

// attempt posts a message, and waits for the result until the request is overdue.
func (w *webhook) attempt(ctx context.Context, body []byte) error {
	select {
	case w.slots <- struct{}{}:
	default:
		return ErrDeferred
	}
	result := make(chan error, 1)
	w.requests.Go(func() {
		err := errNotSent // remains after a panic
		defer func() {
			<-w.slots
			result <- err
		}()
		err = w.post(ctx, body)
	})
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case err := <-result:
		return err
	case <-timer.C:
		return Overdue{result}
	}
}

// post follows no redirect, because only an administrator chooses the address.
func (w *webhook) post(caller context.Context, body []byte) error {
	ctx, cancel := withTimeout(caller, w.timeout)
	defer cancel()
	defer context.AfterFunc(w.open, cancel)()
	var isSent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { isSent.Store(true) }})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, bytes.NewReader(body))
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	} else if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "apus")
	req.Header["Idempotency-Key"] = nil // it is not sent, and has net/http repeat a request whose idle connection the webhook has closed
	switch user := req.URL.User; {
	case strings.Contains(w.Token, " "):
		req.Header.Set("Authorization", w.Token)
	case w.Token != "":
		req.Header.Set("Authorization", "Bearer "+w.Token)
	case user != nil:
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
	resp, err := w.transport.RoundTrip(req)
	switch hasTimedOut := ctx.Err() != nil && caller.Err() == nil; {
	case err == nil:
	case hasTimedOut && isSent.Load():
		return fmt.Errorf("%w: %w", ErrNoResponse, context.Cause(ctx))
	case mayQuoteResponse(err):
		return errors.New("the webhook's response is not valid HTTP; check the scheme and the port of its URL")
	default:
		return err
	}
	defer resp.Body.Close() // only read from
	defer time.AfterFunc(bodyTimeout, cancel).Stop()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10)
	return statusError(resp.StatusCode)
}

// mayQuoteResponse reports whether an error of net/http may hold a part of the response, which may repeat the request's secrets.
func mayQuoteResponse(err error) bool {
	isOfConnection := errors.As(err, new(*net.OpError)) || errors.As(err, new(*tls.CertificateVerificationError))
	return !isOfConnection && (strings.Contains(err.Error(), "malformed") || strings.Contains(err.Error(), `"`))
}

// isPort reports whether the digits after a host, if any, are a port.
func isPort(digits string) bool {
	_, err := strconv.ParseUint(digits, 10, 16)
	return digits == "" || err == nil
}

// statusError tells the statuses that any message would get from those that may concern only this one.
func statusError(status int) error {
	err := fmt.Errorf("the webhook has responded with %d %s", status, http.StatusText(status))
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusRequestTimeout, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return err
	}
	switch status / 100 {
	case 2:
		return nil
	case 3:
		return err
	}
	return fmt.Errorf("%w: %w", ErrRejected, err)
}

// Close implements Sender.
func (w *webhook) Close() {
	w.close()
	w.requests.Wait()
	w.transport.CloseIdleConnections()
}
