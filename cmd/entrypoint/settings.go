package entrypoint

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"apus/cmd/internal/miniotarget"
)

// verdict is what happens to a setting of MinIO that apus lacks.
type verdict int

const (
	met     verdict = iota // apus does what it asks for anyway, so it is accepted in silence
	idle                   // it protects nothing and changes no result, so it is accepted with a warning
	refused                // the container does not start, unless the setting is switched off
)

// rule covers some of those settings. The manual has the same table.
type rule struct {
	verdict verdict
	// names has patterns for variables, without MINIO_, and flags.
	names  string
	reason string
}

// rules covers the settings of MinIO's server, of its image and of Bitnami's. The first match counts.
var rules = []rule{
	{met, "UPDATE UPDATE_MINISIGN_PUBKEY", "apus never updates itself"},
	{met, "FS_OSYNC API_ODIRECT API_DISABLE_ODIRECT", "a write is on the disk before it is acknowledged"},
	{met, "HEAL_BITROTSCAN", "the auditors always look for corrupt data"},
	{met, "API_SYNC_EVENTS", "events are stored until their target has accepted them"},
	{met, "API_LIST_QUORUM", "listings are as consistent as the store"},
	{met, "CI_CD ROOTDISK_THRESHOLD_SIZE ROOTDRIVE_THRESHOLD_SIZE", "drives can share a disk"},
	{met, "FORCE_NEW_KEYS", "the first user's keys always come from the environment"},
	{met, "SKIP_CLIENT STARTUP_TIMEOUT", "the start needs no client"},
	{met, "--compat --no-compat", "ETags are always those of Amazon"},

	{idle, "CALLHOME_* SUBNET_* LICENSE", "apus does not contact MinIO's support"},
	{idle, "SITE_NAME *_COMMENT", "it is only a label"},
	{idle, "PROMETHEUS_* LOG_QUERY_*", "apus does not have MinIO's metrics and log search"},
	{idle, "BROWSER_REDIRECT BROWSER_REDIRECT_URL BROWSER_LOGIN_ANIMATION", "the console is at the root of its own port, and nothing redirects there"},
	{idle, "COMPRESS COMPRESS_* COMPRESSION_* API_GZIP_OBJECTS", "apus does not compress objects"},
	{idle, "--quiet --json SERVER_DEBUG CONSOLE_DEBUG_LOGLEVEL HTTP_TRACE DSYNC_TRACE", "the log has warnings and errors, as text"},
	{idle, "LOG_SIZE LOG_COMPRESS LOG_PREFIX --log-size --log-compress --log-prefix", "there is no log file"},
	{idle, "DISTRIBUTED_NODES PUBLIC_IPS APACHE_* SYNC_BOOT NTP_SERVER", "it concerns other servers"},
	{
		idle, "SCANNER_* CRAWLER_* HEAL_* ILM_*_WORKERS BATCH_*_WORKERS_WAIT *CLEANUP_INTERVAL API_REPLICATION_* API_TRANSITION_WORKERS " +
			"ERASURE_SET_DRIVE_COUNT STORAGE_CLASS_OPTIMIZE STORAGE_CLASS_INLINE_BLOCK KMS_REPLICATE_KEYID DRIVE_MAX_TIMEOUT",
		"it tunes a part of MinIO that apus does not have",
	},
	{
		idle, "API_REQUESTS_MAX API_*_DEADLINE LISTENERS SHUTDOWN_TIMEOUT IDLE_TIMEOUT READ_HEADER_TIMEOUT CONN_USER_TIMEOUT DNS_CACHE_TTL MAX_IDLE_CONNS_PER_HOST *_BUF_SIZE " +
			"--listeners --*-timeout --dns-cache-ttl --max-idle-conns-per-host --*-buf-size",
		"apus has its own limits on requests and connections",
	},

	{refused, "DISTRIBUTED_MODE_ENABLED ETCD_* DNS_WEBHOOK_*", errDistributed.Error()},
	{refused, "KMS_* SSE_MASTER_KEY SSE_VAULT_* SSE_AUTO_ENCRYPTION", "the image cannot use a key server; set MINIO_KMS_SECRET_KEY instead"},
	{refused, "IDENTITY_*", "the image reads no identity provider from variables; add an OIDC provider through IAM instead"},
	{refused, "POLICY_PLUGIN_* POLICY_OPA_* IAM_*", "no other server can decide on access; use IAM and bucket policies instead"},
	{refused, "AUDIT_* LOGGER_* LOG_DIR --log-dir", "the image logs only to standard error; a target of events can record the changes of objects"},
	{refused, "--anonymous", "the log can name buckets and objects"},
	{refused, "WORM", "the store as a whole cannot be made immutable; create buckets with Object Lock instead"},
	{refused, "API_STALE_UPLOADS_EXPIRY API_OBJECT_MAX_VERSIONS", "uploads and versions have no general limit; use a lifecycle rule instead"},
	{refused, "API_ROOT_ACCESS", "the first user cannot be disabled; give it a secret that nobody else has"},
	{refused, "STS_DURATION BROWSER_SESSION_DURATION", "the length of sessions cannot be set here"},
	{refused, "BROWSER_CONTENT_SECURITY_POLICY BROWSER_HSTS_* BROWSER_REFERRER_POLICY CROSSDOMAIN_XML --crossdomain-xml API_SECURE_CIPHERS", "these headers, files and ciphers are fixed; set them in a reverse proxy"},
	{refused, "CERT_PASSWD", "the private key must not be encrypted"},
	{refused, "GROUPNAME", "the entry point does not change to that user; set the container's user instead"},
	{refused, "INTERFACE --interface", "apus cannot bind to a device; name its address in --address instead"},
	{refused, "MEMLIMIT --memlimit", "apus has no such limit; set GOMEMLIMIT instead"},
	{refused, "CONFIG --config", "apus cannot read MinIO's YAML file; use flags and variables instead"},
	{refused, "--ftp --sftp LAMBDA_* API_SELECT_PARQUET", "apus does not have this feature"},
}

