package owner

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// Directory follows the tier's prefix in the keys of this package's objects.
	Directory = remote.StatePrefix + "owners/"
	// asideDirectory holds the backups that claims have displaced.
	asideDirectory = remote.StatePrefix + "set-aside/"
)

// An Identity names a cluster in a tier.
type Identity struct {
	History    string    // empty while the controllers are Kafka's or of a release without history IDs
	Generation uuid.UUID // the topic ID of __remote_log_metadata
}

func (id Identity) name() string {
	if id.History == "" {
		return fmt.Sprintf("tier.%v.none", id.Generation)
	}
	return fmt.Sprintf("tier.%v.%x", id.Generation, id.History)
}

// A Key identifies a key pair.
type Key struct {
	ID          string `json:"id"`
	Fingerprint string `json:"fingerprint"`
}

func (k Key) String() string { return fmt.Sprintf("key pair %q (fingerprint %s)", k.ID, k.Fingerprint) }

// A usedKey records that a generation has encrypted with a key pair.
type usedKey struct {
	generation uuid.UUID
	key        Key
}

func (k usedKey) name() string {
	return fmt.Sprintf("key.%v.%s.%x", k.generation, k.key.Fingerprint, k.key.ID)
}

// A fence records that one generation has taken the tier from another.
type fence struct{ replaced, by uuid.UUID }

func (f fence) name() string { return fmt.Sprintf("replaced.%v.%v", f.replaced, f.by) }

// A session identifies a broker process by its registration.
type session struct {
	generation  uuid.UUID
	node        int32
	epoch       int64
	incarnation uuid.UUID
}

func (s session) name() string {
	return fmt.Sprintf("broker.%v.%d.%d.%v", s.generation, s.node, s.epoch, s.incarnation)
}

// A listing is the content of Directory.
type listing struct {
	identities []Identity
	keys       []usedKey
	fences     []fence
	sessions   []session
	objects    map[string]objectstore.Object // by name
}

// add ignores a name that this package does not write. An invalid field leaves a value whose name differs.
func (l *listing) add(name string) {
	fields := append(strings.Split(name, "."), "", "", "", "")
	id := func(i int) uuid.UUID {
		parsed, _ := uuid.Parse(fields[i])
		return parsed
	}
	text := func(i int) string {
		decoded, _ := hex.DecodeString(fields[i])
		return string(decoded)
	}
	number := func(i int) int64 {
		n, _ := strconv.ParseInt(fields[i], 10, 64)
		return n
	}
	identity, key := Identity{text(2), id(1)}, usedKey{id(1), Key{text(3), fields[2]}}
	f, s := fence{id(1), id(2)}, session{id(1), int32(number(2)), number(3), id(4)}
	switch name {
	case identity.name():
		l.identities = append(l.identities, identity)
	case key.name():
		l.keys = append(l.keys, key)
	case f.name():
		l.fences = append(l.fences, f)
	case s.name():
		l.sessions = append(l.sessions, s)
	}
}

func (l *listing) has(name string) bool {
	_, found := l.objects[name]
	return found
}

// generationsOf returns all generations of a cluster. It has several if __remote_log_metadata was recreated.
func (l *listing) generationsOf(id Identity) []uuid.UUID {
	histories, list := []string{id.History}, []uuid.UUID{id.Generation}
	for _, other := range l.identities {
		if other.Generation == id.Generation {
			histories = append(histories, other.History)
		}
	}
	for _, other := range l.identities {
		if other.History != "" && slices.Contains(histories, other.History) && !slices.Contains(list, other.Generation) {
			list = append(list, other.Generation)
		}
	}
	return list
}

// withSuccessors returns the generations of the given clusters, and of all clusters that have replaced one of those.
func (l *listing) withSuccessors(generations []uuid.UUID) (all []uuid.UUID) {
	for queue := slices.Clone(generations); len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		if slices.Contains(all, next) {
			continue
		}
		all = append(all, next)
		queue = append(queue, l.generationsOf(Identity{Generation: next})...)
		for _, f := range l.fences {
			if f.replaced == next {
				queue = append(queue, f.by)
			}
		}
	}
	return all
}

// only returns the part of the listing that is about the given generations.
func (l *listing) only(generations []uuid.UUID) *listing {
	other := func(generation uuid.UUID) bool { return !slices.Contains(generations, generation) }
	return &listing{
		identities: slices.DeleteFunc(slices.Clone(l.identities), func(id Identity) bool { return other(id.Generation) }),
		keys:       slices.DeleteFunc(slices.Clone(l.keys), func(k usedKey) bool { return other(k.generation) }),
		fences:     slices.DeleteFunc(slices.Clone(l.fences), func(f fence) bool { return other(f.replaced) }),
		sessions:   slices.DeleteFunc(slices.Clone(l.sessions), func(s session) bool { return other(s.generation) }),
		objects:    l.objects,
	}
}

func (l *listing) usedKeys() (list []Key) {
	for _, k := range l.keys {
		if !slices.Contains(list, k.key) {
			list = append(list, k.key)
		}
	}
	return list
}
