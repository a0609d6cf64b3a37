// Package settings holds the effective configuration of a node, and derives from it the settings of logs and the rules
// of the controller.
package settings
