// Package offlinetest builds valid and corrupt log directories for the tests of the offline packages.
package offlinetest
