// Package applier passes metadata changes from the quorum to a broker's components, without letting a stalled disk
// stop the quorum.
package applier
