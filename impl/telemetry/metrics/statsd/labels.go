package statsd

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/swift"
)

// label is a name and value attached to a metric.
type label struct{ name, value string }

// labelFormat builds a line from a metric's name, the rest of the line (":<value>|<type>" and
// the sample rate) and its labels.
type labelFormat func(name, rest string, labels []label) string

// disabled is the label mode in which no labelled metrics are sent.
const disabled = "disabled"

// modes are the label formats of the supported collectors:
// [Librato], [Telegraf], [Graphite] and [Datadog].
//
// [Librato]: https://www.librato.com/docs/kb/collect/collection_agents/stastd/#stat-level-tags
// [Telegraf]: https://github.com/influxdata/telegraf/tree/master/plugins/inputs/statsd#influx-statsd
// [Graphite]: https://graphite.readthedocs.io/en/latest/tags.html
// [Datadog]: https://docs.datadoghq.com/developers/dogstatsd/datagram_shell/?tab=metrics
var modes = map[string]labelFormat{
	"librato":  func(name, rest string, l []label) string { return name + joinLabels(l, "#", ",", "=") + rest },
	"influxdb": func(name, rest string, l []label) string { return name + joinLabels(l, ",", ",", "=") + rest },
	"graphite": func(name, rest string, l []label) string { return name + joinLabels(l, ";", ";", "=") + rest },
	"dogstatsd": func(name, rest string, l []label) string {
		return name + rest + joinLabels(l, "|#", ",", ":")
	},
}

// Modes returns the names of the label formats.
func Modes() []string { return slices.Sorted(maps.Keys(modes)) }

// joinLabels formats labels. first precedes the first label, next precedes the others, and
// assign separates a name from its value.
func joinLabels(labels []label, first, next, assign string) string {
	var b strings.Builder
	for i, l := range labels {
		if i == 0 {
			b.WriteString(first)
		} else {
			b.WriteString(next)
		}
		b.WriteString(l.name)
		b.WriteString(assign)
		b.WriteString(l.value)
	}
	return b.String()
}

// userLabels reads the operator's own labels, in the format of Config.User.
func userLabels(s *config.Section) string {
	const prefix = "statsd_user_label_"
	var all []string
	for _, key := range s.Prefixed(prefix) {
		name, value := key[len(prefix):], s.String(key, "")
		if !labelName.MatchString(name) {
			s.Fail(key, "a label name may contain only letters, digits and underscores")
			continue
		}
		if !labelValue.MatchString(value) {
			s.Fail(key, "a label value may contain only letters, digits, underscores and periods")
			continue
		}
		all = append(all, "user_"+name+"="+value)
	}
	return strings.Join(all, ",")
}

var (
	labelName  = regexp.MustCompile(`^\w+$`)
	labelValue = regexp.MustCompile(`^[\w.]*$`)
)

func parseLabels(text string) (labels []label) {
	for _, one := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' }) {
		name, value, _ := strings.Cut(one, "=")
		labels = append(labels, label{name, value})
	}
	return labels
}

// sendLabelled sends a metric with labels, sorted by name. The client must have a label
// format.
func (c *Client) sendLabelled(name, value, kind string, labels ...label) {
	all := append(slices.Clone(c.userLabels), labels...)
	slices.SortFunc(all, func(a, b label) int { return strings.Compare(a.name, b.name) })
	c.sample(useDefaultRate, func(rate string) string { return c.mode(name, ":"+value+"|"+kind+rate, all) })
}

// Names of metrics with labels.
const (
	proxyTiming    = "swift_proxy_server_request_timing"
	proxyFirstByte = "swift_proxy_server_request_ttfb"
	proxyIn        = "swift_proxy_server_request_body_bytes"
	proxyOut       = "swift_proxy_server_response_body_bytes"
	streamingIn    = "swift_proxy_server_request_body_streaming_bytes"
	streamingOut   = "swift_proxy_server_response_body_streaming_bytes"
	objectTiming   = "swift_object_server_request_timing"
	firstCleave    = "swift_container_sharder_time_to_first_cleave"
	lastCleave     = "swift_container_sharder_time_to_last_cleave"
)

