package preflight

import (
	"strings"

	"apus/impl/daemon"
)

// level is the severity of a finding.
type level string

// Levels, the most important first.
const (
	unsupported level = "unsupported"
	differs     level = "differs"
	note        level = "note"
)

// topic is a kind of finding, with its description and remedy.
type topic struct {
	level         level
	title, remedy string
}

// The topics. The report lists them in the order of the topics slice.
var (
	hashMismatch = &topic{unsupported, "The data on the devices was written with a different hash path prefix or suffix than that in swift.conf",
		"Copy swift.conf from a node of the cluster that serves these devices. With the current file, no data would be found."}
	securityFilter = &topic{unsupported, "Filters that apus does not implement, and that may authenticate, authorize or encrypt",
		"Check the names. If they are right, keep these proxies on Python Swift: data may be exposed or unreadable without such a filter, " +
			"and apus-filter-host cannot run one. The storage servers behind them can run apus."}
	auditFilter = &topic{unsupported, "Requests are audited by keystonemiddleware",
		"Run \"authtoken audit\" in apus-filter-host, in front of an apus proxy that keeps its own authtoken and keystoneauth (see the migration guide). " +
			"Or keep these proxies on Python Swift."}
	unknownFilter = &topic{unsupported, "Filters that apus does not implement",
		"apus-filter-host runs third-party Python filters in front of an apus proxy; the migration guide lists its limits. " +
			"If a filter exceeds them, or if it authenticates, authorizes or encrypts, keep the servers that use this file on Python Swift."}
	invalidConfig = &topic{unsupported, "Configuration errors that prevent apus daemons from starting",
		"Correct each error. \"apus SERVER FILE --test-config\" validates a file."}
	noRing = &topic{unsupported, "Rings that are missing or cannot be read",
		"Copy the .ring.gz files from another machine of the cluster. Without them, proxies do not start and nothing is repaired."}
	notInRing = &topic{unsupported, "Storage servers that cannot find themselves in the rings",
		"Make bind_ip (or ring_ip) and bind_port match this node's devices in the ring; a host name there must resolve to that address. Until then nothing is replicated."}

	unreadable = &topic{differs, "Could not be read, and so was not checked",
		"Run this again as root, or as the user that Swift's servers run as."}
	noDevices = &topic{differs, "No devices were found, so the stored data was not checked",
		"Mount the devices and run this again."}
	samePort = &topic{differs, "Servers that listen on the same port",
		"Give each server its own bind_port, matching the rings. Otherwise the second one does not start."}
	unknownUser = &topic{differs, "Users that do not exist on this machine",
		"Create the user, which must own the devices, or correct the option. Otherwise daemons started as root fail to start."}
	twoExpirers = &topic{differs, "An object-expirer configuration file that swift-init and apus node ignore, but the systemd unit prefers",
		"Move the options that you need to the [object-expirer] section of the object server's file, and remove this file."}
	clientWithoutKeys = &topic{differs, "Objects are encrypted, but an internal client cannot decrypt them",
		"Add the proxy's keymaster and encryption filters to that pipeline, before proxy-server. " +
			"Until then container-sync and S3 lifecycle rules skip encrypted objects, and unused parts of multipart uploads are kept."}
	options = &topic{differs, "Options that behave differently or are ignored",
		"Review each line. The daemons still start, and log the same warnings."}
	autoSharding = &topic{differs, "Automatic sharding needs conditional writes",
		"apus records each decision of auto_shard with a conditional write. That needs apus on all object servers, and a replicated policy with at least 3 replicas. " +
			"Until then apus begins no sharding by itself. Set \"auto_shard = false\" for Swift's sharders, which ignore these decisions."}
	partPowerIncrease = &topic{differs, "A partition power increase is in progress",
		"apus continues it from the relinker's state files; \"apus partition-power\" shows the next step. Unlike Swift's, its replicators keep repairing the policy."}
	damaged = &topic{differs, "Damaged files",
		"The auditors of both apus and Swift quarantine them. Run Swift's auditors and replicators before migrating."}
	misplaced = &topic{differs, "Files that are not in the partition that the ring assigns them",
		"If the partition power was increased recently, run swift-object-relinker cleanup. Otherwise let Swift's replicators complete a pass with this ring."}
	unknownPolicy = &topic{differs, "Objects in policies that swift.conf does not define",
		"Neither apus nor Swift serves them. Restore the policy, or remove the directories if the data is not needed."}

	absentDevice = &topic{note, "Devices that are missing or not mounted",
		"Mount them and run this again, if they belong to this machine."}
	optionalRing = &topic{note, "Rings that are missing, although every daemon here starts without them",
		"Nothing, if each daemon has its own directory. The account-reaper, container-sync and the container-sharder need all rings to do their work, as in Swift."}
	noUser = &topic{note, "Without the option user, daemons started as root may remain root, whereas Swift's switch to the user swift",
		"Set \"user = swift\" in [DEFAULT], unless the daemons are started as that user, as the systemd units do. " +
			"Otherwise a proxy remains root, and so does a storage daemon unless swift owns all devices."}
	sharding = &topic{note, "Containers are being sharded now",
		"Run the container-sharder of apus instead of Swift's on this machine. It continues where Swift's stopped."}
	thirdPartyDaemon = &topic{note, "Daemons that apus does not implement",
		"They are not Swift's. Keep starting them as you do now."}
	ignoredBySwift = &topic{note, "Options that neither Swift nor apus uses",
		"Nothing, unless you meant them to take effect."}
	bySSYNC = &topic{note, "Objects will be replicated by SSYNC, whereas Swift's replicators use rsync",
		"Nothing: Swift's object servers accept both. To keep rsync, set \"sync_method = rsync\" in [object-replicator]."}
	rsyncd = &topic{note, "Swift nodes transfer databases and objects by rsync",
		"Keep rsync and its daemon on every machine until the last node has migrated."}
	underUWSGI = &topic{note, "Servers that run in uWSGI",
		"apus listens directly on the bind_ip and bind_port of the .conf file and ignores the .ini file. Check that file for a port, an address or TLS settings."}
)

// topics lists all topics, the most important first.
var topics = []*topic{
	hashMismatch, securityFilter, auditFilter, unknownFilter, invalidConfig, noRing, notInRing,
	unreadable, noDevices, samePort, unknownUser, twoExpirers, clientWithoutKeys, options, autoSharding, partPowerIncrease, damaged, misplaced, unknownPolicy,
	absentDevice, optionalRing, noUser, sharding, thirdPartyDaemon, ignoredBySwift, bySSYNC, rsyncd, underUWSGI,
}

// unsupportedTopic returns the topic for a filter or feature that package daemon reports as
// unsupported.
func unsupportedTopic(l daemon.Feature) *topic {
	// The operator chooses the section's name, so also match the filter that it uses.
	text := strings.ToLower(l.Filter + " " + l.Use)
	if strings.Contains(text, "keystonemiddleware.audit") || strings.Contains(text, "keystonemiddleware#audit") {
		return auditFilter
	}
	for _, word := range []string{"auth", "token", "keystone", "ldap", "oidc", "kerb", "keymaster", "crypt"} {
		if strings.Contains(text, word) {
			return securityFilter
		}
	}
	return unknownFilter
}
