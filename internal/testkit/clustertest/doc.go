// Package clustertest holds the tests of whole brokers and clusters, with one subpackage for each subject. Their shared
// helpers are in internal/testkit/cluster/harness. This package itself has only the planted faults that they and the
// simulator must detect.
//
// Except for those in replication/process_test.go and monitoring/scrape_test.go, the tests run in memory and in a
// testing/synctest bubble, so every duration in them is virtual time.
package clustertest
