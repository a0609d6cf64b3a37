// Package inspect collects what a leader knows about one of its partitions, in the structs of package logview.
//
// It changes nothing, and takes the locks of other packages only to copy from memory. Its predictions come from the
// forecasts of commitlog, cleaner and tier, which apply the real rules to future times.
//
// Of a partition with more than 1,000 segments, the oldest 100 and about the newest 500 are listed, and the others are
// merged into at most about 400 ranges. The console's page lists the newest 200 leader epochs and the first 200
// quarantined ranges.
//
// A broker works on two descriptions of partitions or explanations of records at a time, and further requests wait. The
// search for a later record with the same key reads at most 256 MiB, for at most 2 seconds.
package inspect
