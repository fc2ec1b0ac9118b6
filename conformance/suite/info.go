package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"apus/conformance/target"
)

// ErrNoInfo means that GET /info has returned 200 with a body that is not a JSON object. ReadInfo returns the header with it.
var ErrNoInfo = errors.New("the response is not JSON")

// ReadInfo returns the decoded body and the headers of GET /info. An endpoint without /info is
// treated as having no optional features.
func ReadInfo(ctx context.Context, t *target.Target) (map[string]any, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.Root()+"/info", nil)
	if err != nil {
		return nil, nil, err
	}
	resp, err := t.Client.Do(req)
	if err != nil {
		return nil, nil, fmt.Errorf("GET /info: %w", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return nil, nil, fmt.Errorf("GET /info: %w", err)
	}
	info := map[string]any{}
	if resp.StatusCode != http.StatusOK {
		return info, resp.Header, nil
	}
	if err := json.Unmarshal(text, &info); err != nil {
		return map[string]any{}, resp.Header, fmt.Errorf("GET %s: %w; check the URL of the endpoint", req.URL, ErrNoInfo)
	}
	return info, resp.Header, nil
}

// Need skips the case unless /info has the section.
func (t *Trial) Need(section string) {
	if _, ok := t.Info[section]; !ok {
		t.Skip("/info has no %s", section)
	}
}

// Setting returns a value from a section of /info, or nil if it is missing.
func (t *Trial) Setting(section, name string) any {
	s, _ := t.Info[section].(map[string]any)
	return s[name]
}

// NeedTrue skips the case unless /info says that a setting is true.
func (t *Trial) NeedTrue(section, name string) {
	if t.Setting(section, name) != true {
		t.Skip("/info does not say that %s.%s is true", section, name)
	}
}

// Since skips the case if /info reports a Swift version older than 2.minor, which introduced
// the behavior under test.
func (t *Trial) Since(minor int) {
	version, _ := t.Setting("swift", "version").(string)
	var major, have int
	if n, _ := fmt.Sscanf(version, "%d.%d", &major, &have); n == 2 && major <= 2 && (major < 2 || have < minor) {
		t.Skip("the endpoint is Swift %s, but this case requires 2.%d", version, minor)
	}
}

// Number returns a numeric setting from a section of /info, or def if it is missing.
func (t *Trial) Number(section, name string, def int) int {
	if v, ok := t.Setting(section, name).(float64); ok {
		return int(v)
	}
	return def
}
