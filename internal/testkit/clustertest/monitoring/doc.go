// Package monitoring has the cluster tests of health, status and metrics.
package monitoring