// findRule returns the rule for a variable or a flag.
func findRule(name string) (rule, bool) {
	if rest, ok := strings.CutPrefix(name, "MINIO_"); ok {
		name = strings.TrimSuffix(rest, "_FILE")
	} else if !strings.HasPrefix(name, "--") {
		return rule{}, false
	}
	for _, r := range rules {
		for pattern := range strings.FieldsSeq(r.names) {
			if ok, _ := path.Match(pattern, name); ok { // the patterns are valid
				return r, true
			}
		}
	}
	return rule{}, false
}

// apply carries out a rule's verdict. Messages omit the value, which may be secret.
func (t *translation) apply(r rule, name string) error {
	switch r.verdict {
	case met:
	case idle:
		t.warn("%s has no effect: %s", name, r.reason)
	case refused:
		return fmt.Errorf("%s is not supported, so remove it: %s", name, r.reason)
	}
	return nil
}

// judgeFlag decides on one of otherFlags and otherSwitches, which all have a rule.
func (t *translation) judgeFlag(name string) error {
	r, _ := findRule("--" + name)
	return t.apply(r, "--"+name)
}

// judgeVariables decides on the variables that have had no effect. The error names all that are refused.
func (t *translation) judgeVariables() (err error) {
	for _, name := range t.unusedVariables() {
		r, hasRule := findRule(name)
		switch {
		case slices.Contains(variables, name):
			t.warn("%s is ignored: the command line or another variable overrides it", name)
		case !hasRule: // such as MINIO_BUCKET, from an application that shares the file of variables
			t.warn("%s is ignored: neither MinIO's server nor apus has such a setting", name)
		case !t.asksForNothing(name):
			err = errors.Join(err, t.apply(r, name))
		}
	}
	return err
}

// subsystemSwitch matches the variable that enables a part of MinIO, such as MINIO_AUDIT_WEBHOOK_ENABLE_ID.
var subsystemSwitch = regexp.MustCompile(`^(MINIO_\w+_)ENABLE(_\w+)?$`)

// switches are the variables other than those of subsystems that have a harmless position, and that position.
var switches = map[string]bool{
	"MINIO_DISTRIBUTED_MODE_ENABLED": false, "MINIO_WORM": false, "MINIO_API_SELECT_PARQUET": false, "MINIO_API_SECURE_CIPHERS": false,
	"MINIO_BROWSER_HSTS_SECONDS": false, "MINIO_BROWSER_HSTS_INCLUDE_SUB_DOMAINS": false, "MINIO_BROWSER_HSTS_PRELOAD": false,
	"MINIO_API_ROOT_ACCESS": true,
}

// asksForNothing reports whether a variable is a switch in its harmless position, or belongs to a subsystem that is off.
func (t *translation) asksForNothing(name string) bool {
	is := func(name string, position bool) bool {
		isOn, ok := parseSwitch(t.out.Env[name])
		return ok && isOn == position
	}
	if harmless, ok := switches[name]; ok || subsystemSwitch.MatchString(name) {
		return is(name, harmless)
	}
	for other := range t.out.Env {
		m := subsystemSwitch.FindStringSubmatch(other)
		if m == nil || !is(other, false) {
			continue
		}
		if strings.HasPrefix(name, m[1]) && strings.HasSuffix(name, m[2]) {
			return true
		}
	}
	return false
}

// parseSwitch accepts the spellings of MinIO and of Bitnami's scripts.
func parseSwitch(value string) (isOn, ok bool) {
	if lower := strings.ToLower(value); lower == "yes" || lower == "no" {
		return lower == "yes", true
	}
	return miniotarget.ParseEnable(value)
}

// checkParity accepts a storage class if the store survives the loss of as many drives as the class asks for.
func (t *translation) checkParity() error {
	const replicas = 3
	drives := 1 + len(t.out.Drives)
	survives := min(drives, replicas) - 1
	for _, name := range []string{"MINIO_STORAGE_CLASS_STANDARD", "MINIO_STORAGE_CLASS_RRS"} {
		class := t.take(name)
		if class == "" {
			continue
		}
		number, ok := strings.CutPrefix(class, "EC:")
		parity, err := strconv.ParseUint(number, 10, 8)
		if !ok || err != nil {
			return fmt.Errorf("%s should be like EC:2; was %q", name, class)
		}
		if int(parity) > survives {
			return fmt.Errorf("%s=%s: apus keeps up to %d replicas, which survive the loss of %d of these %d drives; set EC:%[4]d, or remove the variable", name, class, replicas, survives, drives)
		}
	}
	return nil
}

// checkAutoEncryption accepts the variable if there is a key, with which apus encrypts every object.
func (t *translation) checkAutoEncryption() error {
	const name = "MINIO_KMS_AUTO_ENCRYPTION"
	value := t.take(name)
	if isOn, ok := parseSwitch(value); value == "" || ok && !isOn {
		return nil
	}
	if t.out.Env["MINIO_KMS_SECRET_KEY"] == "" {
		return errors.New(name + " needs a key; set MINIO_KMS_SECRET_KEY")
	}
	return nil
}