// requestLabels returns the labels of a request to a proxy. Unknown values are empty, so that
// a time series always has the same labels. The container label is present only if the request
// names a container.
//
// Names are percent-encoded, including those that Swift's object server does not encode,
// because a client could put label delimiters in them.
func (l *listener) requestLabels(method string, s event.Subject) []label {
	labels := []label{
		{"account", swift.Quote(s.Account, "")}, {"api", "swift"},
		{"method", l.method(method)}, {"resource", s.Resource},
	}
	if s.Container != "" {
		labels = append(labels, label{"container", swift.Quote(s.Container, "")})
	}
	return labels
}

// addResponseLabels appends the policy and the status of the response.
func (l *listener) addResponseLabels(labels []label, s event.Subject, status int, policy string) []label {
	if l.hasPolicy(s.Resource, policy) {
		labels = append(labels, label{"policy", policy})
	}
	if status != 0 {
		labels = append(labels, label{"status", strconv.Itoa(status)})
	}
	return labels
}

// sendProxyLabelled sends the labelled metrics of a request to a proxy. The status is the one
// sent to the client, even if the body transfer failed.
func (l *listener) sendProxyLabelled(e event.Request) {
	if l.mode == nil {
		return
	}
	labels := l.addResponseLabels(l.requestLabels(e.Method, e.Subject), e.Subject, e.WireStatus, e.Policy)
	if e.FirstByte > 0 {
		l.sendLabelled(proxyFirstByte, milliseconds(e.FirstByte), "ms", labels...)
	}
	l.sendLabelled(proxyTiming, milliseconds(e.Duration), "ms", labels...)
	l.sendLabelled(proxyIn, strconv.FormatInt(e.BytesIn, 10), "c", labels...)
	l.sendLabelled(proxyOut, strconv.FormatInt(e.BytesOut, 10), "c", labels...)
}

// sendStreamingBytes reports the transfer of part of a body.
func (l *listener) sendStreamingBytes(e event.Transfer) {
	if l.mode == nil {
		return
	}
	name := streamingOut
	if e.In {
		name = streamingIn
	}
	labels := l.addResponseLabels(l.requestLabels(e.Method, e.Subject), e.Subject, e.Status, e.Policy)
	l.sendLabelled(name, strconv.FormatInt(e.Bytes, 10), "c", labels...)
}

// sendObjectLabelled sends the labelled metric of a request to an object server. The path is
// /device/partition followed by the object, or by the suffixes of a REPLICATE.
func (l *listener) sendObjectLabelled(e event.Request) {
	if l.mode == nil {
		return
	}
	labels := []label{{"method", e.Method}, {"status", strconv.Itoa(e.Status)}}
	policy := cmp.Or(e.Policy, "0")
	parts := strings.SplitN(strings.TrimPrefix(e.Path, "/"), "/", 5)
	switch e.Method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete:
		if len(parts) == 5 {
			labels = append(labels, label{"account", swift.Quote(parts[2], "")},
				label{"container", swift.Quote(parts[3], "")}, label{"policy", policy})
		}
	case "REPLICATE":
		if len(parts) >= 2 {
			skip := "False"
			if len(parts) > 2 && parts[2] != "" {
				skip = "True"
			}
			labels = append(labels, label{"policy", policy}, label{"skip_rehash", skip})
		}
	case "SSYNC":
		labels = append(labels, label{"policy", policy})
	default:
		return
	}
	l.sendLabelled(objectTiming, milliseconds(e.Duration), "ms", labels...)
}

// sendCleaving sends the labelled metrics of the container-sharder.
func (l *listener) sendCleaving(e event.Cleaving) {
	if l.mode == nil {
		return
	}
	name, ranges := firstCleave, "ranges_todo"
	if e.Done {
		name, ranges = lastCleave, "ranges_done"
	}
	l.sendLabelled(name, milliseconds(e.Elapsed), "ms", label{"account", swift.Quote(e.Account, "")},
		label{"container", swift.Quote(e.Container, "")}, label{ranges, strconv.Itoa(e.Ranges)})
}
