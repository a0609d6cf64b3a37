package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
)

// A StreamsDescription is the result of StreamsGroupDescribe for one group.
type StreamsDescription struct {
	Err                 error
	State               string
	Epoch, TargetEpoch  int32
	Topology            *streams.Topology // may be nil
	Ready               bool              // the topology's topics existed in the group's epoch
	Members             []*streams.Member
	TopologyDescription []byte // as passed to SetTopologyDescription; nil if none is stored
}

// DescribeStreams handles StreamsGroupDescribe for one group.
func (c *Coordinator) DescribeStreams(ctx context.Context, id string) StreamsDescription {
	d, err := readNamedGroup(ctx, c, id, func(s *Shard) StreamsDescription {
		sg := membershipOf[*streamsGroup](s.groups[id])
		if sg == nil {
			return StreamsDescription{Err: errWrongType(s.groups[id], typeStreams)}
		}
		return StreamsDescription{nil, sg.currentState().String(), sg.Epoch, sg.TargetEpoch, sg.Topology, sg.Ready(), sg.Members(), sg.description.encoded}
	})
	d.Err = cmp.Or(err, d.Err)
	return d
}

const (
	// descriptionMax limits the size of one topology description, and descriptionsMax that of all of them. Each shard
	// gets an equal part, but at least enough for one description.
	descriptionMax, descriptionsMax = 1 << 20, 128 << 20

	// descriptionRetry is how long the coordinator waits for a description before it requests one again.
	descriptionRetry = 30 * time.Second
)

// Errors of StreamsGroupTopologyDescriptionUpdate.
var (
	ErrDescriptionsDisabled = errors.New("this broker does not store topology descriptions; set group.streams.topology.description.plugin.class=org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin")
	ErrDescriptionNotStored = errors.New("the topology description cannot be stored")
)

// storedDescription is the description of a group's processors and stores (KIP-1331). It is kept only in memory, so a
// new coordinator requests it again.
type storedDescription struct {
	encoded   []byte
	tooLarge  bool      // the description exceeds descriptionMax, so it is not requested again
	requestAt time.Time // earliest time of the next request
}

// requestDescription reports whether the response to a heartbeat should request the topology description.
func (sg *streamsGroup) requestDescription(now time.Time, r *streams.Result) bool {
	d := &sg.description
	if d.encoded != nil || d.tooLarge || now.Before(d.requestAt) || r.Member.TopologyEpoch != r.Topology.Epoch {
		return false
	}
	d.requestAt = now.Add(descriptionRetry)
	return true
}

// SetTopologyDescription handles StreamsGroupTopologyDescriptionUpdate. The coordinator retains encoded, and does not
// decode it.
func (c *Coordinator) SetTopologyDescription(ctx context.Context, id, memberID string, topologyEpoch int32, encoded []byte) error {
	switch {
	case !c.o.Streams.StoreDescriptions:
		return ErrDescriptionsDisabled
	case strings.TrimSpace(id) == "" || strings.TrimSpace(memberID) == "":
		return fmt.Errorf("%w: the group ID and member ID must not be empty", ErrInvalidRequest)
	}
	rejection, err := callGroup(ctx, c, id, coordinator.Exclusive, func(s *Shard, _ *coordinator.Step, reply func(error)) {
		reply(s.setTopologyDescription(s.groups[id], memberID, topologyEpoch, encoded))
	})
	return cmp.Or(err, rejection)
}

func (s *Shard) setTopologyDescription(g *group, memberID string, topologyEpoch int32, encoded []byte) error {
	sg := membershipOf[*streamsGroup](g)
	switch {
	case sg == nil:
		return errWrongType(g, typeStreams)
	case sg.Member(memberID) == nil:
		return ErrUnknownMemberID
	case sg.Topology == nil || sg.Topology.Epoch != topologyEpoch:
		return fmt.Errorf("%w: %d is not the topology epoch of the group", streams.ErrInvalidTopologyEpoch, topologyEpoch)
	case len(encoded) > descriptionMax:
		sg.description.tooLarge = true
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrDescriptionNotStored, len(encoded), descriptionMax)
	}
	total := len(encoded)
	for _, other := range s.groups {
		if other := membershipOf[*streamsGroup](other); other != nil && other != sg {
			total += len(other.description.encoded)
		}
	}
	if limit := max(descriptionMax, descriptionsMax/max(1, int(s.o.Partitions()))); total > limit {
		return fmt.Errorf("%w: the descriptions in this partition of __consumer_offsets would exceed %d bytes; delete unused groups", ErrDescriptionNotStored, limit)
	}
	if err := s.admit(g, growth{bytes: int64(len(encoded) - len(sg.description.encoded)), lasting: true}); err != nil {
		return err
	}
	sg.description.encoded = encoded
	s.recount(g)
	return nil
}
