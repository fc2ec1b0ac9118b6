// Package logs writes daemon logs in OpenStack Swift's format, so that existing log consumers
// can read them:
//
//	object-server: 10.0.0.9 - - [24/Nov/2026:13:02:00 +0000] "PUT /sda1/7/a/c/o" 201 - …
//	object-server: cannot checkpoint the log path=/srv/node/sda1/redo_log error="input/output error" (txn: tx1)
//
// The prefix is log_name, by default the daemon's name. It is followed by the message, with
// control characters as # and three octal digits, then the attributes as key=value, and the
// transaction ID if the line does not already contain it. A line longer than
// log_max_line_length is shortened in the middle.
//
// A line goes to the first of these destinations that is available:
//
//   - port log_udp_port (514) of log_udp_host,
//   - the socket log_address (/dev/log),
//   - port 514 of this machine, if log_address or log_udp_port is set,
//   - standard error, prefixed with the time and the level.
//
// A syslog message starts with <facility and severity>, ends with a zero byte and has no time
// or host, as with Python's SysLogHandler. A separate goroutine sends the messages, so that
// logging never blocks on syslog. Unsent lines are buffered in memory; when the buffer is
// full, further lines are dropped and counted. If syslog is unreachable, lines go to standard
// error.
package logs

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"
)

// LevelNotice and LevelCritical are the levels of Swift that slog lacks.
const (
	LevelNotice   = slog.LevelInfo + 1
	LevelCritical = slog.LevelError + 4
)

// output receives formatted lines, without a trailing newline. It must not retain their bytes.
type output interface {
	put(at time.Time, level slog.Level, line []byte)
}

// Handler formats records as lines. Attributes added by With appear in each line as key=value,
// except "server" and "node", which form the prefix, and "route", which only distinguishes
// logger configurations.
type Handler struct {
	outputs *Outputs // the outputs that options can select; if nil, out is fixed
	out     output
	level   slog.Level
	max     int // maximum characters per line; 0 means no limit
	named   bool
	server  string
	node    string
	txn     string
	attrs   []byte // formatted attributes, appended to each line
	group   string // prefix of keys, including the dot
}

var _ slog.Handler = (*Handler)(nil)

// Enabled implements slog.Handler.
func (h *Handler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level }

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	c := *h
	if name != "" {
		c.group += name + "."
	}
	return &c
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	c := *h
	c.attrs = slices.Clip(c.attrs)
	for _, a := range attrs {
		switch h.group + a.Key {
		case "route":
		case "server":
			if !c.named {
				c.server = a.Value.String()
			}
		case "node":
			c.node = a.Value.String()
		case "txn":
			c.txn = a.Value.String()
		default:
			c.attrs = appendAttr(c.attrs, h.group, a)
		}
	}
	return &c
}

var linePool = sync.Pool{New: func() any { return new([]byte) }}

// Handle implements slog.Handler.
func (h *Handler) Handle(_ context.Context, r slog.Record) error {
	buf := linePool.Get().(*[]byte)
	line := h.appendLine((*buf)[:0], r)
	h.out.put(r.Time, r.Level, line)
	*buf = line
	linePool.Put(buf)
	return nil
}

func (h *Handler) appendLine(b []byte, r slog.Record) []byte {
	if h.node != "" {
		b = append(append(b, h.node...), ' ')
	}
	if h.server != "" {
		b = append(append(b, h.server...), ": "...)
	}
	b = appendEscaped(b, r.Message)
	b = append(b, h.attrs...)
	txn := h.txn
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "txn" && h.group == "" {
			txn = a.Value.String()
		} else {
			b = appendAttr(b, h.group, a)
		}
		return true
	})
	if txn != "" && !bytes.Contains(b, []byte(txn)) {
		b = append(appendEscaped(append(b, " (txn: "...), txn), ')')
	}
	return shorten(b, h.max)
}

// appendEscaped appends text with control characters escaped, including the C1 controls that terminals obey.
func appendEscaped(b []byte, text string) []byte {
	for i := 0; i < len(text); i++ {
		c := text[i]
		isC1 := c == 0xc2 && i+1 < len(text) && text[i+1]&0xe0 == 0x80 // U+0080 to U+009F in UTF-8
		if isC1 {
			i++
			c = text[i]
		}
		if c < ' ' || c == 0x7f || isC1 {
			b = append(b, '#', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		} else {
			b = append(b, c)
		}
	}
	return b
}

// appendAttr appends " key=value". A value that contains spaces or is otherwise ambiguous is
// quoted.
func appendAttr(b []byte, group string, a slog.Attr) []byte {
	v := a.Value.Resolve()
	if v.Kind() == slog.KindGroup {
		if a.Key != "" {
			group += a.Key + "."
		}
		for _, inner := range v.Group() {
			b = appendAttr(b, group, inner)
		}
		return b
	}
	if a.Equal(slog.Attr{}) {
		return b
	}
	b = append(append(append(b, ' '), group...), a.Key...)
	b = append(b, '=')
	text := v.String()
	if v.Kind() == slog.KindTime {
		text = v.Time().UTC().Format(time.RFC3339Nano)
	}
	if text == "" || !utf8.ValidString(text) || strings.ContainsFunc(text, needsQuoting) {
		return strconv.AppendQuote(b, text)
	}
	return append(b, text...)
}

func needsQuoting(r rune) bool { return r == ' ' || r == '"' || r == '=' || !unicode.IsPrint(r) }

// shorten removes characters from the middle of b until at most limit are left, as Swift does.
func shorten(b []byte, limit int) []byte {
	if limit <= 0 || len(b) <= limit {
		return b
	}
	text := bytes.Runes(b)
	if len(text) <= limit {
		return b
	}
	if limit < 7 {
		return append(b[:0], string(text[:limit])...)
	}
	half := (limit - 5) / 2
	return append(b[:0], string(text[:half])+" ... "+string(text[len(text)-half:])...)
}
