// Package dircheck checks at startup that a node may use its log directories. It collects the inputs of package
// ownership, which decides, and applies the result to the partitions' directories.
package dircheck
