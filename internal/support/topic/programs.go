package topic

import "regexp"

// BenchPrefix starts the names of the topics of gregor bench. MirrorMaker skips names that start with two underscores.
const BenchPrefix = "__gregor_bench_"

var ofStreams = regexp.MustCompile(`(?i)-(changelog|repartition|subscription-(registration|response)(-\d+)?-topic)$`)

// OfStreams reports whether a name has the form that Kafka Streams gives to an application's internal topics.
func OfStreams(name string) bool { return ofStreams.MatchString(name) }
