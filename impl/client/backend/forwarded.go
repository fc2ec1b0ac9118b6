package backend

import (
	"net/http"

	"apus/impl/client/keystone"
)

// notForwarded lists the client's hop-by-hop and credential headers.
var notForwarded = [...]string{
	"Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailer",
	"Transfer-Encoding", "Upgrade", "Host", "Content-Length", "Expect", "Accept-Encoding", "Cookie",
	"Authorization", "X-Auth-Token", "X-Storage-Token", "X-Service-Token",
}

// Forwarded returns the headers of a client's request that storage nodes may see.
func Forwarded(client http.Header) http.Header {
	const typical = 10 // with Keystone, most of the request's headers are not forwarded
	h := make(http.Header, min(len(client), typical)+4)
	for name, values := range client {
		if !keystone.IsIdentityHeader(name) {
			h[name] = values
		}
	}
	for _, name := range notForwarded {
		delete(h, name)
	}
	return h
}
