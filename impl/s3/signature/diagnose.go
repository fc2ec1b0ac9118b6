package signature

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
)

// Diagnose explains why a signature does not match, or returns "" if it has nothing to tell. A signature does not
// reveal what was signed, so for version 4 Diagnose signs variants of the request with the usual mistakes until one
// gives the client's signature. For version 2 it only shows the expected string to sign. The result is for the server's
// operator, not for the client.
func (s *Signature) Diagnose(req *web.Request) string {
	secret := s.refused.Load()
	if s.Version == 2 && s.checked.Load() {
		lines := strings.Split(s.head.text, "\n")
		for i, line := range lines {
			lines[i] = hideToken(line)
		}
		return "The secret key is wrong, or the client has signed another text than this:\n\n" + strings.Join(lines, "\n")
	} else if secret == nil || s.canonical == "" {
		return ""
	}
	lines := strings.Split(s.canonical, "\n")
	signs := func(key []byte, lines []string) bool {
		return equal(signV4(key, s.stringToSignV4(algorithm, hexSum(strings.Join(lines, "\n")))), s.head.signature)
	}
	for _, space := range [...]string{"\n", "\r", " ", "\r\n"} {
		if signs(deriveKey(*secret+space, s.scope), lines) {
			return fmt.Sprintf("The client's secret key ends in %q.", space)
		}
	}
	key, shown := deriveKey(*secret, s.scope), slices.Clone(lines)
	for i, line := range lines {
		part, others := alternatives(lines, i, req)
		if shown[i] = hideToken(line); i == queryLine {
			shown[i] = web.DefaultSecrets.Query(line)
		}
		for _, other := range others {
			if !signs(key, slices.Replace(slices.Clone(lines), i, i+1, other)) {
				continue
			} else if i == queryLine {
				other = web.DefaultSecrets.Query(other)
			}
			return fmt.Sprintf("The %s differs: the client has signed %q, but the server has received %q.", part, other, shown[i])
		}
	}
	return "The secret key is probably wrong. Otherwise, compare the client's canonical request with the server's:\n\n" + strings.Join(shown, "\n")
}

// The first lines of a canonical request.
const (
	methodLine = iota
	pathLine
	queryLine
)

// hideToken truncates the session token if line, from a canonical request or a string to sign, is the header that holds
// it.
func hideToken(line string) string {
	if token, ok := strings.CutPrefix(line, "x-amz-security-token:"); ok {
		return "x-amz-security-token:" + web.DefaultSecrets.Cut(token)
	}
	return line
}

// alternatives guesses what a client may have signed in place of line i of the server's canonical request, for example
// because a proxy has changed the request on its way. part describes the line for a message, such as "path".
func alternatives(lines []string, i int, req *web.Request) (part string, others []string) {
	const maxParams = 32
	switch line := lines[i]; {
	case i == methodLine:
		return "method", []string{"GET", "HEAD", "PUT", "POST", "DELETE"}
	case i == pathLine:
		_, inBucket, _ := strings.Cut(line[1:], "/")
		return "path", []string{req.RawPath, req.Path, swift.QuotePath(line), line + "/", strings.TrimSuffix(line, "/"), "/" + inBucket}
	case i == queryLine:
		params := strings.Split(line, "&")
		for j := range min(len(params), maxParams) { // one has been added
			others = append(others, strings.Join(slices.Delete(slices.Clone(params), j, j+1), "&"))
		}
		return "query", append(others, "", req.RawQuery)
	case i == len(lines)-1:
		return "hash of the body", []string{Unsigned, hexSum("")}
	}
	name, value, ok := strings.Cut(lines[i], ":")
	if !ok {
		return "", nil
	}
	front, _, _ := strings.Cut(value, ";")
	values := []string{"", front, strings.ToLower(value), "identity"}
	if name == "host" {
		values = hosts(value, req.Header.Get("X-Forwarded-Host"))
	}
	for _, v := range values {
		others = append(others, name+":"+v)
	}
	return "header " + name, others
}

// hosts returns the names by which a client may have addressed the server, before a proxy or a container's port mapping changed them.
func hosts(received, forwarded string) []string {
	host, port, err := net.SplitHostPort(received)
	if err != nil {
		host, port = received, "80"
	}
	all := []string{forwarded}
	for _, name := range [...]string{host, "localhost", "127.0.0.1", "minio", "apus", "s3", "host.docker.internal"} {
		all = append(all, name, name+":"+port, name+":443", name+":8080", name+":9000")
	}
	return all
}
