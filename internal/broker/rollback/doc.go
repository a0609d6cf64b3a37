// Package rollback notices that the metadata has gone back, by comparing it with what the log directories were last
// used with, and then suspends retention and avoids used producer IDs. The broker keeps serving and stays ready,
// because all brokers may be affected.
//
// One goroutine per log directory writes gregor-applied-metadata. Another one skips used producer IDs if the metadata
// has gone back.
package rollback
