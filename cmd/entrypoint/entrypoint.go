// Package entrypoint translates the command line and the environment of a MinIO container into
// those of apus aio. It reads files through an fs.FS and changes nothing. A setting of MinIO takes effect, is
// refused, or cannot matter; settings.go decides between the last two.
//
// There are two forms of the command line. "[minio] server [FLAGS] DIR…" is that of MinIO's image.
// Anything else is a list of flags for apus aio, and the variables of Bitnami's image apply.
package entrypoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/cmd/aio"
)

// DefaultPort is the port on which MinIO listens.
const DefaultPort = "9000"

// Container is what the entry point of a container is given.
type Container struct {
	Args    []string // without the program's name
	Env     map[string]string
	WorkDir string
	Root    fs.FS
}

// Command is an invocation of apus aio.
type Command struct {
	Dir       string   // empty for a cluster in memory
	Drives    []string // the directories on further drives
	Args      []string // the flags
	Env       map[string]string
	Targets   []aio.Target // in addition to those of the flags
	Address   string       // where a health check finds the proxy: PORT on loopback, or HOST:PORT
	PublicURL string
	UsesFiles bool     // whether it needs the container user's access to a directory or a private key
	Warnings  []string // one for each setting that has no effect
}

// LookupEnv is like os.LookupEnv, for c.Env.
func (c Command) LookupEnv(name string) (value string, ok bool) {
	value, ok = c.Env[name]
	return value, ok
}

// Unread returns a warning for each variable of apus aio that is set but has not been read.
func (c Command) Unread(read map[string]bool) (warnings []string) {
	for _, name := range aioVariables {
		if c.Env[name] != "" && !read[name] {
			warnings = append(warnings, name+" is ignored: a flag or another variable overrides it, or it needs one that is not set")
		}
	}
	return warnings
}

// translation holds the state of Translate.
type translation struct {
	in  Container
	out Command
	// certsDir is MinIO's certificate directory, or empty.
	certsDir string
	port     string // of the proxy
}

func newTranslation(c Container) *translation {
	t := &translation{in: c, out: Command{Env: map[string]string{}}}
	maps.Copy(t.out.Env, c.Env)
	return t
}

// ReadEnvironment is the part of Translate that applies when apus aio is run directly. It sets only
// Env, with the variables that are in files, Targets and Warnings.
func ReadEnvironment(c Container) (Command, error) {
	t := newTranslation(c)
	if err := t.readVariables(); err != nil {
		return Command{}, err
	}
	if err := t.readTargets(); err != nil {
		return Command{}, err
	}
	for _, name := range t.unusedVariables() {
		t.warn("%s is ignored: apus aio has no such setting", name)
	}
	return t.out, nil
}

// RootUser returns the keys of the first user, as far as the environment of c shows them.
func RootUser(c Container) (accessKey, secretKey string) {
	t := newTranslation(c)
	t.useDefaultSecrets()
	_ = t.readVariables() // the server has reported any error
	env := t.out.Env
	return cmp.Or(env["MINIO_ROOT_USER"], env["MINIO_ACCESS_KEY"], "minioadmin"), cmp.Or(env["MINIO_ROOT_PASSWORD"], env["MINIO_SECRET_KEY"], "minioadmin")
}

// Translate returns the command that serves what MinIO would serve in c.
func Translate(c Container) (Command, error) {
	t := newTranslation(c)
	t.useDefaultSecrets()
	if err := t.readVariables(); err != nil {
		return Command{}, err
	}
	// As in MinIO, an empty variable is not set.
	maps.DeleteFunc(t.out.Env, func(name, value string) bool { return strings.HasPrefix(name, "MINIO_") && value == "" })
	if err := t.checkSpellingOfCredentials(); err != nil {
		return Command{}, err
	}
	translate := t.withoutCommand
	if isMinIOCommand(c.Args) {
		translate = t.server
	}
	if err := translate(); err != nil {
		return Command{}, err
	}
	if err := t.readTargets(); err != nil {
		return Command{}, err
	}
	t.out.PublicURL = t.take("MINIO_SERVER_URL")
	t.out.UsesFiles = t.out.UsesFiles || t.out.Env["APUS_APPLY"] != ""
	t.addList("--domain", "MINIO_DOMAIN")
	t.addList("--cors-origin", "MINIO_API_CORS_ALLOW_ORIGIN")
	if err := errors.Join(t.checkParity(), t.checkAutoEncryption(), t.judgeVariables()); err != nil {
		return Command{}, err
	}
	return t.out, nil
}

// server translates the command line of MinIO's image.
func (t *translation) server() error {
	line, err := parseCommandLine(t.in.Args)
	if err != nil {
		return err
	}
	for _, name := range line.others {
		if err := t.judgeFlag(name); err != nil {
			return err
		}
	}
	var overridden []string
	if volumes := t.takeVolumes(); volumes != nil {
		line.drives, overridden = volumes, line.drives
	}
	if err := t.storeIn(line.drives, overridden); err != nil {
		return err
	}
	home := cmp.Or(line.configDir, path.Join(t.out.Env["HOME"], ".minio"))
	t.certsDir = cmp.Or(line.certsDir, path.Join(home, "certs"))
	requiresTLS, err := t.takeScheme()
	if err != nil {
		return err
	}
	hasTLS, err := t.useCertificate(requiresTLS)
	if err != nil {
		return err
	}
	if !hasTLS && line.certsDir != "" {
		t.warn("--certs-dir %s has no %s and %s, so it does not enable TLS", line.certsDir, certFile, keyFile)
	}
	if !t.hasCredentials() {
		t.out.Env["MINIO_ROOT_USER"], t.out.Env["MINIO_ROOT_PASSWORD"] = "minioadmin", "minioadmin"
	}
	if err := t.listenOn(cmp.Or(line.address, t.take("MINIO_ADDRESS"), ":"+DefaultPort)); err != nil {
		return err
	}
	return t.serveConsole(cmp.Or(line.consoleAddress, t.take("MINIO_CONSOLE_ADDRESS")))
}

