package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/tools/layout"
)

// banner holds the information that is printed once a cluster is running.
type banner struct {
	state     aioState
	dir       string // empty for an in-memory cluster
	memory    int64
	storage   string // replica or fragment counts and consistency, as text
	encrypts  bool
	user      layout.User
	s3        bool // whether the S3 API is enabled
	s3User    layout.User
	accessKey string // of s3User
	region    string
	buckets   []string
	faults    string // empty: none
	seed      uint64
}

// newBanner selects the credentials to print, from the users on the command line or else those
// in the proxy's configuration.
func newBanner(hfs host.FS, conf string, given []layout.User) banner {
	defaults := aioUsers()
	g := banner{user: defaults[1]}
	file, err := config.Load(hfs, conf)
	if err != nil {
		return g // unlikely: the proxy has already loaded it
	}
	filters, _, _ := file.Pipeline()
	find := func(use string) int {
		return slices.IndexFunc(filters, func(p config.Part) bool { return p.Use == use })
	}
	if at := find("s3api"); at >= 0 {
		g.s3, g.region = true, filters[at].Options.String("location", "us-east-1")
	}
	if at := find("encryption"); at >= 0 {
		g.encrypts = !filters[at].Options.Bool("disable_encryption", false)
	}
	at := find("tempauth")
	if at < 0 {
		return g
	}
	section := filters[at].Options
	users := append(slices.Clone(given), readableUsers(section)...)
	if len(users) > 0 && len(given) == 0 {
		g.user, g.s3User = preferredUser(users, defaults[1]), preferredUser(users, defaults[len(defaults)-1])
	} else if len(users) > 0 {
		g.user, g.s3User = users[0], users[0]
	}
	g.accessKey = g.s3User.Account + ":" + g.s3User.Name
	if section.String("access_key_account", "") == g.s3User.Account {
		g.accessKey = g.s3User.Name
	}
	return g
}

// readableUsers returns the users in tempauth's options, except those with base64-encoded
// names.
func readableUsers(tempauth *config.Section) (users []layout.User) {
	for _, option := range tempauth.Prefixed("user_") {
		names, words := strings.Split(option, "_"), strings.Fields(tempauth.String(option, ""))
		if len(names) == 3 && len(words) > 0 {
			users = append(users, layout.User{Account: names[1], Name: names[2], Key: words[0]})
		}
	}
	return users
}

// preferredUser returns the user with the same account and name as like, or else the first
// user.
func preferredUser(users []layout.User, like layout.User) layout.User {
	at := slices.IndexFunc(users, func(u layout.User) bool { return u.Account == like.Account && u.Name == like.Name })
	return users[max(at, 0)]
}

func (g *banner) userName() string { return g.user.Account + ":" + g.user.Name }

// environment returns the variables that S3 clients read, in the order in which they are
// printed.
func (g *banner) environment() [][2]string {
	return [][2]string{
		{"AWS_ENDPOINT_URL_S3", g.state.endpoint()}, {"AWS_ACCESS_KEY_ID", g.accessKey},
		{"AWS_SECRET_ACCESS_KEY", g.s3User.Key}, {"AWS_REGION", g.region},
	}
}

func (g *banner) printJSON(w io.Writer) {
	out := map[string]any{"auth": g.state.authURL(), "user": g.userName(), "key": g.user.Key, "dir": g.dir, "pid": os.Getpid()}
	if len(g.buckets) > 0 {
		out["buckets"] = g.buckets
	}
	if g.faults != "" {
		out["faults"], out["seed"] = g.faults, g.seed
	}
	if g.s3 {
		variables := map[string]string{}
		for _, v := range g.environment() {
			variables[v[0]] = v[1]
		}
		out["endpoint"], out["access_key"], out["secret_key"], out["region"] = g.state.endpoint(), g.accessKey, g.s3User.Key, g.region
		out["environment"] = variables
	}
	text, _ := json.Marshal(out)
	fmt.Fprintln(w, string(text))
}

func (g *banner) print(w io.Writer) {
	where := fmt.Sprintf("directory  %s (kept when it stops; Ctrl-C or SIGTERM stops it)", g.dir)
	if g.dir == "" {
		where = fmt.Sprintf("memory     %d MiB, including all replicas or fragments (discarded when it stops)", g.memory>>20)
	}
	auth, storage := g.state.authURL(), g.storage
	if g.encrypts {
		storage += ", encrypted"
	}
	fmt.Fprintf(w, `apus all-in-one is running: 1 proxy, %d storage nodes, %s
  %s
  auth URL   %s
  user       %s
  key        %s
  try        curl -i -H 'X-Auth-User: %s' -H 'X-Auth-Key: %s' %s
`, g.state.Nodes, storage, where, auth, g.userName(), g.user.Key, g.userName(), shellEscape(g.user.Key), auth)
	if len(g.buckets) > 0 {
		fmt.Fprintf(w, "  buckets    %s\n", strings.Join(g.buckets, " "))
	}
	if g.faults != "" {
		fmt.Fprintf(w, "  faults     %s, seed %d\n", g.faults, g.seed)
	}
	if !g.s3 {
		return
	}
	fmt.Fprint(w, "\nFor clients of the S3 API:\n")
	for _, v := range g.environment() {
		fmt.Fprintf(w, "  export %s='%s'\n", v[0], shellEscape(v[1]))
	}
	url := g.state.endpoint()
	fmt.Fprintf(w, `  aws --endpoint-url %s s3 mb s3://bucket
  mc alias set apus %s "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" && mc ls apus
  rclone lsd :s3: --s3-provider Minio --s3-env-auth --s3-endpoint %s
`, url, url, url)
}

// shellEscape escapes text for use between single quotes.
func shellEscape(text string) string { return strings.ReplaceAll(text, "'", `'\''`) }
