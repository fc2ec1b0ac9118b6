// Package http1 implements the message syntax of HTTP/1.1 (RFC 9112): it reads and writes
// request and response heads and their framed bodies. It reads from a bufio.Reader, keeps no
// state, starts no goroutines and does not manage connections; servers and clients are built
// on it.
//
// It replaces net/http, which cannot interoperate with Swift's clients and servers: net/http
// rejects non-ASCII metadata names, sends "100 Continue" once per request where object servers
// need it twice, and chooses its own header order.
//
// # Heads (sections 2.2, 3, 4, 5)
//
// A line ends in CRLF or a bare LF. A head is malformed if it has a CR anywhere else, a NUL or
// any other control character except tab, a folded line (5.2), space before the colon (5.1) or
// an empty name. One or two empty lines before a request are ignored. As in Swift, field names
// may contain any visible byte except a colon, and bytes from 0x80 up; values are raw bytes.
// Map keys are canonicalized as in [net/textproto], so that Get and Set work; bytes from 0x80
// up are left unchanged. Limits apply to the first line, to each field line, and to the total
// size and number of field lines. A request target may contain any byte except space and
// control characters.
//
// The fields of a response are read more leniently, because Python Swift's servers return metadata
// as a client has sent it. Folded lines are joined and count as one line, control characters in a
// value become spaces, and a field with an invalid name is dropped. This does not apply to
// Content-Length and Transfer-Encoding.
//
// # Framing (sections 6 and 7)
//
//   - Repeated Content-Length fields must have identical digits; a list in one field is
//     malformed.
//   - Transfer-Encoding may only be "chunked", and only in HTTP/1.1: a list of codings is
//     [ErrCoding], anything else malformed.
//   - If both are present, chunking wins, the length is dropped, and the connection is not
//     reused.
//   - A request without either has no body; a response without either ends with its
//     connection. Responses to HEAD, and 1xx, 204 and 304, never have a body.
//   - Chunks end in CRLF, never in a bare LF. Extensions are dropped, trailers checked and
//     dropped; both are bounded.
//
// # Persistence (section 9.3)
//
// A message's KeepAlive reflects its version and its Connection field.
package http1