// takeVolumes returns the drives that a variable names, or nil.
func (t *translation) takeVolumes() []string {
	volumes := strings.Fields(cmp.Or(t.take("MINIO_ARGS"), t.take("MINIO_VOLUMES"), t.take("MINIO_ENDPOINTS")))
	if len(volumes) == 0 {
		return nil
	}
	return volumes
}

// withoutCommand translates the settings of Bitnami's image, and appends the given flags.
func (t *translation) withoutCommand() error {
	if drives := t.impliedDrives(); drives == nil {
		t.add("--memory")
	} else if err := t.storeIn(drives, nil); err != nil {
		return err
	}
	t.certsDir = "/certs"
	requiresTLS, err := t.takeScheme()
	if requiresTLS {
		_, err = t.useCertificate(true)
	}
	if err != nil {
		return err
	}
	address := ":" + DefaultPort
	if port := t.take("MINIO_API_PORT_NUMBER"); port != "" {
		address = ":" + port
	} else if named := t.take("MINIO_ADDRESS"); named != "" {
		address = named
	}
	if err := t.listenOn(address); err != nil {
		return err
	}
	err = t.serveConsole(cmp.Or(t.take("MINIO_CONSOLE_ADDRESS"), strings.TrimSuffix(":"+t.take("MINIO_CONSOLE_PORT_NUMBER"), ":")))
	t.add(t.in.Args...)
	t.out.UsesFiles = t.out.UsesFiles || slices.ContainsFunc(t.in.Args, func(arg string) bool {
		return strings.HasPrefix(arg, "--tls-key") || strings.HasPrefix(arg, "--apply")
	})
	return err
}

// impliedDrives returns the drives of a container without a command, or nil for a cluster in memory.
func (t *translation) impliedDrives() []string {
	const bitnamiDir, minioDir = "/bitnami/minio/data", "/data"
	switch {
	case slices.ContainsFunc(t.in.Args, func(arg string) bool { return strings.HasPrefix(arg, "--memory") }):
		return nil
	case t.out.Env["MINIO_DATA_DIR"] != "":
		return []string{t.take("MINIO_DATA_DIR")}
	case t.onVolume(bitnamiDir):
		return []string{bitnamiDir}
	}
	if volumes := t.takeVolumes(); volumes != nil || !t.onVolume(minioDir) {
		return volumes
	}
	return []string{minioDir}
}

// listenOn sets the proxy's address.
func (t *translation) listenOn(address string) error {
	host, port, ok := splitAddress(address)
	if !ok || port == "0" {
		return fmt.Errorf("cannot listen on %q: use [HOST]:PORT with a port from 1 to 65535, such as :9000", address)
	}
	t.port, t.out.Address = port, port
	if host != allAddresses && host != loopback {
		t.out.Address = net.JoinHostPort(host, port)
	}
	t.add("--bind", host, "--port", port)
	return nil
}

const allAddresses, loopback = "0.0.0.0", "127.0.0.1"

// splitAddress parses [HOST]:PORT.
func splitAddress(address string) (host, port string, ok bool) {
	host, port, err := net.SplitHostPort(address)
	number, portErr := strconv.ParseUint(port, 10, 16)
	switch ip, _ := netip.ParseAddr(host); {
	case host == "localhost" || ip.IsLoopback():
		host = loopback
	case host == "" || ip.IsUnspecified():
		host = allAddresses
	}
	return host, strconv.FormatUint(number, 10), err == nil && portErr == nil
}

// serveConsole enables the console, unless its address is empty or MINIO_BROWSER is off.
func (t *translation) serveConsole(address string) error {
	browser := cmp.Or(t.take("MINIO_BROWSER"), "on")
	isOn, ok := parseSwitch(browser)
	if !ok {
		return fmt.Errorf("MINIO_BROWSER should be on or off; was %q", browser)
	}
	if !isOn || address == "" {
		return nil
	}
	host, port, ok := splitAddress(address)
	if !ok || port == t.port {
		return fmt.Errorf("the console cannot listen on %q: use [HOST]:PORT with a port of its own, such as :9001", address)
	}
	t.add("--console-address", net.JoinHostPort(host, port))
	return nil
}

func (t *translation) add(args ...string) { t.out.Args = append(t.out.Args, args...) }

func (t *translation) warn(format string, args ...any) {
	t.out.Warnings = append(t.out.Warnings, fmt.Sprintf(format, args...))
}

// inRoot converts a file name of the container to a name in its Root.
func (t *translation) inRoot(name string) string {
	if !path.IsAbs(name) {
		name = path.Join("/", t.in.WorkDir, name)
	}
	return path.Join(".", path.Clean(name))
}

func (t *translation) exists(name string) bool {
	_, err := fs.Stat(t.in.Root, t.inRoot(name))
	return err == nil
}
