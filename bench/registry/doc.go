// Package registry has the benchmarks of the schema registry; see bench/README.md. Each one that reports a ratio alternates
// between the things that it compares, so that other load on the machine affects them equally.
package registry
