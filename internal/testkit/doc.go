// Package testkit is the folder of the tests that span packages, and of the helpers of tests. docs/internals/testing.md
// describes the methods.
//
//	clustertest               tests of whole clusters, with one package for each subject
//	sim, faultdir             the cluster simulator; fault injection in log directories
//	archtest                  the import order, the locking rules, the public API and the links of the manual
//	released, golden          tests on what earlier releases stored; the directories that they and Kafka wrote
//	planted                   deliberate bugs that tests must detect
//	cluster, machine, memnet  a cluster in memory, with simulated hosts and a simulated network
//	smalldisk, windisk        in-memory file systems with a capacity, or with the rules of Windows
//	loopdisk                  a real file system that can lose its power
//	testsize, collector       the short and the long size of tests; a garbage collector that runs rarely
//	bubble, race, cputime     virtual time; race detector support; CPU time for benchmarks
//	overlong                  requests with a string that is too long for Kafka
//	recordgen                 records that every copy, export and import must preserve
//	logtest, metatest         fixtures for logs and for the metadata log
//	offlinetest, tooltest     fixtures for the offline commands; runs Kafka's tools in the test's process
//	registrytest, protogen    helpers for the schema registry; a seeded generator of .proto files
package testkit
