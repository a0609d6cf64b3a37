package api

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// streamsTopologyDescriptionUpdate stores the description of a streams group's processors and stores (KIP-1331). A member
// sends it when a heartbeat response requests it.
func (s *Server) streamsTopologyDescriptionUpdate(ctx context.Context, _ *Request, req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) (*kmsg.StreamsGroupTopologyDescriptionUpdateResponse, error) {
	err := s.checkStreamsProtocol()
	if err == nil && s.Config().StoresTopologyDescriptions() {
		err = checkNodeTypes(&req.TopologyDescription)
	}
	if err == nil {
		err = s.storeTopologyDescription(ctx, req)
	}
	return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: errcode.OfGroup(err), ErrorMessage: errcode.Message(err)}, nil
}

// storeTopologyDescription stores the encoded form, which needs a fraction of the memory of the structs.
func (s *Server) storeTopologyDescription(ctx context.Context, req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) error {
	encoded, err := wire.AppendMessage(nil, &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{TopologyDescription: req.TopologyDescription})
	if err != nil {
		return errcode.New(kerr.InvalidRequest, err.Error())
	}
	return s.Groups.SetTopologyDescription(ctx, req.Group, req.MemberID, req.TopologyEpoch, bytes.Clone(encoded))
}

// checkNodeTypes rejects the node types that would make a client fail to parse the group's description.
func checkNodeTypes(d *kmsg.TopologyDescription) error {
	const source, processor, sink = 1, 2, 3
	for _, s := range d.Subtopologies {
		for _, n := range s.Nodes {
			if n.NodeType < source || n.NodeType > sink {
				return errcode.New(kerr.InvalidRequest, fmt.Sprintf("node %.100q has the unknown type %d", n.Name, n.NodeType))
			}
		}
	}
	for _, g := range d.GlobalStores {
		if g.Source.NodeType != source || g.Processor.NodeType != processor {
			return errcode.New(kerr.InvalidRequest, "a global store must have a source node and a processor node")
		}
	}
	return nil
}

// decodeTopologyDescription returns a stored description, which may be nil, and its status.
func decodeTopologyDescription(encoded []byte) (*kmsg.StreamsGroupDescribeResponseGroupTopologyDescription, int8) {
	var stored kmsg.StreamsGroupTopologyDescriptionUpdateRequest
	switch {
	case encoded == nil:
		return nil, descriptionNotStored
	case stored.ReadFrom(encoded) != nil:
		return nil, descriptionError
	}
	d := &stored.TopologyDescription
	return &kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{Subtopologies: d.Subtopologies, GlobalStores: d.GlobalStores}, descriptionAvailable
}
