package payload_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/proxy"
	"apus/impl/ring"
	"apus/impl/s3/payload"
	"apus/impl/s3/signature/signtest"
	"apus/impl/swift"
	"apus/sim/trial"
)

type rings map[string]*ring.Ring

func (r rings) Ring(name string) (*ring.Ring, error) {
	if x := r[name]; x != nil {
		return x, nil
	}
	return nil, fmt.Errorf("no ring %q", name)
}

// No node stores a corrupt body, however short, whether the proxy sends it inline or streams
// it.
func TestNothingOfAWrongBodyIsStored(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/a/c", "")
		for _, inline := range []string{"0", "16384"} {
			f, err := config.Parse("[app]\ninline_put_size = "+inline+"\n", "test.conf")
			if err != nil {
				t.Fatal(err)
			}
			p, err := proxy.New(c.Proxy.Host("s3-"+inline), c.Swift, rings(c.Rings), f.Section("app"), middleware.NewCapabilities(), nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, size := range []int{0, 1, 9000, 300_000} {
				for _, right := range []bool{true, false} {
					name := fmt.Sprintf("o-%s-%d-%v", inline, size, right)
					store(t, c, p, name, strings.Repeat("x", size), right)
				}
			}
			if err := p.Close(context.Background()); err != nil {
				t.Error(err)
			}
		}
	})
}

// store uploads an aws-chunked object with a correct or wrong checksum, and checks for it on
// all nodes.
func store(t *testing.T, c *trial.Cluster, p *proxy.Server, name, body string, right bool) {
	t.Helper()
	req, sig, _ := put(t, "", "X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", fmt.Sprint(len(body)),
		"X-Amz-Trailer", "x-amz-checksum-crc32")
	sum := crc(body)
	if !right {
		sum = crc(body + "x")
	}
	var chunks []string
	if body != "" {
		chunks = []string{body}
	}
	req.Body = strings.NewReader(signtest.Unsigned(chunks, "x-amz-checksum-crc32:"+sum))
	w, f := payload.Wrap(req, sig, true)
	if f != nil {
		t.Fatal(f)
	}
	req.Path, req.RawPath, req.Owner = "/v1/a/c/"+name, "", true
	resp := p.Serve(context.Background(), req)
	resp.Discard()
	if (resp.Status == 201) != right || (w.S3Error() == nil) != right {
		t.Errorf("%s: %d, %v", name, resp.Status, w.S3Error())
	}
	kept := 0
	for _, m := range c.Nodes {
		if a := c.Direct(m, "object", "GET", swift.Path{Account: "a", Container: "c", Object: name}); a.Status == 200 && a.Body == body {
			kept++
		} else if a.Status != 404 {
			t.Errorf("%s on %s: %d", name, m.Name, a.Status)
		}
	}
	if right && kept < 2 || !right && kept > 0 {
		t.Errorf("%s is on %d nodes", name, kept)
	}
}
