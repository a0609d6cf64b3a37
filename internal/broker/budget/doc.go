// Package budget divides the memory and the file descriptors of a node among its components (docs/limits.md).
package budget
