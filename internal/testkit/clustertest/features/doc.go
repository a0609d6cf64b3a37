// Package features has the cluster tests of backups, undeletes, the schema registry, and pairs of features.
package features
