package aio_test

import (
	"flag"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

var overloadAll = flag.Bool("overload-all", false, "make TestOverload test more kinds of cluster, which takes minutes")

// Parallel clients slow a cluster down, but get no errors and read their own writes.
func TestOverload(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds; run by make test-long")
	}
	configs := map[string]aio.Config{"memory": {}}
	if *overloadAll {
		configs["strong"] = aio.Config{Consistency: aio.Strong}
		configs["coded"] = aio.Config{ErasureCoding: "4+2"}
		configs["directory"] = aio.Config{Dir: t.TempDir(), Log: io.Discard}
		configs["reconfigure"] = aio.Config{Dir: t.TempDir(), Reconfigure: true, Consistency: aio.Strong} // as in the image
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			s3 := owner(t, aiotest.Start(t, cfg))
			var clients sync.WaitGroup
			for i := range 100 {
				clients.Go(func() { useBucket(s3, fmt.Sprint("/bucket-", i)) })
			}
			clients.Wait()
		})
	}
}

// useBucket does what a typical test case does.
func useBucket(s3 client, bucket string) {
	s3.want(200, "PUT "+bucket, "")
	assert.True(s3.t, strings.Contains(s3.want(200, "GET /", "").body, "<Name>"+bucket[1:]+"<"), "%s is not listed", bucket)
	s3.want(200, "PUT "+bucket+"/key", "data")
	s3.multipart(bucket+"/parts", 1)
	assert.Equal(s3.t, 2, strings.Count(s3.want(200, "GET "+bucket, "").body, "<Key>"))
	for _, key := range []string{"/key", "/parts"} {
		s3.want(200, "GET "+bucket+key, "")
		s3.want(204, "DELETE "+bucket+key, "")
	}
	s3.want(204, "DELETE "+bucket, "")
}
