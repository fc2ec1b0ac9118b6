package driver

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"apus/sim/reference"
)

// bulkReport is the body of the response to a deletion of several objects in the Swift API.
type bulkReport struct {
	Status string      `json:"Response Status"`
	Errors [][2]string // the path and the status
}

// sendBulk returns the report of a bulk request, and its overall result.
func (c *call) sendBulk(r *request) (report bulkReport, overall reference.Result) {
	resp := c.send(r.set("Accept", "application/json"))
	if !resp.OK() {
		return report, resp.Result
	}
	if json.Unmarshal([]byte(resp.text), &report) != nil {
		resp.malformed()
		return report, resp.Result
	}
	return report, fromStatusLine(report.Status)
}

func fromStatusLine(line string) reference.Result {
	code, _, _ := strings.Cut(line, " ")
	status, err := strconv.Atoi(code)
	if err != nil {
		status = reference.Malformed
	}
	return reference.Result{Status: status, Fields: map[reference.Field]string{}}
}

// bulkDelete returns the result of each deletion of a batch.
func (c *call) bulkDelete() (results []reference.Result) {
	var body string
	for _, d := range c.op.Batch {
		body += escape(c.locate(d.Key)) + "\n"
	}
	report, overall := c.sendBulk(newRequest(http.MethodPost, account).subresource("bulk-delete").set("Content-Type", "text/plain").withBody(body))
	for _, d := range c.op.Batch {
		i := slices.IndexFunc(report.Errors, func(e [2]string) bool {
			path, _ := url.PathUnescape(e[0]) // an invalid path matches no key
			return strings.TrimPrefix(path, "/") == c.locate(d.Key)
		})
		switch {
		case i >= 0:
			results = append(results, fromStatusLine(report.Errors[i][1]))
		case len(report.Errors) > 0:
			results = append(results, fromStatusLine("200"))
		default:
			results = append(results, overall)
		}
	}
	return results
}

// deleteSLO returns the worst status of the deletions.
func (c *call) deleteSLO() reference.Result {
	if !c.op.Swift {
		return c.delete()
	} else if c.op.Async {
		return c.send(c.request(http.MethodDelete, c.op.Key).param("multipart-manifest", "delete").param("async", "yes")).Result
	}
	report, worst := c.sendBulk(c.version(http.MethodDelete).param("multipart-manifest", "delete"))
	for _, e := range report.Errors {
		r := fromStatusLine(e[1])
		if e[1] == "Not an SLO manifest" {
			r.Status = http.StatusBadRequest
		} else if r.Status == reference.Malformed { // the other messages are about manifests that cannot be read
			r.Status = http.StatusServiceUnavailable
		}
		if r.Status > worst.Status {
			worst = r
		}
	}
	return worst
}
