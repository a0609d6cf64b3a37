// Package mirror has the benchmarks of mirroring; see bench/README.md. They run the gregor binary on Linux, so that the CPU time
// of each broker can be told apart.
package mirror
