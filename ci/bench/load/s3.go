package load

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"hash"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Credentials are what an S3 client signs its requests with.
type Credentials struct{ AccessKey, SecretKey, Region string }

// WithS3 returns a copy of e that uses the S3 API.
func (e *Endpoint) WithS3(keys Credentials) *Endpoint {
	s3 := *e
	s3.Base, s3.Token, s3.S3 = "", "", &keys
	return &s3
}

// signer signs the requests of one client with Signature Version 4 and UNSIGNED-PAYLOAD. To
// stay cheap, it reuses its buffer and derives the signing key only once a second.
type signer struct {
	Credentials
	second      int64
	date, scope string
	mac         hash.Hash
	text        []byte
}

const signedHeaders = "host;x-amz-content-sha256;x-amz-date"

// appendHeaders appends the authentication headers to h. target must be in canonical form: its
// query parameters are sorted and escaped, and each has an equals sign.
func (s *signer) appendHeaders(h []byte, method, host, target string, now time.Time) []byte {
	if now.Unix() != s.second {
		s.second, s.date = now.Unix(), now.UTC().Format("20060102T150405Z")
		s.scope = s.date[:8] + "/" + s.Region + "/s3/aws4_request"
		s.mac = hmac.New(sha256.New, []byte("AWS4"+s.SecretKey))
		for part := range strings.SplitSeq(s.scope, "/") {
			s.mac.Write([]byte(part))
			s.mac = hmac.New(sha256.New, s.mac.Sum(nil))
		}
	}
	path, query, _ := strings.Cut(target, "?")
	s.text = appendAll(s.text[:0], method, "\n", path, "\n", query, "\nhost:", host,
		"\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:", s.date, "\n\n", signedHeaders, "\nUNSIGNED-PAYLOAD")
	sum := sha256.Sum256(s.text)
	s.text = hex.AppendEncode(appendAll(s.text[:0], "AWS4-HMAC-SHA256\n", s.date, "\n", s.scope, "\n"), sum[:])
	s.mac.Reset()
	s.mac.Write(s.text)
	h = appendAll(h, "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD\r\nX-Amz-Date: ", s.date,
		"\r\nAuthorization: AWS4-HMAC-SHA256 Credential=", s.AccessKey, "/", s.scope, ", SignedHeaders=", signedHeaders, ", Signature=")
	return append(hex.AppendEncode(h, s.mac.Sum(s.text[:0])), "\r\n"...)
}

func appendAll(b []byte, texts ...string) []byte {
	for _, text := range texts {
		b = append(b, text...)
	}
	return b
}

// The defaults of the AWS CLI for multipart uploads and ranged downloads.
const (
	PartSize    = 8 << 20
	PartClients = 10
)

// Transfer holds the durations of the transfers of one large object.
type Transfer struct {
	Upload            time.Duration
	Downloads, Ranged []time.Duration // with one GET, and with parallel GETs of PartSize bytes
}

// Transfer uploads an object of parts × PartSize bytes, with one PUT or as an S3 multipart
// upload. It then downloads it the given number of times in each way, and deletes it.
func (e *Endpoint) Transfer(ctx context.Context, parts int, multipart bool, downloads int) (t Transfer, err error) {
	const name = "large"
	clients, closeAll := e.clients(PartClients)
	defer closeAll()
	part, begun := RandomBytes(PartSize), time.Now()
	if multipart {
		err = e.putMultipart(ctx, clients, name, part, parts)
	} else {
		_, err = e.put(clients[0], name, slices.Repeat([][]byte{part}, parts))
	}
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, e.delete(clients[0], name), e.flush()) }()
	if err := e.flush(); err != nil {
		return t, err
	}
	t.Upload = time.Since(begun)
	read := func(c *client, header string, status int, length int64) error {
		got, err := e.expect(c, "GET", "/"+name, header, nil, status, nil)
		if err == nil && got.length != length {
			err = fmt.Errorf("GET %s: received %d bytes instead of %d", name, got.length, length)
		}
		return err
	}
	for range downloads {
		begun = time.Now()
		if err := read(clients[0], "", 200, int64(parts)*PartSize); err != nil {
			return t, err
		}
		t.Downloads, begun = append(t.Downloads, time.Since(begun)), time.Now()
		err := forEach(ctx, clients, parts, func(c *client, i int) error {
			return read(c, fmt.Sprintf("Range: bytes=%d-%d\r\n", i*PartSize, (i+1)*PartSize-1), 206, PartSize)
		})
		if err != nil {
			return t, err
		}
		t.Ranged = append(t.Ranged, time.Since(begun))
	}
	return t, nil
}

// forEach distributes the numbers from 0 to n-1 among the clients.
func forEach(ctx context.Context, clients []*client, n int, do func(c *client, i int) error) error {
	var next atomic.Int64
	return inParallel(clients, func(_ int, c *client) error {
		for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
			if err := do(c, i); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

func (e *Endpoint) putMultipart(ctx context.Context, clients []*client, name string, part []byte, parts int) error {
	id, err := e.post(clients[0], name+"?uploads=", "", "InitiateMultipartUploadResult")
	if err != nil {
		return err
	}
	upload, list := "uploadId="+url.QueryEscape(id), make([]string, parts)
	err = forEach(ctx, clients, parts, func(c *client, i int) error {
		got, err := e.put(c, fmt.Sprintf("%s?partNumber=%d&%s", name, i+1, upload), [][]byte{part})
		list[i] = fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, got.etag)
		return err
	})
	if err == nil {
		document := "<CompleteMultipartUpload>" + strings.Join(list, "") + "</CompleteMultipartUpload>"
		_, err = e.post(clients[0], name+"?"+upload, document, "CompleteMultipartUploadResult")
	}
	if err != nil {
		return errors.Join(err, e.delete(clients[0], name+"?"+upload))
	}
	return nil
}

// post sends a POST and returns the upload ID in the response, if there is one. It checks the
// root element, because S3 can report an error in a response with status 200.
func (e *Endpoint) post(c *client, target, document, root string) (uploadID string, err error) {
	var body bytes.Buffer
	if _, err := e.expect(c, "POST", "/"+target, "", [][]byte{[]byte(document)}, 200, func(piece []byte) { body.Write(piece) }); err != nil {
		return "", err
	}
	var result struct {
		XMLName  xml.Name
		UploadID string `xml:"UploadId"`
	}
	if err := xml.Unmarshal(body.Bytes(), &result); err != nil || result.XMLName.Local != root {
		return "", fmt.Errorf("POST %s: the response is not a %s: %q", target, root, &body)
	}
	return result.UploadID, nil
}
