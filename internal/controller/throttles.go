package controller

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A command that moves replicas throttles them with Kafka's configs, and may not live to undo that. It therefore marks
// its change as temporary. The controller stores what the operator had set, in the same batch, and puts it back after
// the moves.

// MovesResource holds the temporary throttles and the drained brokers.
var MovesResource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.MovesBroker}

// The configs that can be temporary, besides those that self-repair uses too.
const (
	leaderReplicasKey = "leader.replication.throttled.replicas"
	leaderRateKey     = "leader.replication.throttled.rate"
	dirRateKey        = "replica.alter.log.dirs.io.max.bytes.per.second"
)

// A temporaryThrottle is a broker's rate or a topic's list of throttled replicas, while a command's change to it lasts.
type temporaryThrottle struct {
	Broker string  `json:"broker,omitempty"` // for a rate
	Topic  topicID `json:"topic,omitzero"`   // for a list
	Key    string  `json:"key"`
	Own    *string `json:"own"`            // what the operator has set, or nil
	Rate   string  `json:"rate,omitempty"` // what the command has set
	// SetMs makes the entry change with each command, which restarts the wait for its moves.
	SetMs int64 `json:"set"`
}

var throttleTable = metadata.Table[temporaryThrottle]{Resource: MovesResource, Prefix: extension.TemporaryKeyPrefix}

// throttleOf returns the entry for a config without its values. ok is false unless the config is a throttle.
func throttleOf(img *metadata.Image, r metadata.ConfigResource, key string) (t temporaryThrottle, ok bool) {
	switch key {
	case leaderReplicasKey, throttledReplicasKey:
		if topic := img.Topic(r.Name); r.Type == metadata.ResourceTopic && topic != nil {
			return temporaryThrottle{Topic: topicID(topic.ID), Key: key}, true
		}
	case leaderRateKey, ThrottledRateKey, dirRateKey:
		return temporaryThrottle{Broker: r.Name, Key: key}, r.Type == metadata.ResourceBroker && r.Name != ""
	}
	return t, false
}

func (t *temporaryThrottle) isList() bool { return t.Broker == "" }

func (t *temporaryThrottle) storedKey() string {
	if t.isList() {
		return extension.TemporaryKeyPrefix + uuid.UUID(t.Topic).String() + "." + t.Key
	}
	return extension.TemporaryKeyPrefix + t.Broker + "." + t.Key
}

// lasting returns what stays of the config's present value when the throttle ends, or nil if the config is deleted
// then.
func (t *temporaryThrottle) lasting(now *string) *string {
	switch {
	case now == nil:
		return nil
	case !t.isList() && *now == t.Rate:
		return t.Own
	case !t.isList():
		return now // an operator has set it through a controller that knows no temporary throttles
	}
	own := itemsOf(t.Own)
	kept := slices.DeleteFunc(splitList(*now), func(item string) bool { return !slices.Contains(own, item) })
	wasEmpty := t.Own != nil && len(own) == 0
	if len(kept) == 0 && !wasEmpty {
		return nil
	}
	return new(strings.Join(kept, ","))
}

func itemsOf(list *string) []string {
	if list == nil {
		return nil
	}
	return splitList(*list)
}

