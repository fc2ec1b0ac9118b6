package oslomessaging

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/host"
)

// The drivers of oslo.messaging. A caller with DriverNoop needs no Notifier.
const (
	DriverMessaging   = "messaging"   // message format 1.0
	DriverMessagingV2 = "messagingv2" // message format 2.0, which adds an envelope
	DriverLog         = "log"
	DriverNoop        = "noop"
)

// Config describes where notifications go.
type Config struct {
	// PublisherID names the sender in messages, and Scope in metrics.
	PublisherID, Scope string
	QueueSize          int

	Driver, Exchange, Topic string
	Brokers                 []Broker
	VirtualHost             string

	TLS            bool
	TLSFiles       tlsconfig.Files
	IgnoreHostName bool
	// CertificateLogin identifies the user by the client certificate instead of a password.
	CertificateLogin bool

	// Durable and AutoDelete are properties of both the exchange and the queue.
	Durable, AutoDelete bool
	QueueArguments      map[string]any
}

func (c Config) routingKey() string { return c.Topic + ".info" }

// maxName keeps the names of the exchange and the queue within AMQP's limit of 255 bytes.
const maxName = 250

// ReadConfig reads driver, control_exchange, topic, url, extra_config_files and
// extra_config_dirs. It leaves PublisherID, Scope and QueueSize to the caller.
func ReadConfig(files host.FS, opts *config.Section) (Config, error) {
	c := Config{
		Driver: opts.String("driver", DriverMessagingV2), Exchange: opts.String("control_exchange", "swift"),
		Topic: opts.String("topic", "notifications"),
	}
	if !slices.Contains([]string{DriverMessaging, DriverMessagingV2, DriverLog, DriverNoop}, c.Driver) {
		opts.Fail("driver", "must be messagingv2, messaging, log or noop")
	}
	for _, name := range [...][2]string{{"control_exchange", c.Exchange}, {"topic", c.Topic}} {
		if name[1] == "" || len(name[1]) > maxName {
			opts.Fail(name[0], fmt.Sprintf("must be a name of 1 to %d bytes", maxName))
		}
	}
	text := opts.String("url", "")
	o, err := loadOsloFiles(files, opts)
	if err != nil || c.Driver == DriverLog || c.Driver == DriverNoop {
		return c, err
	}
	u, err := parseURL(cmp.Or(text, o.transportURL, "rabbit://"))
	switch {
	case err != nil && text == "":
		return c, fmt.Errorf("transport_url %w", err)
	case err != nil:
		opts.Fail("url", err.Error())
	}
	c.Brokers, c.VirtualHost, o.query = u.brokers, u.virtualHost, u.options
	c.readRabbitOptions(o)
	return c, errors.Join(o.errs...)
}

// readRabbitOptions reads the options of [oslo_messaging_rabbit] that matter to a publisher. The
// second name of an option is a deprecated one.
func (c *Config) readRabbitOptions(o *osloOptions) {
	c.TLS = o.bool(false, "ssl", "rabbit_use_ssl")
	c.TLSFiles = tlsconfig.Files{
		CA: o.text("ssl_ca_file", "kombu_ssl_ca_certs"), Cert: o.text("ssl_cert_file", "kombu_ssl_certfile"),
		Key: o.text("ssl_key_file", "kombu_ssl_keyfile"),
	}
	c.IgnoreHostName = !o.bool(true, "ssl_enforce_hostname_verification")
	c.CertificateLogin = o.text("rabbit_login_method") == "EXTERNAL"
	c.Durable, c.AutoDelete = o.bool(false, "amqp_durable_queues"), o.bool(false, "amqp_auto_delete")
	switch mirrored, quorum := o.bool(false, "rabbit_ha_queues"), o.bool(false, "rabbit_quorum_queue"); {
	case mirrored && quorum:
		o.errs = append(o.errs, errors.New("rabbit_ha_queues and rabbit_quorum_queue are both true; choose one"))
	case mirrored:
		c.QueueArguments = map[string]any{"x-ha-policy": "all"}
	case quorum:
		c.Durable, c.QueueArguments = true, map[string]any{"x-queue-type": "quorum"}
		for _, limit := range [...][2]string{
			{"rabbit_quorum_delivery_limit", "x-delivery-limit"},
			{"rabbit_quorum_max_memory_length", "x-max-in-memory-length"},
			{"rabbit_quorum_max_memory_bytes", "x-max-in-memory-bytes"},
		} {
			if n := o.int(limit[0]); n != 0 {
				c.QueueArguments[limit[1]] = n
			}
		}
	}
}

// osloOptions holds the options that Python reads with oslo.config.
type osloOptions struct {
	query        url.Values        // of the transport URL; takes precedence
	rabbit       []*config.Section // the last takes precedence
	transportURL string
	errs         []error
}

// loadOsloFiles reads the filter's own file, as Debian's ceilometermiddleware does, then
// extra_config_files, which defaults to swift.conf, then extra_config_dirs.
func loadOsloFiles(files host.FS, opts *config.Section) (*osloOptions, error) {
	const rabbit = "oslo_messaging_rabbit"
	o := &osloOptions{rabbit: []*config.Section{opts.Sibling(rabbit)}}
	optional := path.Join(opts.SwiftDir(), "swift.conf")
	for _, name := range slices.Concat(opts.List("extra_config_files", optional), opts.List("extra_config_dirs")) {
		file, err := config.Load(files, name)
		if name == optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("extra_config_files or extra_config_dirs: %w", err)
		}
		o.rabbit = append(o.rabbit, file.Section(rabbit))
		o.transportURL = cmp.Or(unquote(file.Section("oslo_messaging_notifications").String("transport_url", "")), o.transportURL)
	}
	return o, nil
}

func unquote(value string) string { return strings.Trim(value, `"'`) }

func (o *osloOptions) text(names ...string) string {
	value := o.query.Get(names[0])
	for _, section := range slices.Backward(o.rabbit) {
		for _, name := range names {
			value = cmp.Or(value, unquote(section.String(name, "")))
		}
	}
	return value
}

func (o *osloOptions) bool(def bool, names ...string) bool {
	switch value := o.text(names...); strings.ToLower(value) {
	case "":
	case "true", "1", "on", "yes":
		return true
	case "false", "0", "off", "no":
		return false
	default:
		o.errs = append(o.errs, fmt.Errorf("the RabbitMQ option %s = %q must be true or false", names[0], value))
	}
	return def
}

func (o *osloOptions) int(name string) int64 {
	value := o.text(name)
	n, err := strconv.ParseUint(cmp.Or(value, "0"), 10, 63)
	if err != nil {
		o.errs = append(o.errs, fmt.Errorf("the RabbitMQ option %s = %q must be an integer of at least 0", name, value))
	}
	return int64(n)
}
