package quota

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Kind is what a quota bounds.
type Kind int

// The kinds, with what is recorded. All before Connection are of users and client ids.
const (
	Produce    Kind = iota // bytes of requests
	Fetch                  // bytes of answers
	Request                // nanoseconds of work
	Mutation               // partitions that are created or deleted
	Connection             // connections of an address
	kinds
)

var keys = [kinds]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}

// KindOf returns the kind that has a key.
func KindOf(key string) (k Kind, ok bool) {
	k = Kind(slices.Index(keys[:], key))
	return k, k >= 0
}

// String returns the key.
func (k Kind) String() string { return keys[k] }

// unit is how much may be recorded a second under a quota of 1.
func (k Kind) unit() float64 {
	if k == Request {
		return 1e9 / 100
	}
	return 1
}

// The types of the parts of an entity.
const (
	User     = "user"
	ClientID = "client-id"
	IP       = "ip"
)

// An Entity is who has a bound, or a sensor.
type Entity struct{ User, ClientID, IP Name }

// A Name is a part of an entity. The zero value is one that it does not have.
type Name struct {
	Text             string
	given, isDefault bool
}

var defaultName = Name{Text: "<default>", given: true, isDefault: true}

func named(text string) Name { return Name{Text: text, given: true} }

// or returns who a default stands for.
func (n Name) or(own Name) Name {
	if n.isDefault {
		return own
	}
	return n
}

// EntityOf returns the entity that records name so.
func EntityOf(parts []metadata.EntityData) (e Entity) {
	for _, part := range parts {
		name := defaultName
		if part.EntityName != nil {
			name = named(*part.EntityName)
		}
		switch part.EntityType {
		case User:
			e.User = name
		case ClientID:
			e.ClientID = name
		case IP:
			e.IP = name
		}
	}
	return e
}

// String is as in: user "alice", default client-id.
func (e Entity) String() string {
	var parts []string
	for i, n := range []Name{e.User, e.ClientID, e.IP} {
		switch of := []string{User, ClientID, IP}[i]; {
		case n.isDefault:
			parts = append(parts, "default "+of)
		case n.given:
			parts = append(parts, of+" "+strconv.Quote(n.Text))
		}
	}
	return strings.Join(parts, ", ")
}

// precedence lists the entities that a user's client belongs to, the strongest first.
func precedence(user, client Name) [8]Entity {
	return [...]Entity{
		{User: user, ClientID: client}, {User: user, ClientID: defaultName}, {User: user},
		{User: defaultName, ClientID: client}, {User: defaultName, ClientID: defaultName}, {User: defaultName},
		{ClientID: client}, {ClientID: defaultName},
	}
}
