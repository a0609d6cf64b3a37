// Package spool keeps the records of a Produce request in a temporary file, if the request is too large for memory.
//
// Appending each record set as it arrives would need no file. But Kafka appends nothing of a request that turns out to
// be malformed or incomplete, and a producer without idempotence would store its retry twice.
//
// What stays in memory is the outline: the same request, with a Stub in place of each record set and without tagged
// fields.
//
// The file has no name. The handler loads one set after the other once the whole request has arrived. Each such request
// is charged an eighth of the memory pool `requests`, which allows seven files at once. The files may borrow a part of
// the disk's reserve (internal/storage/diskspace/doc.go). If one cannot be written, its partitions get KAFKA_STORAGE_ERROR,
// and the producer retries. A log directory on tmpfs keeps these files in memory, like its logs.
package spool
