package golden

import "testing"

// The tiered sets. They are not in Dirs, because the log directory does not have all records.
const (
	// TieredSet unpacks to the log directory "data" and the LocalTieredStorage folder "remote" (rsm.config.dir). Its
	// __remote_log_metadata has 5 partitions.
	TieredSet = "kafka-4.4.0-tiered"
	// AivenSet has the same remote segments as Aiven's plugin stored them, with chunks of 700 bytes and no prefix. It
	// unpacks to one bucket for each of AivenVariants, and to the RSA key pair "test" in keys/test-private.pem and
	// keys/test-public.pem. The bucket "plain" has all topics, and the others have only the topic txn.
	AivenSet = "kafka-4.4.0-tiered.aiven"
)

// AivenVariants returns the names of the buckets in AivenSet.
func AivenVariants() []string { return []string{"plain", "zstd", "encrypted", "zstd-encrypted"} }

// Tiered returns the log directory of TieredSet. Its Records and Offsets cover both tiers.
func Tiered() Dir { return Dir{Set: TieredSet, Name: "data", Clean: true, Expected: true} }

// TieredOffsets are Kafka's ListOffsets results for the special timestamps -1 to -6. Kafka's MaxTimestamp of the
// topics times and all-remote and its EarliestPendingUpload of all-remote are wrong.
type TieredOffsets struct {
	Topic     string
	Partition int32

	Latest, Earliest, MaxTimestamp, EarliestLocal, LatestTiered, EarliestPendingUpload ListedOffset
}

// TieredOffsets returns the results for each partition of the directory Tiered.
func (d Dir) TieredOffsets(t testing.TB) []TieredOffsets {
	t.Helper()
	var list []TieredOffsets
	unmarshal(t, d.name("tiered-offsets.json.gz"), &list)
	return list
}
