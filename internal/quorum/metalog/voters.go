package metalog

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// configurationOf returns raft's configuration for voter ids. The node id is both raft's server id and its address. The
// network address comes from the VotersRecord or controller.quorum.voters.
func configurationOf(ids []int32) (c raft.Configuration) {
	for _, id := range ids {
		address := AddressOf(id)
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(address), Address: address})
	}
	return c
}

func configurationIn(r *metadata.VotersRecord) raft.Configuration {
	return configurationOf(idsIn(r))
}

// idsOf is the inverse of configurationOf.
func idsOf(c raft.Configuration) (ids []int32) {
	for _, server := range c.Servers {
		if id, err := ParseAddress(server.Address); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

func idsIn(r *metadata.VotersRecord) []int32 {
	ids := make([]int32, 0, len(r.Voters))
	for _, v := range r.Voters {
		ids = append(ids, v.VoterID)
	}
	return ids
}

// sameVoters reports whether two configurations have the same voters.
func sameVoters(a, b raft.Configuration) bool {
	less := func(a, b raft.Server) int { return slices.Compare([]byte(a.ID), []byte(b.ID)) }
	sorted := func(c raft.Configuration) []raft.Server { return slices.SortedFunc(slices.Values(c.Servers), less) }
	return slices.Equal(sorted(a), sorted(b))
}

// recordOf converts a raft configuration to a VotersRecord. The details of each voter come from joining, or else from
// the previous record. It rejects raft's non-voting servers, because Kafka would treat every server in the record as a
// voter.
func recordOf(
	c raft.Configuration, before *metadata.VotersRecord, joining []metadata.VotersRecordVoter,
) (*metadata.VotersRecord, error) {
	known := slices.Clone(joining)
	if before != nil {
		known = append(known, before.Voters...)
	}
	r := new(metadata.VotersRecord)
	for _, server := range c.Servers {
		id, err := ParseAddress(server.Address)
		if err != nil || server.Suffrage != raft.Voter {
			return nil, fmt.Errorf("raft server %s is a %v, which a VotersRecord cannot represent",
				server.ID, server.Suffrage)
		}
		voter := metadata.VotersRecordVoter{
			VoterID:             id,
			KRaftVersionFeature: metadata.KRaftVersionFeature{MaxSupportedVersion: 1},
		}
		if i := slices.IndexFunc(known, func(v metadata.VotersRecordVoter) bool { return v.VoterID == id }); i >= 0 {
			voter = known[i]
		}
		r.Voters = append(r.Voters, voter)
	}
	return r, nil
}

// directoryIn returns the id of a voter's metadata directory, or zero if r does not have the voter.
func directoryIn(r *metadata.VotersRecord, id int32) uuid.UUID {
	s, _ := voterIn(r, id)
	return s.DirectoryID
}

// StageVoters supplies the directory ids and endpoints for the next change of the voters, because raft's configuration
// has only node ids.
func (l *Log) StageVoters(voters ...VoterInfo) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.joining = votersRecord(voters).Voters
}

// SetInitialVoters makes the first batch of a new or restored log store the voters, if this node writes that batch.
// Voters that kafka-storage format has written take precedence. Call it before raft starts.
func (l *Log) SetInitialVoters(voters []VoterInfo) {
	l.initialOffset = l.NextOffset()
	l.initialVoters = l.Voters()
	if l.initialVoters == nil && voters != nil {
		l.initialVoters = votersRecord(voters)
	}
}

// Voter returns the voter with the given id. ok is false if there is none or the voters are static.
func (l *Log) Voter(id int32) (_ VoterInfo, ok bool) { return voterIn(l.Voters(), id) }

// VoterIDs returns the ids of the current voters, whether they are static or stored in the log.
func (l *Log) VoterIDs() []int32 { return idsOf(l.configuration()) }

// StaticVoterIDs returns the ids of the voters that apply while the log stores none.
func (l *Log) StaticVoterIDs() []int32 { return idsOf(l.static) }

// IsOnlyVoter reports whether this node is currently the only voter.
func (l *Log) IsOnlyVoter() bool { return slices.Equal(l.VoterIDs(), []int32{l.nodeID}) }

// adoptBootstrap takes the quorum state from a bootstrap checkpoint, unless the log already has one. It returns the
// state that is in effect before the first entry.
func (l *Log) adoptBootstrap(c checkpointData) kraftState {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.kraft.at(0)
	if s.version == nil && s.voters == nil {
		s = kraftState{version: c.kraftVersion, voters: c.voters, votersOffset: -1}
		l.mu.kraft.startAt(s)
	}
	return s
}

// Voters returns the newest voter set in the log or the snapshot. It returns nil if the voters come from
// controller.quorum.voters.
func (l *Log) Voters() *metadata.VotersRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.kraft.newest().voters
}

// KRaftVersion returns kraft.version. From version 1 on, the voters are stored in the log.
func (l *Log) KRaftVersion() int16 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.kraft.newest().level()
}

// configuration returns the current voters in raft's form.
func (l *Log) configuration() raft.Configuration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.kraft.newest().configuration(l.static)
}

// setOnlyVoter replaces the voters throughout the history. The next LeaderChange batch makes the change durable.
func (l *Log) setOnlyVoter(voters *metadata.VotersRecord) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.mu.kraft {
		l.mu.kraft[i].voters = voters
	}
	l.mu.onlyVoter = voters
}
