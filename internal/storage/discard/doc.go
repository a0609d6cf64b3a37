// Package discard holds the rule for destroying records and metadata: data that may have been committed is destroyed
// only because a user or a retention rule asked, or because another copy is known to have it. Any other data that has
// to leave a log is set aside.
//
// Each function that destroys data is listed with its Reason in docs/internals/destruction.md, and a test in
// package archtest fails for one that is not. Where the reason is decided at run time, it is an argument, and
// Reason.SetsAside selects between destroying the data and keeping it.
//
// # Data that is set aside
//
//	orders-0.<32 hex digits>-stray/   in a log directory; Kafka neither serves nor deletes such a directory
//	  gregor-set-aside                the Note, as JSON
//	  partition.metadata              the topic ID
//	  00000000000000000120.log        segments, in Kafka's format
//
// The note is durable before any data arrives, and the data is durable before it leaves the log. A crash can therefore
// leave two copies, but never none, and never one that is not reported.
package discard
