package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Self-repair forgets the moves of a deleted topic. If an undelete brought them back, they would count as an operator's
// reassignments, which stop self-repair, and their throttles would stay forever.

// endMovesIn ends the moves of a topic in the details that are stored at its deletion, and removes their throttles
// there.
func (s *repairState) endMovesIn(d *undeletestate.Details, img *metadata.Image, deleted uuid.UUID) {
	for _, m := range s.Moves {
		if m.id().topic != deleted {
			continue
		}
		if m.Listed {
			d.Configs = maps.Clone(d.Configs)
			rest := slices.DeleteFunc(splitList(d.Configs[throttledReplicasKey]), func(entry string) bool {
				return entry == m.throttleEntry()
			})
			delete(d.Configs, throttledReplicasKey)
			if len(rest) > 0 {
				d.Configs[throttledReplicasKey] = strings.Join(rest, ",")
			}
		}
		_, p := m.find(img)
		if !m.runsOn(p) {
			continue
		}
		if replicas := m.replicasAtEnd(img, p); replicas != nil {
			stored := &d.Partitions[m.Partition]
			stored.Replicas = replicas
			stored.Adding = nil
			stored.Removing = nil
			stored.Complete = include(stored.Complete, replicas)
		}
	}
}

// forgetMoves returns the record that removes the moves of a topic that is undeleted before self-repair has noticed its
// deletion. Self-repair would otherwise conclude that an operator has cancelled them.
func forgetMoves(img *metadata.Image, id uuid.UUID) ([]metadata.Record, error) {
	s := loadRepairState(img)
	before := len(s.Moves)
	s.Moves = slices.DeleteFunc(s.Moves, func(m repairMove) bool { return m.id().topic == id })
	if len(s.Moves) == before {
		return nil, nil
	}
	text, err := s.encode()
	return []metadata.Record{setConfig(clusterDefaults, selfrepair.StateKey, text)}, err
}
