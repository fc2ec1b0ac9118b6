package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"apus/cmd/aio"
)

// validate checks a part of a configuration. The error does not name the field, so that the caller
// can name the flag or variable.
func validate(part aio.Config) error { return errors.Unwrap(part.Validate()) }

// parseUsers parses values of the form KEY:SECRET, where the key may be ACCOUNT:USER.
func parseUsers(from string, values []string) (users []aio.User, err error) {
	for _, text := range values {
		key, secret, ok := strings.CutLast(text, ":")
		if !ok {
			return nil, fmt.Errorf("%s: %q is not KEY:SECRET, such as minioadmin:minioadmin or test:tester:testing", from, text)
		}
		users = append(users, aio.User{AccessKey: key, SecretKey: secret})
	}
	return checkUsers(from, users)
}

func checkUsers(from string, users []aio.User) ([]aio.User, error) {
	if err := validate(aio.Config{Users: users}); err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	return users, nil
}

// environment has the signature of os.LookupEnv.
type environment func(name string) (string, bool)

// The environment variables with which the images of other object stores set credentials
// (userVariables) and initial buckets (bucketVariables).
var (
	userVariables   = [][2]string{{"MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"}, {"MINIO_ACCESS_KEY", "MINIO_SECRET_KEY"}}
	bucketVariables = []string{"MINIO_DEFAULT_BUCKETS", "S3_BUCKETS"}
)

// defaultRoot is both the access key and the secret of the default root user.
const defaultRoot = "minioadmin"

// readUsers returns the users from --user or else the root user, followed by those in APUS_USERS.
func readUsers(given []string, env environment) ([]aio.User, error) {
	users, err := parseUsers("--user", given)
	if len(given) == 0 {
		users, err = readRootUser(env)
	}
	if err != nil {
		return nil, err
	}
	text, _ := env("APUS_USERS")
	more, err := parseUsers("APUS_USERS", strings.Fields(text))
	if err != nil {
		return nil, err
	}
	if users == nil && more != nil {
		users = []aio.User{{AccessKey: defaultRoot, SecretKey: defaultRoot}}
	}
	return checkUsers("APUS_USERS", append(users, more...))
}

// checkImpliedRoot keeps APUS_USERS from bringing the default root user back into a directory that has replaced it.
func (o *aioOptions) checkImpliedRoot(env environment) error {
	if len(o.users) > 0 || len(o.Users) == 0 {
		return nil
	}
	if o.memory || o.Reconfigure {
		return nil
	}
	if root, _ := readRootUser(env); root != nil { // readUsers has reported any error
		return nil
	}
	if isThere, err := aio.HasBuiltInKeys(o.Dir); isThere || err != nil { // aio.Start creates the cluster, or reports the damage
		return nil
	}
	return fmt.Errorf("APUS_USERS: %s has its own first user, which %s would replace; name it with --user, or MINIO_ROOT_USER and MINIO_ROOT_PASSWORD", o.Dir, defaultRoot)
}

// limitUsers applies --limit-user and APUS_LIMIT_USERS to users.
func limitUsers(users []aio.User, given []string, env environment) error {
	more, _ := env("APUS_LIMIT_USERS")
	for i, text := range slices.Concat(given, strings.Fields(more)) {
		from := "--limit-user"
		if i >= len(given) {
			from = "APUS_LIMIT_USERS"
		}
		key, buckets, ok := strings.CutLast(text, "=")
		if !ok {
			return fmt.Errorf("%s: %q is not KEY=BUCKET[,BUCKET...], such as app=uploads,reports", from, text)
		}
		u := slices.IndexFunc(users, func(u aio.User) bool { return u.AccessKey == key })
		if u < 0 {
			return fmt.Errorf("%s: there is no user %q; define it with --user or APUS_USERS", from, key)
		}
		users[u].Buckets = append(users[u].Buckets, strings.Split(buckets, ",")...)
		if _, err := checkUsers(from, users); err != nil {
			return err
		}
	}
	return nil
}

// readRootUser returns the user that MinIO's variables define, if any.
func readRootUser(env environment) ([]aio.User, error) {
	for _, names := range userVariables {
		key, hasKey := env(names[0])
		secret, hasSecret := env(names[1])
		if !hasKey && !hasSecret {
			continue
		}
		if !hasKey || !hasSecret {
			return nil, fmt.Errorf("only one of %s and %s is set; set both or neither", names[0], names[1])
		}
		return checkUsers(names[0]+" and "+names[1], []aio.User{{AccessKey: key, SecretKey: secret}})
	}
	return nil, nil
}

// readBuckets returns the buckets from --bucket and from the environment.
func readBuckets(given []string, env environment) ([]aio.Bucket, error) {
	from := map[string][]string{"--bucket": given}
	order := append([]string{"--bucket"}, bucketVariables...)
	for _, name := range bucketVariables {
		value, _ := env(name)
		from[name] = strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(" ,;\t\n", r) })
	}
	var out []aio.Bucket
	for _, source := range order {
		for _, text := range from[source] {
			name, access, _ := strings.Cut(text, ":")
			bucket := aio.Bucket{Name: name, Anonymous: aio.Access(access)}
			if err := validate(aio.Config{Buckets: []aio.Bucket{bucket}}); err != nil {
				return nil, fmt.Errorf("%s: %w", source, err)
			}
			out = append(out, bucket)
		}
	}
	return out, nil
}

var regionVariables = []string{"MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"}

// readRegion returns the region from --region, or else from the environment, or "" if neither
// sets one.
func readRegion(given string, env environment) (string, error) {
	from := "--region"
	for _, name := range regionVariables {
		if given == "" {
			given, _ = env(name)
			from = name
		}
	}
	if err := validate(aio.Config{Region: given}); err != nil {
		return "", fmt.Errorf("%s: %w", from, err)
	}
	return given, nil
}

// The range of --memory-limit.
const minMemory, maxMemory = 64 << 20, 1 << 50

var errSize = errors.New(`is not a size of at least 64MiB; use a value such as 512MiB or 2GiB`)

// parseSize parses a byte count with an optional suffix K, M, G or T, optionally followed by B
// or iB.
func parseSize(text string) (int64, error) {
	number := strings.TrimRight(text, "KMGTkmgtiB")
	unit := strings.TrimSuffix(strings.TrimSuffix(strings.ToUpper(text[len(number):]), "B"), "I")
	n, err := strconv.ParseInt(number, 10, 64)
	power := strings.Index("KMGT", unit) + 1
	if unit == "" {
		power = 0
	}
	if err != nil || len(unit) > 1 || power == 0 && unit != "" || n < 0 || n > maxMemory>>(10*power) || n<<(10*power) < minMemory {
		return 0, fmt.Errorf("%q %w", text, errSize)
	}
	return n << (10 * power), nil
}
