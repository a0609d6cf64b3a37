// Package applier passes metadata changes from the quorum to a broker's components, without letting a stalled disk
// stop the quorum.
//
// While changes are pending, one goroutine applies them. The quorum's publisher waits for it unless a disk has stalled.
package applier
