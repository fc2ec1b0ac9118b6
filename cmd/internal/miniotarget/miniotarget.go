// Package miniotarget converts the settings of MinIO's notification targets to those of apus. MinIO has the same
// settings as keys of "mc admin config set" and, in upper case, as variables that begin with MINIO_NOTIFY_.
package miniotarget

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Target is a target as apus registers it.
type Target struct{ Name, URL, Token string }

// Note is a warning or an error about one setting. It omits the value, which may be secret.
type Note struct{ Key, Text string }

func (n Note) Error() string { return n.Key + " " + n.Text }

// kind describes a type of target.
type kind struct {
	convert func(*conversion) (Target, error)
	// used are the keys that convert reads. The harmless ones do not change what a consumer receives, and the unsupported ones may.
	used, harmless, unsupported string
}

// commonKeys are harmless in every type. MinIO drops the events beyond queue_limit, whereas apus would refuse writes at such a limit.
const commonKeys = "enable comment queue_dir queue_limit"

var kinds = map[string]kind{
	"webhook": {(*conversion).webhook, "endpoint auth_token", "", "client_cert client_key"},
	"kafka": {
		(*conversion).kafka, "brokers topic tls tls_skip_verify sasl sasl_username sasl_password sasl_mechanism",
		"version batch_size batch_commit_timeout compression_codec compression_level producer_compression_codec producer_compression_level",
		"tls_client_auth client_tls_cert client_tls_key",
	},
	"amqp": {
		(*conversion).amqp, "url exchange exchange_type routing_key durable auto_deleted mandatory",
		"delivery_mode no_wait publisher_confirms publishing_confirms", "immediate internal arguments",
	},
}

// Unsupported explains why a type has no Keys.
const Unsupported = "apus sends events only to webhook, Kafka and AMQP targets"

// Keys returns the keys of a type such as "webhook", or nil if apus lacks the type.
func Keys(typ string) []string {
	k, ok := kinds[typ]
	if !ok {
		return nil
	}
	return strings.Fields(strings.Join([]string{k.used, k.harmless, k.unsupported, commonKeys}, " "))
}

// Name returns the name under which arn:minio:sqs::ID:TYPE finds a target. id may be empty.
func Name(typ, id string) string { return strings.ToLower(cmp.Or(id, "_") + "-" + typ) }

// ParseEnable parses the setting "enable", which has more spellings than the other switches.
func ParseEnable(value string) (on, ok bool) {
	switch strings.ToLower(value) {
	case "on", "enabled":
		return true, true
	case "off", "disabled":
		return false, true
	}
	on, err := strconv.ParseBool(value)
	return on, err == nil
}

// Convert returns the target for some settings, and warnings of those that have no effect. An error about a setting is a [Note].
func Convert(typ, id string, settings map[string]string) (Target, []Note, error) {
	k, ok := kinds[typ]
	if !ok {
		return Target{}, nil, fmt.Errorf("the type %q is not supported: %s", typ, Unsupported)
	}
	c := &conversion{settings: settings}
	for key := range strings.FieldsSeq(k.unsupported) {
		if !slices.Contains([]string{"", "off", "0"}, settings[key]) {
			c.warn(key, "has no counterpart in apus")
		}
	}
	t, err := k.convert(c)
	t.Name = Name(typ, id)
	return t, c.warnings, err
}

type conversion struct {
	settings map[string]string
	warnings []Note
}

func (c *conversion) warn(key, text string) { c.warnings = append(c.warnings, Note{key, text}) }

func (c *conversion) require(keys ...string) error {
	for _, key := range keys {
		if c.settings[key] == "" {
			return Note{key, "is not set"}
		}
	}
	return nil
}

// isOn reads a switch. MinIO takes even "true" as off, and a consumer may have come to depend on the result.
func (c *conversion) isOn(key string) bool {
	value := c.settings[key]
	if on, _ := ParseEnable(value); on && value != "on" {
		c.warn(key, `counts as off, as in MinIO; only "on" enables it`)
	}
	return value == "on"
}

func (c *conversion) webhook() (Target, error) {
	return Target{URL: c.settings["endpoint"], Token: c.settings["auth_token"]}, c.require("endpoint")
}

func (c *conversion) kafka() (Target, error) {
	s, query := c.settings, url.Values{}
	u := url.URL{Scheme: "kafka", Host: strings.Join(strings.Fields(strings.ReplaceAll(s["brokers"], ",", " ")), ","), Path: "/" + s["topic"]}
	if c.isOn("tls") {
		if query.Set("tls", "true"); c.isOn("tls_skip_verify") {
			query.Set("insecure", "true")
		}
	}
	if c.isOn("sasl") {
		scram := map[string]string{"sha256": "scram-sha-256", "sha512": "scram-sha-512"}
		query.Set("sasl", cmp.Or(scram[strings.ToLower(s["sasl_mechanism"])], "plain"))
		u.User = url.UserPassword(s["sasl_username"], s["sasl_password"])
	}
	u.RawQuery = query.Encode()
	return Target{URL: u.String()}, c.require("brokers", "topic")
}

func (c *conversion) amqp() (Target, error) {
	u, err := url.Parse(c.settings["url"])
	if err != nil || u.Scheme != "amqp" && u.Scheme != "amqps" {
		return Target{}, cmp.Or(c.require("url"), error(Note{"url", "is not like amqp://USER:PASSWORD@HOST:PORT"}))
	} else if u.RawQuery != "" {
		c.warn("url", "has a query, which apus cannot apply")
	}
	u.User = cmp.Or(u.User, url.UserPassword("guest", "guest"))
	query := url.Values{}
	for _, key := range []string{"exchange", "exchange_type", "routing_key"} {
		if value := c.settings[key]; value != "" {
			query.Set(key, value)
		}
	}
	// A broker refuses a second declaration of an exchange with other properties, so these have MinIO's defaults.
	if !c.isOn("durable") {
		query.Set("durable", "false")
	}
	if c.isOn("auto_deleted") {
		query.Set("auto_delete", "true")
	}
	// Unless this is switched off, events stay in the backlog until a queue is bound to the exchange.
	if on, ok := ParseEnable(c.settings["mandatory"]); ok && !on {
		query.Set("mandatory", "false")
	}
	u.RawQuery = query.Encode()
	return Target{URL: u.String()}, nil
}
