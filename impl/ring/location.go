package ring

import (
	"net"
	"strconv"
	"strings"

	"apus/impl/swift"
)

// Location returns the addresses and the name of the device with an ID as text, or "" if the ring has no such device.
func (r *Ring) Location(id int) string {
	if id < 0 || id >= len(r.devs) || r.devs[id] == nil {
		return ""
	}
	d := r.devs[id]
	return d.Addr() + "," + d.ReplicationAddr() + "," + swift.QuotePath(d.Device)
}

// ParseLocation returns the device that Location describes, or nil if the text is invalid.
func ParseLocation(id int, text string) *Device {
	fields, valid := strings.SplitN(text, ",", 3), true
	if len(fields) < 3 {
		return nil
	}
	split := func(addr string) (ip string, port int) {
		ip, number, err := net.SplitHostPort(addr)
		if err == nil {
			port, err = strconv.Atoi(number)
		}
		valid = valid && err == nil
		return ip, port
	}
	d := &Device{ID: id, Device: swift.Unquote(fields[2])}
	d.IP, d.Port = split(fields[0])
	if d.ReplicationIP, d.ReplicationPort = split(fields[1]); !valid {
		return nil
	}
	return d
}
