package ringbuilder

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
)

// formatTimedelta formats a number of seconds like Python's timedelta.
func formatTimedelta(seconds int64) string {
	text := ""
	if days := seconds / 86400; days == 1 {
		text = "1 day, "
	} else if days > 1 {
		text = fmt.Sprintf("%d days, ", days)
	}
	s := seconds % 86400
	return text + fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)
}

// errorText returns the message of an error without the internal operation name, which means
// nothing to an operator.
func errorText(err error) string {
	var e *swift.Error
	for errors.As(err, &e) && e.Err != nil {
		err = e.Err
	}
	return err.Error()
}

func bracketed(ip string) string {
	if strings.Contains(ip, ":") {
		return "[" + ip + "]"
	}
	return ip
}

// deviceText returns the full description of a device, in the syntax of search values.
func deviceText(d *ring.Device) string {
	return fmt.Sprintf(`d%dr%dz%d-%s:%dR%s:%d/%s_"%s"`, d.ID, d.Region, d.Zone, bracketed(d.IP), d.Port,
		bracketed(d.ReplicationIP), d.ReplicationPort, d.Device, d.Meta)
}

// parseInt and parseFloat fail with the same messages as Python's int and float.
func parseInt(s string) (int, error) {
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil {
		return 0, fmt.Errorf("invalid literal for int() with base 10: %s", tools.Repr(s))
	}
	return n, nil
}

func parseFloat(s string) (float64, error) {
	f, err := strconv.ParseFloat(strings.TrimSpace(s), 64)
	if err != nil {
		return 0, fmt.Errorf("could not convert string to float: %s", tools.Repr(s))
	}
	return f, nil
}