func sameValue(a, b *string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

func configValue(img *metadata.Image, r metadata.ConfigResource, key string) *string {
	if value, set := img.Configs(r)[key]; set {
		return &value
	}
	return nil
}

// trackThrottles returns the records that keep the temporary throttles in step with a client's changes to one resource.
func trackThrottles(
	img *metadata.Image, r AlterConfig, changed []metadata.Record, now time.Time,
) (records []metadata.Record, _ error) {
	for _, record := range changed {
		c := record.(*metadata.ConfigRecord)
		t, isThrottle := throttleOf(img, r.Resource, c.Name)
		if !isThrottle {
			continue
		}
		before := configValue(img, r.Resource, c.Name)
		stored := throttleTable.Get(img, t.storedKey())
		t.Own = before
		t.SetMs = now.UnixMilli()
		if stored != nil {
			t.Own = stored.lasting(before)
		}
		switch {
		case r.Temporary && !t.isList() && c.Value != nil:
			t.Rate = *c.Value
		case r.Temporary:
		case t.isList():
			// An operator's change to a list may repeat the command's entries, so only its additions last.
			t.Own = withAdditions(t.Own, before, c.Value)
		default:
			t.Own = c.Value
		}
		text := ""
		tracked := r.Temporary || stored != nil
		// The entry is needed only while the end of the throttle would change the config.
		if tracked && !sameValue(t.lasting(c.Value), c.Value) {
			encoded, _ := json.Marshal(t) // cannot fail for this type
			text = string(encoded)
		}
		if len(text) > textMax {
			return nil, reject(InvalidConfig,
				"%s of %s is too long to be restored after the moves: shorten it, or move without a throttle",
				c.Name, r.Resource.Name)
		}
		if text != "" || stored != nil {
			records = append(records, setConfig(MovesResource, t.storedKey(), text))
		}
	}
	return records, nil
}

// withAdditions returns an operator's list of throttled replicas together with what a change from before to after has
// added.
func withAdditions(own, before, after *string) *string {
	earlier := itemsOf(before)
	added := slices.DeleteFunc(itemsOf(after), func(item string) bool { return slices.Contains(earlier, item) })
	if len(added) == 0 {
		return own
	}
	return new(strings.Join(append(itemsOf(own), added...), ","))
}

// ReassignmentThrottles returns the stored entries of the temporary throttles that wait for the reassignments to end.
func ReassignmentThrottles(img *metadata.Image) map[string]string {
	entries := maps.Clone(img.Configs(MovesResource))
	maps.DeleteFunc(entries, func(key, _ string) bool { return !endsWithReassignments(key) })
	return entries
}

func endsWithReassignments(storedKey string) bool {
	return strings.HasPrefix(storedKey, extension.TemporaryKeyPrefix) && !strings.HasSuffix(storedKey, dirRateKey)
}

// DirThrottle returns the stored entry of a broker's temporary throttle for moves between its log directories, if it
// has one.
func DirThrottle(img *metadata.Image, broker string) map[string]string {
	key := (&temporaryThrottle{Broker: broker, Key: dirRateKey}).storedKey()
	if text := img.Configs(MovesResource)[key]; text != "" {
		return map[string]string{key: text}
	}
	return nil
}

// HasOperatorMoves reports whether a reassignment runs that self-repair has not started. Self-repair has a throttle of
// its own.
func HasOperatorMoves(img *metadata.Image) bool {
	state := loadRepairState(img)
	return state.otherReassignments(img) > 0
}

// EndThrottles gives configs the values back that they had before a command made them temporary, and returns their
// number. It may leave some for a later call.
func (c *Controller) EndThrottles(ctx context.Context, end extension.EndThrottles) (int, error) {
	return c.decide(ctx, false, func(img *metadata.Image, _ decisionContext) ([]metadata.Record, int, error) {
		records, ended := endThrottles(img, end)
		return records, ended, nil
	})
}

func endThrottles(img *metadata.Image, end extension.EndThrottles) (records []metadata.Record, ended int) {
	moving := HasOperatorMoves(img)
	for _, key := range slices.Sorted(maps.Keys(end.Entries)) {
		t := throttleTable.Get(img, key)
		isThrottle := t != nil && strings.HasPrefix(key, extension.TemporaryKeyPrefix)
		// A changed entry belongs to a later command, whose moves may not have started yet.
		if !isThrottle || img.Configs(MovesResource)[key] != end.Entries[key] {
			continue
		}
		// A reassignment may have started since the caller looked.
		if moving && endsWithReassignments(key) {
			continue
		}
		// A throttle takes up to two records, which must be in the same batch.
		if len(records)+2 > recordsMax {
			break
		}
		records = append(append(records, t.undo(img)...), setConfig(MovesResource, key, ""))
		ended++
	}
	return records, ended
}

// undo returns the record that takes the command's change back, if anything of it is left.
func (t *temporaryThrottle) undo(img *metadata.Image) []metadata.Record {
	r := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: t.Broker}
	if t.isList() {
		topic := img.TopicByID(uuid.UUID(t.Topic))
		if topic == nil {
			return nil
		}
		r = metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic.Name}
	}
	now := configValue(img, r, t.Key)
	lasting := t.lasting(now)
	if sameValue(lasting, now) {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{
		ResourceType: r.Type,
		ResourceName: r.Name,
		Name:         t.Key,
		Value:        lasting,
	}}
}
