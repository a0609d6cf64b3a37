package controller

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A single node has no use for eligible leader replicas, so its cluster begins without them. This file enables them
// when it grows. The origin of the feature's name among the cluster-wide configs tells such a cluster from one whose
// operator keeps them disabled.

// enableELRLater returns the record with which the only node of a cluster asks for the feature once it has grown.
func enableELRLater(img *metadata.Image) []metadata.Record {
	supported := img.Feature(metadata.MetadataVersion) >= metadata.Level4_0IV1
	undecided := img.Origin(clusterDefaults, metadata.ELRVersion) == metadata.OriginUnknown
	if !supported || !undecided || img.Feature(metadata.ELRVersion) > 0 {
		return nil
	}
	return []metadata.Record{elrOrigin(metadata.OriginDefault)}
}

// keepELRLevel returns the record after which the controller leaves the level that an operator requests as it is.
func keepELRLevel(img *metadata.Image, level int16) []metadata.Record {
	if level > 0 && !followsDefault(img, clusterDefaults, metadata.ELRVersion) {
		return nil
	}
	return []metadata.Record{elrOrigin(metadata.OriginRequest)}
}

func elrOrigin(origin int8) metadata.Record {
	return &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: metadata.ELRVersion, Origin: origin}
}

// enableELRAfterGrowth is the upkeep step that enables the feature in a cluster that has grown from a single node.
func enableELRAfterGrowth(img *metadata.Image, rules *Rules) []metadata.Record {
	wanted := followsDefault(img, clusterDefaults, metadata.ELRVersion) && len(img.Brokers()) > 1
	if !wanted || !knowsFiles(img) {
		return nil
	}
	voters := Voters{IDs: slices.Sorted(maps.Keys(img.Controllers()))}
	if findUnsupported(img, FeatureUpdate{Name: metadata.ELRVersion, Level: 1}, voters) != "" {
		return nil
	}
	return append(enableELR(img, rules), elrOrigin(metadata.OriginUnknown))
}
