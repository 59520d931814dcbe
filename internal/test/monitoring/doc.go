// Package monitoring tests the alerts in deploy/prometheus and the dashboards in deploy/grafana. It has no code of
// its own.
package monitoring
