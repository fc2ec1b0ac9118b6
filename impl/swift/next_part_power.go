package swift

import (
	"net/http"
	"strconv"
)

// WithNextPartPower returns h, the header of a request to an object server, after adding the
// ring's next partition power if an increase is in progress. The server then reads and writes the
// object under both powers.
func WithNextPartPower(h http.Header, next int) http.Header {
	if next != 0 {
		h[BackendNextPartPower] = []string{strconv.Itoa(next)}
	}
	return h
}
