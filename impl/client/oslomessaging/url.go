package oslomessaging

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/swift"
)

// Broker is one node of a RabbitMQ cluster.
type Broker struct{ Addr, Username, Password string }

// String omits the credentials.
func (b Broker) String() string { return b.Addr }

// transportURL is rabbit://user:password@host:port,user:password@host:port/vhost?option=value.
type transportURL struct {
	brokers     []Broker
	virtualHost string
	options     url.Values
}

// A password with an unescaped delimiter would be taken for a host or a virtual host, which are
// logged. Such URLs are therefore refused, and no error quotes any part of a URL.
var errURLSyntax = errors.New("must have the form rabbit://user:password@host:port,…/vhost, with special characters percent-encoded")

func parseURL(text string) (transportURL, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	if scheme != "rabbit" && scheme != "kombu" {
		return transportURL{}, errors.New("must begin with rabbit://; other transports are not supported")
	}
	end := strings.IndexAny(rest+"/", "/?#")
	hosts, rest := rest[:end], rest[end:]
	if strings.ContainsAny(rest, "@#") {
		return transportURL{}, errURLSyntax
	}
	path, query, _ := strings.Cut(rest, "?")
	u := transportURL{virtualHost: cmp.Or(swift.Unquote(strings.TrimPrefix(path, "/")), "/")}
	var err error
	if u.options, err = url.ParseQuery(query); err != nil {
		return transportURL{}, errURLSyntax
	}
	broker := Broker{Username: "guest", Password: "guest"}
	entries := strings.Split(hosts, ",")
	for i, entry := range entries {
		if entry == "" && i > 0 {
			continue
		}
		// A host without credentials has those of the previous one.
		if credentials, addr, ok := strings.CutLast(entry, "@"); ok {
			username, password, ok := strings.Cut(credentials, ":")
			if !ok || !strings.Contains(entries[0], "@") {
				return transportURL{}, errURLSyntax
			}
			broker.Username, broker.Password, entry = swift.Unquote(username), swift.Unquote(password), addr
		}
		if broker.Addr, err = parseAddr(entry); err != nil {
			return transportURL{}, err
		}
		u.brokers = append(u.brokers, broker)
	}
	return u, nil
}

// parseAddr completes "host", "host:port" or "[IPv6]:port". The default port is the same with TLS.
func parseAddr(text string) (string, error) {
	if strings.LastIndexByte(text, ':') <= strings.LastIndexByte(text, ']') {
		text += ":"
	}
	name, port, err := net.SplitHostPort(text)
	port = cmp.Or(port, "5672")
	if _, badPort := strconv.ParseUint(port, 10, 16); err != nil || badPort != nil {
		return "", errURLSyntax
	}
	return net.JoinHostPort(cmp.Or(name, "localhost"), port), nil
}
