// Package features has the cluster tests of backups, undeletes, the schema registry, pairs of features, and the failures of
// services outside the cluster.
package features
