// Package problems describes what is wrong with a broker's logs and replicas, with the remedies, for its health
// checks. No function waits for a disk or for another node.
package problems
