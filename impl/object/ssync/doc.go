// Package ssync implements SSYNC, with which a device brings another device's copy of a
// partition up to date. [Sender] and [Receiver] speak the protocol of OpenStack Swift's object
// servers, byte for byte.
//
// # The exchange
//
// An exchange is one request, "SSYNC /<device>/<partition>", with a chunked body. The
// response, 200 and also chunked, begins before the body has been sent. Both consist of lines
// that end in CRLF. The sender begins:
//
//	:MISSING_CHECK: START
//	<hash> <data time> [m:<delta>[__<offset>][,t:<delta>[__<offset>]][,durable:False]]
//	:MISSING_CHECK: END
//
// There is one line for each object and each tombstone (see [Offer]). An object whose
// timestamps have offsets may take several, for compatibility with Swift before 2.32. The
// receiver reads all lines before it lists the objects that it wants, because the sender does
// not read until it has finished writing:
//
//	:MISSING_CHECK: START
//	<hash> d|m|dm
//	:MISSING_CHECK: END
//
// d requests the body or tombstone, and m the metadata of a later POST (see [Want]). The
// sender sends these as sub-requests, and the receiver confirms that it has applied them all:
//
//	:UPDATES: START
//	PUT /<account>/<container>/<object>
//	Content-Length: <bytes>
//	<name>: <value>
//
//	<body>POST /…
//	:UPDATES: END
//
//	:UPDATES: START
//	:UPDATES: END
//
// In place of any line the receiver may send ":ERROR: <status> <text>". It then reads no more
// subrequests, and the sender ignores any further output. If a body turns out shorter than
// declared, the sender closes the connection, because the following bytes would be read as the
// rest of it. Empty lines are keep-alives: a receiver with a slow disk sends one every few
// seconds so that the sender does not time out.
//
// A handoff offers a .meta file without data under the data timestamp 0 ([Job.Orphaned]). A receiver
// that has the object then requests only the metadata.
//
// The sender limits an exchange to 4000 objects and makes as many exchanges as it needs, which
// bounds the memory on both sides.
//
// During a partition power increase the request has X-Backend-Next-Part-Power. A receiver that
// applies it to every object repeats it in the response. Otherwise the sender ends the exchange.
//
// # Guarantees
//
// The receiver applies each sub-request with the object server's code, so everything that it
// confirms is durable. Small sub-requests run concurrently, except that those for one object
// keep their order. A sub-request that finds a newer version (409) counts as successful.
//
// After a successful exchange, the sender reports each object that the receiver now has
// ([Job.Proved]), with the timestamps up to which that is known. After a failed one, it
// reports those that the receiver already had. It does not report objects that could not be
// read locally, or metadata that the receiver did not request together with a body.
package ssync
