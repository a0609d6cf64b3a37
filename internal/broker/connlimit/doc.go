// Package connlimit applies the connection limits and connection quotas of a node to its server. A goroutine does the
// DNS lookups for max.connections.per.ip.overrides.
package connlimit
