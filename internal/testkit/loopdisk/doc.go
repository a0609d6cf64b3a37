// Package loopdisk gives a real broker process a file system that can lose its power. It needs Linux and root.
// A program that uses it should have its own mount namespace, so that no mount or loop device outlives it.
package loopdisk
