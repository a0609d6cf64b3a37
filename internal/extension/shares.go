package extension

import (
	"fmt"
	"time"
)

// The fields with which the state of share groups is reconciled with the log.
const (
	ShareLogEpochTag = 10_450
	ShareRepairsTag  = 10_451
)

const shareLogEpochPurpose = "the leader epoch of a share partition's last record, with which a leader detects log truncation"

var _ = declare(
	Entry{
		Kind: TaggedField, In: "WriteShareGroupState", Number: ShareLogEpochTag, Permission: clusterAction,
		Codec: "request, per partition: int32 epoch, int64 start offset", Purpose: shareLogEpochPurpose,
	},
	Entry{
		Kind: TaggedField, In: "ReadShareGroupState", Number: ShareLogEpochTag, Permission: clusterAction,
		Codec: "response, per partition: int32 epoch, int64 start offset", Purpose: shareLogEpochPurpose,
	},
	Entry{
		Kind: StoredTag, In: "ShareSnapshotValue, ShareUpdateValue", Number: ShareLogEpochTag,
		Codec: "int32 epoch, int64 start offset", Purpose: shareLogEpochPurpose,
	},
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: ShareRepairsTag, Permission: "Describe on the group and on the topic",
		Codec:   "request: a group ID, or empty for all groups; response: JSON (a list of `extension.ShareRepair`)",
		Purpose: "the share partitions whose state a broker has recently repaired",
	},
)

// The causes of a ShareRepair.
const (
	ShareLogTruncated = "log-truncated"
	ShareStateLost    = "state-lost"
	ShareGroupLost    = "group-lost"
)

// A ShareRepair reports that the state of a share partition disagreed with the log or with its group, and was corrected.
type ShareRepair struct {
	Time      time.Time `json:"time"`
	Group     string    `json:"group"`
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Cause     string    `json:"cause"`
	Detail    string    `json:"detail"`
}

func (r ShareRepair) String() string {
	return fmt.Sprintf("share group %.255q was repaired in %s-%d at %s: %s", r.Group, r.Topic, r.Partition, r.Time.UTC().Format(time.RFC3339), r.Detail)
}
