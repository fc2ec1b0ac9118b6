package signtest

import (
	_ "embed"
	"encoding/json"
	"testing"
	"time"
)

// Record is a request that another program has signed.
type Record struct {
	Name    string    `json:"name"`
	Now     time.Time `json:"now"`
	Bucket  string    `json:"bucket"` // from the Host header
	Request string    `json:"request"`
}

// Raw requests signed with the credentials of Amazon's examples, by package signer of
// github.com/minio/minio-go/v7 v7.4.1 (whose module would raise the versions of many others)
// and by botocore 1.43.11, which boto3 uses.
var (
	//go:embed minio.json
	minio []byte
	//go:embed boto.json
	boto []byte
)

// Recorded returns requests that minio-go and boto3 have signed with the secret of Example.
func Recorded(t testing.TB) []Record {
	t.Helper()
	var all []Record
	for _, text := range [][]byte{minio, boto} {
		var some []Record
		if err := json.Unmarshal(text, &some); err != nil || len(some) == 0 {
			t.Fatalf("%d requests, %v", len(some), err)
		}
		all = append(all, some...)
	}
	return all
}
