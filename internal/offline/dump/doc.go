// Package dump prints the files of a log directory without a broker (Kafka's DumpLogSegments). It opens files
// read-only, takes no lock and changes nothing, so it can run while a broker uses the directory.
//
// The text output and the options match those of kafka-dump-log. The JSON output has one object per record, with
// the same fields as `gregor consume --json` and the golden sets:
//
//	{"topic":"t","partition":0,"offset":7,"timestamp":1700000000000,"timestampType":"CreateTime",
//	 "leaderEpoch":0,"key":"azE=","value":null,"headers":[["name","dg=="]]}
//
// A control record also has "control", and a record has "decoded" if a decoder was requested. For a directory, the
// JSON output starts at the log start offset, like a consumer. For a single file it has all records.
//
// Unlike kafka-dump-log, both outputs mark the records that a read_committed consumer does not receive, with the field
// "transaction". It is "aborted", or "unresolved" if the directory does not show how the transaction has ended.
package dump
