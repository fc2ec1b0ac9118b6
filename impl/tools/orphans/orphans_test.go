package orphans

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools"
	"apus/impl/tools/processes/processestest"
	"apus/sim/disk"
)

// operator records signals. Signalling process 9 is not permitted, and process 8 has exited.
type operator struct {
	host.Operator
	sent []string
}

func (o *operator) Signal(pid, signal int) error {
	o.sent = append(o.sent, fmt.Sprint(pid, " ", signal))
	switch pid {
	case 8:
		return fs.ErrNotExist
	case 9:
		return fs.ErrPermission
	}
	return nil
}

func machine(t *testing.T, list string) *disk.Process {
	m := disk.NewMachine(real.Clock{})
	m.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	p := m.Process("tool")
	processestest.Start(t, p, list)
	return p
}

func call(t *testing.T, p *disk.Process, o *operator, args string) (code int, out, err string) {
	var b, e bytes.Buffer
	code = Run(t.Context(), &host.Host{FS: p, Operator: o}, strings.Fields(args), tools.Std{Dir: "/", Out: &b, Err: &e})
	return code, b.String(), e.String()
}

const daemons = `7 1 62 /usr/bin/python3 /usr/bin/swift-proxy-server /etc/swift/proxy-server.conf
10 1 3000000 swift-object-server /etc/swift/object-server/1.conf
11 10 3000000 swift-object-server /etc/swift/object-server/1.conf
12 11 3000000 swift-object-server /etc/swift/object-server/1.conf
13 1 3000000 apus node /etc/swift
15 1 3000000 /usr/bin/python3 /usr/bin/swift-orphans -k TERM
14 1 3000000 sleep 3000001
123 1 2592000 /usr/bin/python3 /usr/bin/swift-object-updater /etc/swift/object-server/1.conf
124 1 2592000 /usr/bin/python3 /usr/bin/swift-object-auditor /etc/swift/object-server/1.conf once
125 1 2592000 swift-object-auditor --once /etc/swift/object-server/1.conf
`

// The expected lines were printed by swift-orphans of Swift master (November 2026) for the
// same processes.
func TestOrphans(t *testing.T) {
	const (
		updater = "Hours PID Command\n  720 123 object-updater /etc/swift/object-server/1.conf\n"
		sending = "Sending processes "
	)
	for _, c := range []struct{ args, out, sent string }{
		{"", updater, ""},
		{"-a 0", "Hours PID Command\n    0   7 proxy-server /etc/swift/proxy-server.conf\n" +
			"  720 123 object-updater /etc/swift/object-server/1.conf\n", ""},
		{"-a 721 -k TERM", "", ""},
		{"-a 0.5", updater, ""},
		{"-a 2m", updater, ""},
		{"-a 720h30m", "", ""},
		{"-k TERM", updater + sending + "TERM (15) signal...Done.\n", "123 15"},
		{"--kill=9", updater + sending + "9 (9) signal...Done.\n", "123 9"},
		{"-k sighup", updater + sending + "sighup (1) signal...Done.\n", "123 1"},
	} {
		p, o := machine(t, daemons), &operator{}
		processestest.Write(t, p, "/var/run/swift/object-server/1.pid", "10\n")
		code, out, errOut := call(t, p, o, c.args)
		require.Zero(t, code, errOut)
		require.Equal(t, c.out, out, c.args)
		require.Equal(t, c.sent, strings.Join(o.sent, ", "))
	}
}

func TestWide(t *testing.T) {
	long := "object-server /etc/" + strings.Repeat("x", 80)
	p := machine(t, "5 1 86400 swift-"+long)
	_, out, _ := call(t, p, nil, "-r run")
	require.Equal(t, "Hours PID Command\n   24   5 "+long[:70]+"\n", out)
	_, out, _ = call(t, p, nil, "-w")
	require.Equal(t, "Hours PID Command\n   24   5 "+long+"\n", out)
}

func TestErrors(t *testing.T) {
	p, o := machine(t, daemons), &operator{}
	code, _, errOut := call(t, p, o, "-k nope")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, `"nope" is not a valid signal`)

	processestest.Write(t, p, "/run/a.pid", "x")
	code, out, errOut := call(t, p, o, "-r run -k TERM")
	require.Equal(t, 1, code)
	require.Empty(t, out)
	require.Contains(t, errOut, `/run/a.pid holds "x"`)
	require.Empty(t, o.sent)

	code, _, _ = call(t, p, o, "-a x")
	require.Equal(t, 2, code)
}

func TestSomeCannotBeSignalled(t *testing.T) {
	o := &operator{}
	code, out, errOut := call(t, machine(t, "8 1 86400 swift-proxy-server\n9 1 86400 swift-proxy-server\n10 1 86400 swift-proxy-server\n"), o, "-k TERM")
	require.Equal(t, 1, code)
	require.Equal(t, []string{"8 15", "9 15", "10 15"}, o.sent)
	require.NotContains(t, out, "Done")
	require.Equal(t, "swift-orphans: process 9: permission denied\n", errOut)
}
