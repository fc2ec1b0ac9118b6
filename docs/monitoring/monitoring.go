// Package monitoring holds the files for Prometheus and Grafana that the packages install.
package monitoring

import _ "embed"

// Alerts holds the alert rules for Prometheus.
//
//go:embed alerts.yml
var Alerts string

// Dashboard holds the dashboard for Grafana.
//
//go:embed dashboard.json
var Dashboard string
