package sharestate

import (
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// An Op is one of the share coordinator's five APIs.
type Op int8

// The operations, with the fields of Request.State that each uses.
const (
	Initialize Op = iota // StateEpoch and StartOffset; discards the previous state
	Read                 // LeaderEpoch; returns the state and fences earlier leaders
	Write                // all fields; merges them into the state
	Delete               // none
	Summarize            // none; returns the state without batches, with a StartOffset of -1 if there is no state
)

// A Request is one operation on one share partition.
type Request struct {
	Op    Op
	Key   Key
	State State
}

// A Result is the outcome of a Request. Only Read and Summarize return a state.
type Result struct {
	State State
	Err   error
}

// ExistsIn reports whether the metadata has the topic and partition of k.
func (k Key) ExistsIn(img *metadata.Image) bool {
	t := img.TopicByID(k.TopicID)
	return t != nil && k.Partition >= 0 && int(k.Partition) < len(t.Partitions)
}

// validate returns the error for a request that no state can make valid. The sentences are Kafka's messages.
func (r *Request) validate() error {
	switch {
	case r.Key.Group == "" || len(r.Key.Group) > math.MaxInt16:
		return invalidRequest("the group ID must have between 1 and 32767 bytes")
	case r.Key.Partition < 0:
		return invalidRequest("The partition id cannot be a negative number.")
	case (r.Op == Read || r.Op == Write) && r.State.LeaderEpoch < 0:
		return invalidRequest("The leader epoch cannot be a negative number.")
	case (r.Op == Initialize || r.Op == Write) && r.State.StateEpoch < 0:
		return invalidRequest("The state epoch cannot be a negative number.")
	}
	for _, b := range r.State.Batches {
		isRange := b.First >= 0 && b.First <= b.Last && b.Last < math.MaxInt64
		isDelivery := b.State >= Available && b.State <= Archived && b.DeliveryCount >= 0
		if !isRange || !isDelivery {
			return invalidRequest(fmt.Sprintf("the state batch with offsets %d to %d, state %d and delivery count %d is invalid", b.First, b.Last, b.State, b.DeliveryCount))
		}
	}
	return nil
}
