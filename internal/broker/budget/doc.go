// Package budget divides the memory and the file descriptors of a node among its components (docs/limits.md). memory.go
// derives the sizes of the pools from the process's memory limit. fetchbuffers.go keeps replica fetches within their
// pool by lowering the size of the requests.
//
// descriptors.go divides the limit on open files. A third of the segments' share is for the file cache, which grows
// beyond 512 files only for files that are reopened. The rest is for responses that are being sent.
package budget
