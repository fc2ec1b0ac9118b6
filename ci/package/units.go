package main

import (
	"fmt"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/swift/daemons"
)

// servers returns the sorted names of the background daemons of each service.
func servers() map[string][]string {
	all := map[string][]string{}
	for _, s := range daemons.All() {
		if s.IsServer() {
			all[s.Service()] = daemons.Names(func(d daemons.Daemon) bool {
				return d.IsBackground() && d.Service() == s.Service()
			})
			slices.Sort(all[s.Service()])
		}
	}
	return all
}

// units returns the systemd services and targets, by name. They use the names of Debian's
// Swift units, so that enabled units stay enabled: swift-object.service is the object server.
func units(bin string) map[string]string {
	all := map[string]string{}
	for _, d := range daemons.All() {
		all["swift-"+strings.TrimSuffix(d.Name, "-server")+".service"] = service(bin, "swift-"+d.Service()+".target", d.Name, d.Home)
	}
	for server, background := range servers() {
		target := "swift-" + server + ".target"
		wants := "swift-" + server + ".service"
		for _, daemon := range background {
			wants += " swift-" + daemon + ".service"
		}
		all[target] = fmt.Sprintf("[Unit]\nDescription=Swift's %s server and its background daemons\nDocumentation=man:apus(1)\nWants=%s\n\n[Install]\nWantedBy=multi-user.target\n", server, wants)
	}
	all["apus-agent.service"] = fmt.Sprintf(agentUnit, bin)
	all["apus-node.service"] = fmt.Sprintf(nodeUnit, bin)
	return all
}

// hardening confines the services of a managed node. It leaves /home, /tmp and the rest of the file
// system as they are, because the operator chooses where the disks are mounted.
const hardening = `ProtectSystem=full
ReadWritePaths=/etc/swift
ProtectControlGroups=yes
ProtectKernelTunables=yes
NoNewPrivileges=yes
LockPersonality=yes
RestrictNamespaces=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
SystemCallArchitectures=native
`

// agentUnit is the service of a managed node's agent. The placeholder is the directory of the programs.
const agentUnit = `[Unit]
Description=apus cluster agent
Documentation=man:apus-cluster(1)
Wants=network-online.target
After=network-online.target local-fs.target remote-fs.target
ConditionPathExists=/etc/swift/cluster/node.json
# keep retrying if the bind address is not available yet
StartLimitIntervalSec=0

[Service]
Type=exec
# it starts as root, gives /etc/swift to the user apus-agent, and then runs as that user without capabilities
ExecStart=%s/apus cluster agent
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_SETGID CAP_SETUID
` + hardening + `
[Install]
WantedBy=multi-user.target
`

// nodeUnit is the service of all daemons of a managed node. It names no dependency on the agent,
// because the servers work without one.
const nodeUnit = `[Unit]
Description=apus servers and background daemons
Documentation=man:apus-node(1)
Wants=network-online.target
After=network-online.target local-fs.target remote-fs.target
# keep retrying if the bind address is not available yet
StartLimitIntervalSec=0

[Service]
# not notify: a new cluster has no configuration until enough machines have joined
Type=exec
User=swift
Group=swift
ExecStart=%s/apus node --follow /etc/swift
# load a new binary and configuration without refusing or dropping connections
ExecReload=/bin/sh -c 'kill -USR1 $$MAINPID'
# the swift-* units do not start while this directory exists
RuntimeDirectory=apus-node
RuntimeDirectoryPreserve=restart
# ports 80 and 443
AmbientCapabilities=CAP_NET_BIND_SERVICE
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
` + hardening + supervision

// supervision ends the service of a daemon.
const supervision = `Restart=on-failure
RestartSec=1
KillMode=mixed
# the supervisor process replaces a worker that was killed
OOMPolicy=continue
# write-ahead logs are replayed at startup and checkpointed at shutdown
TimeoutStartSec=15min
TimeoutStopSec=5min
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
`

// unlessNode skips a daemon's own unit while apus-node.service is enabled or running. With Conflicts,
// starting that unit would stop all daemons of the node instead.
const unlessNode = `# apus-node.service runs this daemon too
ConditionPathExists=!/etc/systemd/system/multi-user.target.wants/apus-node.service
ConditionPathExists=!/run/apus-node
`

