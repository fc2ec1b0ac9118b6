package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
)

func variables(all map[string]string) environment {
	return func(name string) (string, bool) {
		v, ok := all[name]
		return v, ok
	}
}

func TestReadUsers(t *testing.T) {
	for _, tt := range []struct {
		flags []string
		env   map[string]string
		want  string // or part of the error
	}{
		{nil, nil, "[]"},
		{nil, map[string]string{"APUS_USERS": "a:b c:d"}, "[{minioadmin minioadmin []} {a b []} {c d []}]"},
		{[]string{"a:b"}, map[string]string{"APUS_USERS": "c:d"}, "[{a b []} {c d []}]"},
		{[]string{"a:b"}, map[string]string{"APUS_USERS": "test:a:d"}, "APUS_USERS: access key test:a is given twice"},
		{[]string{"minioadmin:secret", "a:b:c"}, nil, "[{minioadmin secret []} {a:b c []}]"},
		{[]string{"AKIAIOSFODNN7EXAMPLE:wJalrXUtnFEMI/K7MDENG+bPx="}, nil, "[{AKIAIOSFODNN7EXAMPLE wJalrXUtnFEMI/K7MDENG+bPx= []}]"},
		{nil, map[string]string{"MINIO_ROOT_USER": "me", "MINIO_ROOT_PASSWORD": "pw"}, "[{me pw []}]"},
		{nil, map[string]string{"MINIO_ACCESS_KEY": "me", "MINIO_SECRET_KEY": "a:b"}, "[{me a:b []}]"},
		{[]string{"a:b"}, map[string]string{"MINIO_ROOT_USER": "me"}, "[{a b []}]"},
		{nil, map[string]string{"MINIO_ROOT_USER": "me"}, "only one of MINIO_ROOT_USER and MINIO_ROOT_PASSWORD is set"},
		{nil, map[string]string{"MINIO_ROOT_USER": "", "MINIO_ROOT_PASSWORD": "x"}, `access key "" is invalid`},
		{[]string{"minioadmin"}, nil, `"minioadmin" is not KEY:SECRET`},
		{[]string{"a:"}, nil, "secret of a cannot be used"},
		{[]string{"a:b:c:d"}, nil, `access key "a:b:c" is invalid`},
		{[]string{"a/b:c"}, nil, `access key "a/b" is invalid`},
		{[]string{"a b:c"}, nil, `access key "a b" is invalid`},
		{[]string{"a:b c"}, nil, "secret of a cannot be used"},
		{[]string{"a:pé"}, nil, `secret of a cannot be used because it contains "é"`},
	} {
		users, err := readUsers(tt.flags, variables(tt.env))
		if got := fmt.Sprint(users, err); !strings.Contains(got, tt.want) {
			t.Errorf("%q, %v: %s, want %s", tt.flags, tt.env, got, tt.want)
		}
	}
}

func TestLimitUsers(t *testing.T) {
	for _, tt := range []struct{ flag, variable, want string }{
		{"app=one,two", "app=three", "[{root r []} {app a [one two three]}] <nil>"},
		{"app", "", `--limit-user: "app" is not KEY=BUCKET`},
		{"app=", "", `--limit-user: "" cannot be a bucket name`},
		{"root=one", "", "--limit-user: root cannot be limited"},
		{"app=one", "other=one", `APUS_LIMIT_USERS: there is no user "other"`},
	} {
		users := []aio.User{{AccessKey: "root", SecretKey: "r"}, {AccessKey: "app", SecretKey: "a"}}
		err := limitUsers(users, []string{tt.flag}, variables(map[string]string{"APUS_LIMIT_USERS": tt.variable}))
		require.Contains(t, fmt.Sprint(users, err), tt.want)
	}
}

func TestReadBuckets(t *testing.T) {
	for _, tt := range []struct {
		flags []string
		env   map[string]string
		want  string
	}{
		{[]string{"one"}, map[string]string{"MINIO_DEFAULT_BUCKETS": "two,three;four", "S3_BUCKETS": "five six"}, "[{one } {two } {three } {four } {five } {six }]"},
		{nil, map[string]string{"S3_BUCKETS": ""}, "[]"},
		{nil, map[string]string{"MINIO_DEFAULT_BUCKETS": "two:public"}, "[{two public}]"},
		{nil, map[string]string{"S3_BUCKETS": "two:open"}, `S3_BUCKETS: anonymous access to bucket two should be public, download, upload or none; was "open"`},
		{[]string{"ab"}, nil, `--bucket: "ab" cannot be a bucket`},
		{[]string{"Big"}, nil, "cannot be a bucket"},
	} {
		buckets, err := readBuckets(tt.flags, variables(tt.env))
		if got := fmt.Sprint(buckets, err); !strings.Contains(got, tt.want) {
			t.Errorf("%q, %v: %s, want %s", tt.flags, tt.env, got, tt.want)
		}
	}
}

func TestReadRegion(t *testing.T) {
	for _, tt := range []struct {
		flag string
		env  map[string]string
		want string
	}{
		{"", nil, " <nil>"},
		{"here", map[string]string{"MINIO_REGION": "there"}, "here <nil>"},
		{"", map[string]string{"MINIO_SITE_REGION": "", "MINIO_REGION": "there"}, "there <nil>"},
		{"", map[string]string{"MINIO_SITE_REGION": "a\nb"}, ` MINIO_SITE_REGION: "a\nb" cannot be a region`},
		{"a/b", nil, ` --region: "a/b" cannot be a region`},
	} {
		region, err := readRegion(tt.flag, variables(tt.env))
		if got := fmt.Sprintln(region, err); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%q, %v: %s, want %s", tt.flag, tt.env, got, tt.want)
		}
	}
}

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"512MiB": 512 << 20, "2g": 2 << 30, "1GB": 1 << 30, "67108864": 64 << 20, "1T": 1 << 40,
		"": 0, "1": 0, "63M": 0, "x": 0, "1.5G": 0, "-1G": 0, "1GG": 0, "9999999999T": 0, "1iG": 0,
	} {
		if got, err := parseSize(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
}
