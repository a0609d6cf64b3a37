// Package component keeps the started parts of a node, and stops them in reverse order within the shutdown timeout.
package component
