// Package budget divides the memory and the file descriptors of a node among its components (docs/internals/resources.md).
package budget
