// Package connlimit applies the connection limits and connection quotas of a node to its server.
package connlimit
