package mc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"apus/impl/client/s3"
)

// Alias is a server, and the keys for it. Without keys, requests are anonymous.
type Alias struct {
	URL       string `json:"url"`
	AccessKey string `json:"accessKey"`
	SecretKey string `json:"secretKey"`
}

const localAlias = "local"

var aliasName = regexp.MustCompile(`^[A-Za-z][\w-]*$`)

// aliasFiles returns the places for an alias, the best first. Each alias has its own file, so that concurrent commands lose none.
func (s *session) aliasFiles(name string) (all []string) {
	if s.configDir != "" {
		return []string{filepath.Join(s.configDir, name+".json")}
	} else if home := s.Getenv("HOME"); home != "" && home != "/" {
		all = append(all, filepath.Join(home, ".mc", name+".json"))
	}
	// Every user can write there, even if the root file system is read-only.
	return append(all, fmt.Sprintf("/dev/shm/.mc-%d/%s.json", os.Getuid(), name))
}

func (s *session) setAlias(ctx context.Context, args []string) error {
	name, a := args[0], Alias{URL: strings.TrimSuffix(args[1], "/")}
	if u, err := url.Parse(a.URL); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.Path != "" {
		return usagef("%q is not the URL of a server, such as http://localhost:9000", args[1])
	} else if !aliasName.MatchString(name) {
		return usagef("%q cannot be an alias; use letters, digits, - and _", name)
	} else if len(args) == 3 {
		return usagef("the access key %q lacks its secret key", args[2])
	} else if len(args) > 3 {
		a.AccessKey, a.SecretKey = args[2], args[3]
	}
	// Scripts repeat this command until it succeeds, and so wait for the server.
	t := s.target(a, name)
	err := t.checkHealth(ctx)
	if err == nil && a.AccessKey != "" {
		if _, err = t.buckets(ctx); s3.HasCode(err, "AccessDenied") { // the keys are right
			err = nil
		}
	}
	if err != nil {
		return err
	}
	text, _ := json.Marshal(a) // it cannot fail for strings
	for _, file := range s.aliasFiles(name) {
		if err = cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), replaceFile(file, 0o600, strings.NewReader(string(text)))); err == nil {
			s.report(nil, "Added `%s` successfully.", name)
			return nil
		}
	}
	return fmt.Errorf("%w; name another directory with --config-dir", err)
}

// parse parses ALIAS[/BUCKET[/KEY]]. ok is false if there is no such alias.
func (s *session) parse(ctx context.Context, operand string) (t target, ok bool, err error) {
	name, rest, _ := strings.Cut(operand, "/")
	if !aliasName.MatchString(name) {
		return t, false, nil
	}
	var a Alias
	var text []byte
	for _, file := range s.aliasFiles(name) {
		if text, err = os.ReadFile(file); err == nil {
			break
		}
	}
	switch variable := s.Getenv("MC_HOST_" + name); {
	case variable != "":
		if a, ok = parseVariable(variable); !ok {
			return t, false, usagef("MC_HOST_%s is not like http://ACCESS_KEY:SECRET_KEY@HOST:PORT", name)
		}
		err = nil
	case err == nil:
		err = json.Unmarshal(text, &a)
	case name == localAlias:
		a, err = s.Local(ctx)
	case errors.Is(err, fs.ErrNotExist):
		return t, false, nil
	}
	bucket, key, _ := strings.Cut(rest, "/")
	return s.target(a, name).inBucket(bucket).at(key), err == nil, err
}

var hostVariable = regexp.MustCompile(`^(https?://)(?:([^:]*):(.*)@)?([^@/]+)/?$`)

func parseVariable(text string) (a Alias, ok bool) {
	m := hostVariable.FindStringSubmatch(text)
	if m == nil {
		return a, false
	}
	return Alias{m[1] + m[4], m[2], m[3]}, true
}

// remote is like parse, for an operand that must name a server.
func (s *session) remote(ctx context.Context, operand string) (target, error) {
	t, ok, err := s.parse(ctx, operand)
	if err == nil && !ok {
		err = usagef(`%q does not begin with an alias; use "local", or run "mc alias set" first`, operand)
	}
	return t, err
}

// wholeBucket is like bucket, for an operand that must name no key.
func (s *session) wholeBucket(ctx context.Context, operand string) (target, error) {
	t, err := s.bucket(ctx, operand)
	if err == nil && t.key != "" {
		err = usagef("%q is not a bucket; omit %s", operand, t.key)
	}
	return t, err
}

// bucket is like remote, for an operand that must name a bucket.
func (s *session) bucket(ctx context.Context, operand string) (target, error) {
	t, err := s.remote(ctx, operand)
	if err == nil && t.bucket == "" {
		err = usagef("%q names no bucket; use ALIAS/BUCKET", operand)
	}
	return t, err
}
