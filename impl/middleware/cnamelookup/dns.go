package cnamelookup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"apus/impl/host"
)

const (
	dnsPort = 53
	// missTTL is how long the absence of a record may be cached.
	missTTL       = time.Minute
	queryTimeout  = 2 * time.Second // per server
	lookupTimeout = 5 * time.Second // across all servers
	// maxDatagram is the maximum size of a UDP response without EDNS.
	maxDatagram = 512
	maxConf     = 64 << 10
	lengthBytes = 2 // length prefix of a message over TCP
)

// dns is a Resolver that queries name servers in order until one responds.
type dns struct {
	net     host.Net
	servers []string // "ip:port"
}

func parseServers(list []string) (servers []string, ok bool) {
	for _, s := range list {
		if at, err := netip.ParseAddrPort(s); err == nil {
			servers = append(servers, at.String())
			continue
		}
		a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
		if err != nil {
			return nil, false
		}
		servers = append(servers, netip.AddrPortFrom(a, dnsPort).String())
	}
	return servers, true
}

// systemServers returns the name servers in /etc/resolv.conf, or localhost if there are none.
func systemServers(fsys host.FS) []string {
	var servers []string
	for line := range strings.Lines(readConf(fsys, "/etc/resolv.conf")) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "nameserver" {
			continue
		}
		if s, ok := parseServers(words[1:2]); ok {
			servers = append(servers, s...)
		}
	}
	if len(servers) == 0 {
		servers = []string{"127.0.0.1:53"}
	}
	return servers
}

func readConf(fsys host.FS, name string) string {
	if fsys == nil {
		return ""
	}
	text, err := host.ReadRawText(fsys, name, maxConf)
	if err != nil {
		return ""
	}
	return string(text)
}

// CNAME implements Resolver.
func (d *dns) CNAME(ctx context.Context, domain string) (string, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	id := uint16(rand.Uint32())
	query, err := pack(id, domain)
	if err != nil {
		return "", missTTL, nil // an invalid domain name has no record
	}
	var lastErr error
	for servers := d.servers; len(servers) > 0 && ctx.Err() == nil; {
		server := servers[0]
		servers = servers[1:]
		target, ttl, err := d.queryServer(ctx, server, id, query)
		if err == nil {
			return target, ttl, nil
		}
		lastErr = fmt.Errorf("%s: %w", server, err)
		if errors.Is(err, errQueryTimeout) {
			servers = append(servers[:len(servers):len(servers)], server) // retry after the other servers
		}
	}
	return "", 0, lastErr
}

// queryServer queries one server, over UDP first.
func (d *dns) queryServer(ctx context.Context, server string, id uint16, query []byte) (string, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	answer, err := d.queryUDP(ctx, server, id, query[lengthBytes:])
	if errors.Is(err, errTruncated) || errors.Is(err, errNoUDP) {
		answer, err = d.queryTCP(ctx, server, query)
	}
	if err != nil {
		return "", 0, err
	}
	return parse(answer, id)
}

var (
	errNoUDP        = errors.New("UDP is not available")
	errTruncated    = errors.New("DNS response is too long for UDP")
	errQueryTimeout = errors.New("DNS query timed out")
)

// queryUDP sends a query and waits for the response with the given ID. It ignores other
// datagrams, which are stale or spoofed.
func (d *dns) queryUDP(ctx context.Context, server string, id uint16, query []byte) ([]byte, error) {
	udp, ok := d.net.(host.Datagrams)
	if !ok {
		return nil, errNoUDP
	}
	socket, err := udp.Datagrams(server)
	if err != nil {
		return nil, err
	}
	defer socket.Close() // a close error does not affect the result
	conn, ok := socket.(net.Conn)
	if !ok {
		return nil, errNoUDP
	}
	defer interruptOnCancel(ctx, conn)()
	if _, err := conn.Write(query); err != nil {
		return nil, err
	}
	for {
		answer := make([]byte, maxDatagram)
		n, err := conn.Read(answer)
		switch {
		case ctx.Err() != nil:
			return nil, errQueryTimeout
		case err != nil:
			return nil, err
		}
		var p dnsmessage.Parser
		h, err := p.Start(answer[:n])
		switch {
		case err != nil || h.ID != id || !h.Response:
		case h.Truncated:
			return nil, errTruncated
		default:
			return answer[:n], nil
		}
	}
}

// interruptOnCancel interrupts I/O on conn when ctx is done, unless stop is called first.
func interruptOnCancel(ctx context.Context, conn net.Conn) (stop func()) {
	cancel := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(host.Deadline(0)) })
	return func() { cancel() }
}

// pack encodes a CNAME query, with the length prefix that TCP requires.
func pack(id uint16, domain string) ([]byte, error) {
	name, err := dnsmessage.NewName(strings.TrimSuffix(domain, ".") + ".")
	if err != nil {
		return nil, err
	}
	m := dnsmessage.Message{
		ID: id, RecursionDesired: true,
		Questions: []dnsmessage.Question{{Name: name, Type: dnsmessage.TypeCNAME, Class: dnsmessage.ClassINET}},
	}
	text, err := m.Pack()
	if err != nil {
		return nil, err
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(text))), text...), nil
}

func (d *dns) queryTCP(ctx context.Context, server string, query []byte) ([]byte, error) {
	conn, err := d.net.Dial(ctx, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close() // a close error does not affect the result
	defer interruptOnCancel(ctx, conn)()
	return exchange(conn, query)
}

func exchange(conn net.Conn, query []byte) ([]byte, error) {
	if _, err := conn.Write(query); err != nil {
		return nil, err
	}
	var length [lengthBytes]byte
	if _, err := io.ReadFull(conn, length[:]); err != nil {
		return nil, err
	}
	answer := make([]byte, binary.BigEndian.Uint16(length[:]))
	_, err := io.ReadFull(conn, answer)
	return answer, err
}

var errMismatchedResponse = errors.New("DNS response does not match the query")

// parse returns the CNAME target in a DNS response, or "" if there is none.
func parse(answer []byte, id uint16) (target string, ttl time.Duration, err error) {
	var p dnsmessage.Parser
	h, err := p.Start(answer)
	switch {
	case err != nil:
		return "", 0, err
	case h.ID != id || !h.Response:
		return "", 0, errMismatchedResponse
	case h.RCode == dnsmessage.RCodeNameError:
		return "", missTTL, nil
	case h.RCode != dnsmessage.RCodeSuccess:
		return "", 0, errors.New(h.RCode.String())
	}
	if err := p.SkipAllQuestions(); err != nil {
		return "", 0, err
	}
	for {
		r, err := p.AnswerHeader()
		if errors.Is(err, dnsmessage.ErrSectionDone) {
			return "", missTTL, nil
		}
		if err != nil {
			return "", 0, err
		}
		if r.Type != dnsmessage.TypeCNAME {
			if err := p.SkipAnswer(); err != nil {
				return "", 0, err
			}
			continue
		}
		record, err := p.CNAMEResource()
		if err != nil {
			return "", 0, err
		}
		return strings.TrimSuffix(record.CNAME.String(), "."), time.Duration(r.TTL) * time.Second, nil
	}
}
