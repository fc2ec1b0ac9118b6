package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// AIO is a running "apus aio", with the values that it printed when it was ready.
type AIO struct {
	Process *Process `json:"-"`

	Auth     string `json:"auth"` // Swift's auth URL
	User     string `json:"user"`
	Key      string `json:"key"`
	Dir      string `json:"dir"`
	PID      int    `json:"pid"`
	Endpoint string `json:"endpoint"` // the URL of the S3 API
	Console  string `json:"console"`  // the URL of the web console
	// Environment holds the variables for S3 clients.
	Environment map[string]string `json:"environment"`
}

// StartAIO starts cmd, which must run "apus aio --json", and waits until the cluster serves requests.
// If that fails or takes longer than timeout, it kills the process.
func StartAIO(cmd *exec.Cmd, timeout time.Duration) (*AIO, error) {
	stdout := &Buffer{}
	cmd.Stdout = stdout
	p, err := Start(cmd)
	if err != nil {
		return nil, err
	}
	err = p.Await(context.Background(), timeout, func() error {
		if !strings.Contains(stdout.String(), "\n") {
			return errors.New("it has not printed its address")
		}
		return nil
	})
	if err != nil {
		p.Kill()
		return nil, err
	}
	a := &AIO{Process: p}
	line, _, _ := strings.Cut(stdout.String(), "\n")
	if err := json.Unmarshal([]byte(line), a); err != nil {
		p.Kill()
		return nil, fmt.Errorf("%s printed %q: %w\n%s", p.Name, line, err, p.Tail())
	}
	return a, nil
}
