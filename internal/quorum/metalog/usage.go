package metalog

import (
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A usage finds the part of a metadata log that users could miss. It ends with the last change that a user has made, or
// with the last registration of a broker that has then led a partition. An election alone does not count, because
// voters that start from older disks also elect brokers that are not running.
type usage struct {
	end        OffsetAndEpoch
	registered map[int32]OffsetAndEpoch // by broker
}

// add applies the records of the batch that ends at end.
func (u *usage) add(records []metadata.Record, end OffsetAndEpoch) {
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.RegisterBrokerRecord:
			u.registered[r.BrokerID] = end
		case *metadata.PartitionChangeRecord:
			// A leader that has registered in this part of the log was running, so clients may have written to it.
			if at := u.registered[r.Leader]; at.Offset > u.end.Offset {
				u.end = at
			}
		}
		if !isRoutine(r) {
			u.end = end
		}
	}
}

// isRoutine reports whether a cluster writes a record by itself when nodes start and fail.
func isRoutine(r metadata.Record) bool {
	switch r := r.(type) {
	case *metadata.NoOpRecord,
		*metadata.RegisterControllerRecord,
		*metadata.RegisterBrokerRecord,
		*metadata.BrokerRegistrationChangeRecord,
		*metadata.FenceBrokerRecord,
		*metadata.UnfenceBrokerRecord,
		*metadata.ProducerIdsRecord:
		return true
	case *metadata.PartitionChangeRecord:
		return r.Replicas == nil // a change of the replicas belongs to a reassignment
	case *metadata.ConfigRecord: // reports of a rollback are stored there
		return r.ResourceType == metadata.ResourceBroker && r.ResourceName == extension.HistoryIDBroker
	}
	return false
}
