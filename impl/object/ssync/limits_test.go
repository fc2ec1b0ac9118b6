package ssync_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/swift"
)

// Thousands of senders that start an exchange and then stay silent, or stay connected after a
// busy error, are dropped after client_timeout and leave nothing behind.
func TestUnfinishedExchanges(t *testing.T) {
	bubble(t, "client_timeout = 10\n", func(t *testing.T, w *world) {
		w.from.must("PUT", "o", "x", stamp(1))
		var peers []*peer
		for i := range 2000 {
			p := w.dial(t)
			p.write(fmt.Sprintf("SSYNC /d1/%d HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n", part+1+i))
			if i%3 == 0 {
				p.write("ffffffff\r\n:MISS")
			}
			peers = append(peers, p)
		}
		time.Sleep(time.Minute)
		for _, p := range peers {
			if _, err := io.Copy(io.Discard, p.in); err != nil { // returns at once if the server has closed the connection
				t.Error(err)
			}
			_ = p.nc.Close()
		}
		if _, err := w.send(t.Context(), defaults(t), nil); err != nil {
			t.Error("other senders are still locked out:", err)
		}
	})
}

// A sender cannot offer more missing objects than the receiver's limit.
func TestEndlessOffers(t *testing.T) {
	defer ssync.SetMaxWanted(1000)()
	bubble(t, "", func(t *testing.T, w *world) {
		for _, c := range []struct {
			offers int
			want   string
		}{{1000, ":MISSING_CHECK: START 0"}, {1001, ":ERROR: 0 'more than 1000 objects are missing'"}} {
			p, resp := w.begin(t)
			p.sendLines(":MISSING_CHECK: START")
			for i := range c.offers {
				p.sendLines(fmt.Sprintf("%032x 1790000001.00000", i))
			}
			p.sendLines(":MISSING_CHECK: END")
			p.write("0\r\n\r\n")
			if got := p.rest(resp); !strings.HasPrefix(got, c.want) {
				t.Errorf("%d offers: %.200s", c.offers, got)
			}
		}
	})
}

// A sender that sends each line just before the timeout loses the device's slot. One that
// occasionally waits for its disk keeps it.
func TestSlowSender(t *testing.T) {
	for _, c := range []struct {
		name          string
		lines, slow   int // number of lines, of which every slow-th takes 59 seconds
		want          string
		least, atMost time.Duration
	}{
		{"always", 1000, 1, ":ERROR: 408", 20 * time.Minute, time.Hour},
		{"now and then", 6000, 60, noneMissing, time.Hour, 2 * time.Hour},
	} {
		bubble(t, "", func(t *testing.T, w *world) {
			w.to.must("PUT", "o", "x", stamp(1))
			hash := w.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}).String()
			start := time.Now()
			p, resp := w.begin(t)
			p.sendLines(":MISSING_CHECK: START")
			var response string
			ended := make(chan struct{})
			go func() { defer close(ended); response = p.rest(resp) }()
			for i := 0; i < c.lines; i++ {
				if i%c.slow == 0 {
					time.Sleep(59 * time.Second)
				}
				if line := hash + " 1790000001.00000\r\n"; !p.tryWrite(fmt.Sprintf("%x\r\n%s\r\n", len(line), line)) {
					break
				}
			}
			p.tryWrite("16\r\n:MISSING_CHECK: END\r\n\r\n0\r\n\r\n")
			<-ended
			if took := time.Since(start); !strings.HasPrefix(response, c.want) || took < c.least || took > c.atMost {
				t.Errorf("%s: %.200s after %v", c.name, response, took)
			}
		})
	}
}

// The sender aborts if a receiver keeps sending but never completes the missing check.
func TestEndlessReceiver(t *testing.T) {
	for _, c := range []struct {
		name, head, text string
		every            time.Duration
	}{
		{"alive", "", "\r\n", 5 * time.Second},
		{"wants the same", ":MISSING_CHECK: START\r\n", "%s d\r\n", time.Second},
		{"wants an object that was not offered", ":MISSING_CHECK: START\r\n", "00000000000000000000000000000000 d\r\n", time.Second},
	} {
		bubble(t, "", func(t *testing.T, w *world) {
			const third = "10.0.0.3"
			w.from.must("PUT", "o", "x", stamp(1))
			l, err := w.net.Process("mad", third).Listen(third + ":6200")
			if err != nil {
				t.Fatal(err)
			}
			hash := w.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}).String()
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				nc, err := l.Accept()
				if err != nil {
					return
				}
				defer nc.Close()
				text := strings.Replace(c.text, "%s", hash, 1)
				_, err = fmt.Fprintf(nc, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", len(c.head)+2, c.head+"\r\n")
				for err == nil {
					_, err = fmt.Fprintf(nc, "%x\r\n%s\r\n", len(text), text)
					time.Sleep(c.every)
				}
			}()
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Hour)
			defer cancel()
			start := time.Now()
			_, err = w.send(ctx, defaults(t), func(j *ssync.Job) { j.To = &ring.Device{IP: third, Port: 6200, Device: "d1"} })
			if took := time.Since(start); err == nil || took > 2*time.Hour {
				t.Errorf("%s: %v after %v", c.name, err, took)
			}
			_ = l.Close()
			<-ended
		})
	}
}
