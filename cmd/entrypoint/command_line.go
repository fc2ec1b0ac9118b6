package entrypoint

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

const usage = "use server [--address :PORT] [--console-address :PORT] [--certs-dir DIR] DIR"

// The flags of minio server that apus lacks, with and without a value.
var (
	otherFlags = []string{
		"config", "conn-user-timeout", "crossdomain-xml", "dns-cache-ttl", "ftp", "idle-timeout", "interface",
		"listeners", "log-dir", "log-prefix", "log-size", "max-idle-conns-per-host", "memlimit", "read-header-timeout",
		"recv-buf-size", "send-buf-size", "sftp", "shutdown-timeout",
	}
	otherSwitches = []string{"anonymous", "compat", "json", "log-compress", "no-compat", "quiet"}
)

// commandLine is a parsed invocation of minio server.
type commandLine struct {
	address, consoleAddress, certsDir, configDir string
	drives                                       []string
	others                                       []string // the flags that apus lacks, each once
}

// isMinIOCommand reports whether args have a command, which the flags of apus aio never have.
// MinIO's flags may precede it.
func isMinIOCommand(args []string) bool {
	_, err := parseCommandLine(args)
	return err == nil || len(args) > 0 && !strings.HasPrefix(args[0], "-")
}

// parseCommandLine accepts flags in any position, with one or two hyphens, as MinIO does.
func parseCommandLine(args []string) (line commandLine, err error) {
	values := map[string]*string{
		"address": &line.address, "console-address": &line.consoleAddress, "certs-dir": &line.certsDir, "S": &line.certsDir, "config-dir": &line.configDir, "C": &line.configDir,
	}
	if len(args) > 0 && path.Base(args[0]) == "minio" {
		args = args[1:]
	}
	var words []string
	for ; len(args) > 0; args = args[1:] {
		if !strings.HasPrefix(args[0], "-") {
			words = append(words, args[0])
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		switch {
		case slices.Contains(otherSwitches, name):
		case values[name] == nil && !slices.Contains(otherFlags, name):
			return line, fmt.Errorf("unknown flag --%s; %s", name, usage)
		case !hasValue && len(args) == 1:
			return line, fmt.Errorf("--%s needs a value", name)
		case !hasValue:
			value, args = args[1], args[1:]
		}
		if values[name] != nil {
			*values[name] = value
		} else if !slices.Contains(line.others, name) {
			line.others = append(line.others, name)
		}
	}
	if len(words) == 0 {
		return line, errors.New("no command is given; " + usage)
	}
	if words[0] != "server" {
		return line, fmt.Errorf("the command %q is not supported; %s", words[0], usage)
	}
	line.drives = words[1:]
	return line, nil
}
