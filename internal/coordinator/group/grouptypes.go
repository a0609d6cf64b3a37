package group

import (
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
)

// The group types, as ListGroups reports them.
const (
	typeClassic  = "classic"
	typeConsumer = "consumer"
	typeShare    = "share"
	typeStreams  = "streams"
)

// A groupType describes a type of group other than classic.
type groupType struct {
	name  string
	empty func(id string) epochMembership // returns a group that has no records yet
}

// typeOfKey returns the type of group that has records with keys of type k. Its name is empty if there is none.
func typeOfKey(k keyType) groupType {
	switch {
	case consumer.IsKeyType(int16(k)):
		return groupType{typeConsumer, newConsumerGroup}
	case sharegroup.IsKeyType(int16(k)):
		return groupType{typeShare, newShareGroup}
	case streams.IsKeyType(int16(k)):
		return groupType{typeStreams, newStreamsGroup}
	}
	return groupType{}
}
