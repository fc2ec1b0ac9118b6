package diff

import (
	"path"
	"strings"

	"pgregory.net/rapid"
)

// op generates one request.
type op func(g *gen) Request

// theme describes how to generate sequences for one feature.
type theme struct {
	name   string
	weight int
	// start generates the setup requests, which create the resources that ops refer to.
	start func(g *gen) []Request
	ops   []op
	// shared themes do not modify containers, so their sequences can share one.
	shared bool
	// private themes need an account of their own.
	private bool
}

// gen generates random sequences.
type gen struct {
	t *rapid.T
}

// index returns a uniformly distributed number below n. Rapid's integer generators favor small
// values, which is unwanted when choosing from a list.
func (g *gen) index(n int) int {
	u, bits := 0, 4
	for m := n - 1; m > 0; m >>= 1 {
		bits++
	}
	coin := rapid.Bool()
	for range bits {
		u <<= 1
		if coin.Draw(g.t, "bit") {
			u |= 1
		}
	}
	return u % n
}

func pick[T any](g *gen, list ...T) T { return list[g.index(len(list))] }

// oneIn returns true with probability 1/n.
func (g *gen) oneIn(n int) bool { return g.index(n) == 0 }

// someHeaders picks up to n headers with distinct names from list.
func (g *gen) someHeaders(n int, list []Header) []Header {
	var out []Header
	for range g.index(n + 1) {
		h := pick(g, list...)
		if r := (&Request{Header: out}); r.Get(h.Name) == "" && !contains(namesOf(out), h.Name) {
			out = append(out, h)
		}
	}
	return out
}

func namesOf(list []Header) []string {
	var out []string
	for _, h := range list {
		out = append(out, h.Name)
	}
	return out
}

// user picks a user, usually the owner.
func (g *gen) user() string {
	if !g.oneIn(7) {
		return Owner
	}
	return pick(g, Guest, Guest, OtherOwner, OtherOwner, Anonymous, Anonymous, Admin, ForgedToken)
}

// query joins up to n of the parameters.
func (g *gen) query(n int, list []string) string {
	var out []string
	for range g.index(n + 1) {
		out = append(out, pick(g, list...))
	}
	if len(out) == 0 {
		return ""
	}
	return "?" + strings.Join(out, "&")
}

// object picks a percent-encoded object name. There are few names, so that requests often
// refer to the same object.
func (g *gen) object() string {
	return "{p}" + pick(g, "o", "o", "o", "o", "p", "p", "d/a", "d/a", "d/b", "%C3%BC%20x", "d/")
}

func (g *gen) container() string { return pick(g, "{c0}", "{c0}", "{c0}", "{c0}", "{c1}") }

func (g *gen) objectPath() string { return "/v1/{acct}/" + g.container() + "/" + g.object() }

func (g *gen) containerPath() string { return "/v1/{acct}/" + g.container() }

func (g *gen) body() string {
	return pick(g, "a", "hello world", "hello world", "", strings.Repeat("0123456789", 30), "line\nline\n", "\x00\xff\x80binary")
}

// Themes returns the theme names that --match can select.
func Themes() []string {
	var out []string
	for _, t := range themes() {
		out = append(out, t.name)
	}
	return out
}

// Generate returns the sequence with the given number. The result depends only on the
// arguments.
func Generate(seed, number int, match []string) Sequence {
	var list []theme
	var everything []op
	for _, t := range themes() {
		if !t.private && !t.shared {
			everything = append(everything, t.ops...)
		}
		if matches(match, t.name) {
			for range t.weight {
				list = append(list, t)
			}
		}
	}
	if len(list) == 0 {
		return Sequence{Number: number}
	}
	return rapid.Custom(func(t *rapid.T) Sequence {
		g := &gen{t}
		return g.sequence(number, pick(g, list...), everything)
	}).Example(seed*1_000_003 + number)
}

func matches(match []string, name string) bool {
	for _, m := range match {
		if ok, _ := path.Match(m, name); ok {
			return true
		}
	}
	return len(match) == 0
}

func (g *gen) sequence(number int, t theme, everything []op) Sequence {
	s := Sequence{Number: number, Theme: t.name, Private: t.private, Shared: t.shared}
	if t.start != nil {
		s.Requests = t.start(g)
	}
	for i := range s.Requests {
		s.Requests[i].Feature = orElse(s.Requests[i].Feature, t.name)
	}
	for range 1 + g.index(6) {
		o := pick(g, t.ops...)
		if !t.shared && !t.private && g.oneIn(5) {
			o = pick(g, everything...)
		}
		r := o(g)
		r.Feature = orElse(r.Feature, t.name)
		s.Requests = append(s.Requests, r)
	}
	return s
}

// put returns a PUT request from the owner.
func put(target, body string, h ...Header) Request {
	return Request{Method: "PUT", Target: target, User: Owner, Body: body, Header: h}
}

func post(target string, h ...Header) Request {
	return Request{Method: "POST", Target: target, User: Owner, Header: h}
}
