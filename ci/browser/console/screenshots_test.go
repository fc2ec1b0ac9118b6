package console

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/stretchr/testify/require"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// landscape returns a picture of hills.
func landscape() string {
	img := image.NewRGBA(image.Rect(0, 0, 960, 540))
	for x := range 960 {
		for y := range 540 {
			c := color.RGBA{uint8(120 + y/4), uint8(170 + y/10), uint8(215 - y/9), 255}
			for i := range 4 {
				if float64(y) > 250+float64(i)*65+40*math.Sin(float64(x)/(150-20*float64(i))+2*float64(i)) {
					c = color.RGBA{uint8(80 - 18*i), uint8(150 - 24*i), uint8(150 - 26*i), 255}
				}
			}
			img.Set(x, y, c)
		}
	}
	var out bytes.Buffer
	_ = png.Encode(&out, img)
	return out.String()
}

// seed gives a cluster something to show, and returns the key of a limited user.
func seed(c *cluster) aws.Credentials {
	c.put("/media", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	for i, path := range strings.Fields(`backups/db/monday.tar.zst backups/db/tuesday.tar.zst logs/proxy.log warehouse/events/part-0.parquet
		media/2026/avatars/ann.png media/2026/exports/report.pdf media/2026/videos/intro.mp4 media/2026/banner.jpg media/2026/catalogue.csv media/2026/press-kit.zip`) {
		if bucket, _, _ := strings.Cut(path, "/"); bucket != "media" {
			c.s3("PUT", "/"+bucket, "", "")
		}
		c.put("/"+path, strings.Repeat("\x00", (i*7%10+1)*(i+1)*130_001))
	}
	for range 3 {
		c.put("/media/2026/hills.png", landscape(), "Content-Type", "image/png", "X-Amz-Tagging", "project=website", "X-Amz-Meta-Author", "ann")
	}
	var key *iamapi.AccessKey
	for _, u := range []iamclient.NewUser{
		{Name: "ann", Policies: []string{"admin"}}, {Name: "grafana", Policies: []string{"read-only"}},
		{Name: "backup", Buckets: []string{"backups"}, Expires: time.Now().AddDate(0, 3, 0).Format(time.RFC3339)},
	} {
		var err error
		key, err = c.iam().AddUser(c.t.Context(), u)
		require.NoError(c.t, err)
	}
	for _, call := range [][]string{
		{"CreateGroup", "GroupName", "staff"}, {"AddUserToGroup", "GroupName", "staff", "UserName", "ann"}, {"AddUserToGroup", "GroupName", "staff", "UserName", "backup"},
		{"PutGroupPolicy", "GroupName", "staff", "PolicyName", "own-keys", "PolicyDocument", ownKeys},
		{"CreateRole", "RoleName", "nightly", "Description", "For the nightly report", "AssumeRolePolicyDocument",
			`{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::test:user/grafana"}}}`},
		{"AttachRolePolicy", "RoleName", "nightly", "PolicyArn", iamapi.PolicyARN("read-only")},
	} {
		_, err := c.iam().Call(c.t.Context(), call[0], call[1:]...)
		require.NoError(c.t, err)
	}
	return aws.Credentials{AccessKeyID: key.AccessKeyID, SecretAccessKey: key.SecretAccessKey}
}

// load sends requests at a varying rate, until stop is called.
func load(c *cluster) (stop func()) {
	done := make(chan struct{})
	var g sync.WaitGroup
	g.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			case <-time.After(time.Duration(25+15*math.Sin(float64(i)/150)) * time.Millisecond):
				c.s3([]string{"PUT", "GET", "GET", "GET"}[i%4], fmt.Sprint("/logs/", i/4+i%41/40), "", "")
			}
		}
	})
	return sync.OnceFunc(func() { close(done); g.Wait() })
}

func TestScreenshots(t *testing.T) {
	c := start(t, "--memory")
	p := c.open()
	p.login("minioadmin", "minioadmin")
	p.screenshot("empty")
	limited := seed(c)
	stop := load(c)
	defer stop()
	shoot := func(name, path string, params ...string) {
		p.visit(path, params...)
		p.screenshot(name)
	}
	p.visit("/settings", "bucket", "media")
	p.fill("[name=size]", "0.1")
	p.submit("#quota button")
	p.submit("[data-open=rule]", primary)
	p.submit("#publish", confirm)
	shoot("settings", "/settings", "bucket", "media")
	p.click("[data-open=empty]")
	p.screenshot("empty-bucket")
	shoot("buckets", "/")
	shoot("browse", "/browse", "bucket", "media", "prefix", "2026/")
	shoot("object", "/object", "bucket", "media", "key", "2026/hills.png")
	p.submit("[data-open=share]", primary)
	p.screenshot("shared")
	shoot("error", "/browse", "bucket", "missing")
	shoot("users", "/users")
	p.click("[data-open=create]")
	p.screenshot("create-user")
	shoot("user", "/user", "name", "backup")
	shoot("groups", "/groups")
	shoot("group", "/group", "name", "staff")
	shoot("roles", "/roles")
	shoot("role", "/role", "name", "nightly")
	own := c.open()
	own.login(limited.AccessKeyID, limited.SecretAccessKey)
	own.visit("/keys")
	own.screenshot("keys")
	shoot("policies", "/policies")
	shoot("policy", "/policy", "arn", iamapi.PolicyARN("read-only"))
	p.visit("/cluster")
	p.await("document.querySelector('polyline').points.length > 12")
	p.screenshot("cluster")
	p.submit("#node3")
	p.screenshot("degraded")
	stop()

	c.s3As(limited, "PUT", "/backups/db/wednesday.tar.zst", "", "data")
	c.s3As(limited, "GET", "/warehouse/events/part-0.parquet", "", "")
	c.s3As(limited, "GET", "/backups", "list-type=2&prefix=db%2F", "")
	limited.SecretAccessKey += "\n"
	c.s3As(limited, "GET", "/backups/db/monday.tar.zst", "", "")
	get(t, c.Endpoint+"/backups/db/monday.tar.zst")
	c.s3("GET", "/media/2026/hills.png", "", "")
	p.visit("/requests")
	p.see("#requests", "secret key ends in")
	p.see("#requests", "no policy allows it")
	p.screenshot("requests")
}