func service(bin, target, daemon, conf string) string {
	var b strings.Builder
	conf = "/etc/swift/" + conf + ".conf"
	condition := "ConditionFileNotEmpty=" + conf
	if daemon == "object-expirer" { // either file is sufficient
		condition = "ConditionFileNotEmpty=|" + conf + "\nConditionFileNotEmpty=|" + legacyExpirerConf
	}
	fmt.Fprintf(&b, `[Unit]
Description=Swift %s
Documentation=man:apus-%s(1)
Wants=network-online.target
After=network-online.target local-fs.target remote-fs.target
PartOf=%s
%s
%s# keep retrying if the bind address is not available yet
StartLimitIntervalSec=0

[Service]
Type=notify
User=swift
Group=swift
ExecStart=%s
`, strings.ReplaceAll(daemon, "-", " "), daemon, target, condition, unlessNode, execStart(bin, daemon, conf))
	b.WriteString(execCondition(daemon, conf))
	if strings.HasSuffix(daemon, "-server") {
		fmt.Fprintf(&b, "# load a new binary and configuration without refusing or dropping connections\nExecReload=%s/swift-reload $MAINPID\n", bin)
	}
	if daemon == "proxy-server" {
		b.WriteString("# ports 80 and 443\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n")
	}
	if daemon == "container-sharder" {
		b.WriteString("# cleaving keeps a processor busy, and must not delay requests\nNice=10\n")
	}
	b.WriteString(supervision)
	return b.String()
}

// filterHostUnit is the service of apus-filter-host, whose path is the placeholder.
const filterHostUnit = `[Unit]
Description=Python filters in front of the apus proxy
Wants=network-online.target
After=network-online.target swift-proxy.service
ConditionFileNotEmpty=/etc/swift/filter-host.conf

[Service]
User=swift
Group=swift
ExecStart=%s /etc/swift/filter-host.conf
ExecReload=/bin/kill -USR1 $MAINPID
AmbientCapabilities=CAP_NET_BIND_SERVICE
Restart=on-failure
RestartSec=1
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
`

// legacyExpirerConf is the expirer's configuration file in older versions of Swift.
const legacyExpirerConf = "/etc/swift/object-expirer.conf"

// hasSection returns a shell command that succeeds if conf has a section of that name. It has no
// backslashes, which systemd would interpret.
func hasSection(name, conf string) string {
	return fmt.Sprintf(`grep -qs "^[[:space:]]*[[]%s]" %s`, name, conf)
}

// execCondition returns the lines that skip an optional daemon whose section is missing from its server's
// file. An unreadable file is left to the daemon, which reports the error.
func execCondition(name, conf string) string {
	if !daemon.Kind(name).Optional() {
		return ""
	}
	test := fmt.Sprintf("test ! -r %s || %s", conf, hasSection(name, conf))
	return "# without its section, the daemon is switched off\nExecCondition=/bin/sh -c '" + test + "'\n"
}

// execStart returns the ExecStart command of a daemon.
func execStart(bin, daemon, conf string) string {
	usual := fmt.Sprintf("%s/swift-%s %s", bin, daemon, conf)
	if daemon != "object-expirer" {
		return usual
	}
	return fmt.Sprintf("/bin/sh -c 'test -s %s && exec %s/swift-%s %s; exec %s'", legacyExpirerConf, bin, daemon, legacyExpirerConf, usual)
}

// systemFiles returns the configuration files for systemd, rsyslog and logrotate.
func systemFiles(etc string) map[string]string {
	lib := "/usr/lib"
	if etc != "/etc" {
		lib = strings.TrimSuffix(etc, "/etc") + "/lib"
	}
	return map[string]string{
		lib + "/sysusers.d/apus.conf": "u swift - \"Swift object storage\" /var/lib/swift\nu apus-agent - \"apus cluster agent\"\n",
		lib + "/tmpfiles.d/apus.conf": `d /etc/swift - - -
d /srv/node 0755 swift swift
d /run/swift 0755 swift swift
d /run/lock/swift 0755 swift swift
d /var/cache/swift 0755 swift swift
d /var/lib/swift 0755 swift swift
`,
		// If Debian's rsyslog rules for Swift (swift.conf) are still installed, they sort
		// first and take the messages.
		etc + "/rsyslog.d/zz-apus.conf": `template(name="ApusLog" type="string" string="/var/log/apus/%programname%.log")
if re_match($programname, "^(account|container|object|proxy)-[a-z]+\$") then {
  action(type="omfile" dynaFile="ApusLog" dirCreateMode="0755")
  stop
}
`,
		etc + "/logrotate.d/apus": `/var/log/apus/*.log {
  daily
  rotate 14
  missingok
  notifempty
  compress
  delaycompress
  sharedscripts
  postrotate
    systemctl kill -s HUP rsyslog.service >/dev/null 2>&1 || true
  endscript
}
`,
	}
}
