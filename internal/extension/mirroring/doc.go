// Package mirroring has the messages of extension.MirrorTag: what `gregor mirror` and the console ask a broker, and what it
// responds. Package mirror does the work.
//
// Times are Unix milliseconds, and 0 means unknown. A figure that can be unknown is a pointer.
package mirroring
