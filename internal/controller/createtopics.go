package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A NewTopic is a topic to create. A count of -1 selects the default. With Assignments, both counts must be -1.
type NewTopic struct {
	Name              string
	Partitions        int32
	ReplicationFactor int16
	Assignments       []Assignment
	Configs           map[string]*string // nil values are rejected
	ByClient          bool               // false for a topic that a broker creates on first use
}

// An Assignment places one partition on brokers. The first broker is the preferred leader.
type Assignment struct {
	Partition int32
	Brokers   []int32
}

// A CreatedTopic is the result for one NewTopic. If Err is set, only Name is valid.
type CreatedTopic struct {
	Name              string
	ID                uuid.UUID
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string // as set, without defaults
	Defaults          map[string]string // those that the controller has stored on the topic
	Err               error
}

// CreateTopics creates topics and returns one result for each, in order. It returns an error if the whole request is
// rejected or cannot be committed.
func (c *Controller) CreateTopics(ctx context.Context, topics []NewTopic, validateOnly bool) ([]CreatedTopic, error) {
	return c.decideWithinMemory(ctx, validateOnly,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, []CreatedTopic, error) {
			return createTopics(img, topics, g)
		})
}

func createTopics(
	img *metadata.Image, topics []NewTopic, g decisionContext,
) ([]metadata.Record, []CreatedTopic, error) {
	defaults := newTopicDefaults(img, &g.Rules)
	if countPartitions(topics, defaults.partitions) > recordsMax {
		return nil, nil, tooMany()
	}
	var records []metadata.Record
	results := make([]CreatedTopic, len(topics))
	names := newTopicNames(topics)
	if g.IgnoresCase {
		names.foldCase(img)
	}
	var manual manualChoices
	memory := capacity{img: img}
	policy := newTopicPolicy(img, &g.Rules)
	source := g.source()
	place := newPlacer(img, rand.New(source), g.sessions.unwritable()...)
	for i := range topics {
		t := topics[i]
		results[i].Name = t.Name
		if err := cmp.Or(names.check(img, t.Name), checkNotSelected(img, &t)); err != nil {
			results[i].Err = err
			continue
		}
		if len(t.Assignments) == 0 {
			t.Partitions = orDefault(t.Partitions, defaults.partitions)
			t.ReplicationFactor = orDefault(t.ReplicationFactor, defaults.factor)
		}
		created, result, err := createTopic(img, t, uuid.From(source), place, defaults.minISR, &g.Rules)
		if err == nil {
			err = policy.checkCreation(&result)
		}
		if err == nil {
			err = g.checkRoom(t.Name, len(records)+int(result.Partitions))
		}
		if err == nil {
			err = memory.admit(t.Name, created)
		}
		if err == nil {
			err = g.mutations.use(int(result.Partitions))
		}
		if err != nil {
			results[i].Err = err
			continue
		}
		results[i] = result
		names.add(t.Name)
		records = append(records, created...)
		records = append(records, joinDrill(img, t.Name, result.ID, &g)...)
		explicitFactor := len(t.Assignments) > 0 || topics[i].ReplicationFactor != -1
		if !explicitFactor {
			records = append(records, defaults.growLater(t.Name, result.ReplicationFactor)...)
		}
		// The controller must not raise an internal topic's settings that an operator has chosen.
		if t.ByClient && explicitFactor {
			manual.factor(t.Name, int(result.ReplicationFactor))
		}
		if t.ByClient {
			manual.minISR(t.Name, result.Configs[minISRKey])
		}
	}
	return append(records, manual.records(img, &g.Rules)...), results, nil
}

func orDefault[T int16 | int32](v, def T) T {
	if v == -1 {
		return def
	}
	return v
}

// countPartitions returns the total number of partitions requested. Invalid counts contribute nothing.
func countPartitions(topics []NewTopic, defaultPartitions int32) (n int64) {
	for i := range topics {
		switch t := &topics[i]; {
		case len(t.Assignments) > 0:
			n += int64(len(t.Assignments))
		case t.Partitions == -1:
			n += int64(defaultPartitions)
		default:
			n += int64(max(t.Partitions, 0))
		}
	}
	return n
}

// topicNames checks the names of one request against each other and the Image.
type topicNames struct {
	count   map[string]int    // occurrences of each name in the request
	created map[string]string // collision key to name, of the topics accepted so far
	folded  map[string]string // lower-case name to name, of existing and accepted topics; nil if case matters
}

func newTopicNames(topics []NewTopic) topicNames {
	n := topicNames{count: make(map[string]int, len(topics)), created: make(map[string]string, len(topics))}
	for i := range topics {
		n.count[topics[i].Name]++
	}
	return n
}

// foldCase makes check reject names that differ from another topic's only in case.
func (n *topicNames) foldCase(img *metadata.Image) {
	n.folded = make(map[string]string, img.NumTopics())
	for t := range img.Topics() {
		key := strings.ToLower(t.Name)
		n.folded[key] = max(n.folded[key], t.Name) // independent of the order, if several such topics exist
	}
}

// add records a topic that was accepted.
func (n topicNames) add(name string) {
	n.created[topic.CollisionKey(name)] = name
	if n.folded != nil {
		n.folded[strings.ToLower(name)] = name
	}
}

func (n topicNames) check(img *metadata.Image, name string) error {
	switch {
	case n.count[name] > 1:
		return reject(InvalidRequest, "Duplicate topic name.")
	case name == topic.ClusterMetadata:
		return reject(InvalidRequest,
			"Creation of internal topic %s is prohibited. It is reserved for the metadata log.", name)
	case img.Topic(name) != nil:
		return reject(TopicAlreadyExists, "Topic '%s' already exists.", name)
	}
	if err := topic.ValidateName(name); err != nil {
		return reject(InvalidTopic, "Topic name is invalid: %s", whyInvalid(name))
	}
	other := img.CollidingTopic(name)
	if other == "" {
		other = n.created[topic.CollisionKey(name)]
	}
	if other != "" {
		return reject(InvalidTopic,
			"Topic '%s' collides with existing topic: %s (metric names treat '.' and '_' as the same character)",
			name, other)
	}
	if other := n.folded[strings.ToLower(name)]; other != "" {
		return reject(InvalidTopic,
			"Topic '%s' collides with existing topic: %s (the file system of the log directories ignores case)",
			name, other)
	}
	return nil
}

// createTopic returns the records for one topic whose name has been validated.
func createTopic(
	img *metadata.Image, t NewTopic, id uuid.UUID, place *placer, minISR minISRDefault, rules *Rules,
) ([]metadata.Record, CreatedTopic, error) {
	configs, err := newTopicConfigs(t, rules)
	if err == nil {
		err = checkSchemaValidation(img, nil, configs)
	}
	if err != nil {
		return nil, CreatedTopic{}, err
	}
	assignments, err := assign(t, place)
	if err != nil {
		return nil, CreatedTopic{}, err
	}
	records := make([]metadata.Record, 0, 1+len(configs)+len(assignments))
	records = append(records, &metadata.TopicRecord{Name: t.Name, TopicID: id})
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		value := configs[key]
		records = append(records, &metadata.ConfigRecord{
			ResourceType: metadata.ResourceTopic,
			ResourceName: t.Name,
			Name:         key,
			Value:        &value,
		})
	}
	var defaults map[string]string
	if r := minISR.ofNewTopic(t.Name, len(assignments[0])); r != nil && configs[minISRKey] == "" {
		records = append(records, r)
		if r.Value != nil {
			defaults = map[string]string{minISRKey: *r.Value}
		}
	}
	for n, brokers := range assignments {
		r, err := place.partition(id, int32(n), brokers)
		if err != nil {
			return nil, CreatedTopic{}, err
		}
		records = append(records, r)
	}
	return records, CreatedTopic{
		Name:              t.Name,
		ID:                id,
		Partitions:        int32(len(assignments)),
		ReplicationFactor: int16(len(assignments[0])),
		Configs:           configs,
		Defaults:          defaults,
	}, nil
}

func newTopicConfigs(t NewTopic, rules *Rules) (map[string]string, error) {
	configs := make(map[string]string, len(t.Configs))
	var null []string
	for key, value := range t.Configs {
		if value == nil {
			null = append(null, key)
			continue
		}
		configs[key] = *value
	}
	if len(null) > 0 {
		slices.Sort(null)
		return nil, reject(InvalidConfig, "Null value not supported for topic configs: %s", strings.Join(null, ","))
	}
	if err := cmp.Or(rules.validate(topicResource(t.Name), configs), checkValueSizes(nil, configs)); err != nil {
		return nil, err
	}
	return configs, nil
}

// assign returns the brokers of each partition. The caller has already replaced counts of -1 with the defaults.
func assign(t NewTopic, place *placer) ([][]int32, error) {
	switch {
	case len(t.Assignments) == 0 && t.ReplicationFactor < 1:
		return nil, reject(InvalidReplicationFactor,
			"Replication factor must be larger than 0, or -1 to use the default value. The request has %d.",
			t.ReplicationFactor)
	case len(t.Assignments) == 0 && t.Partitions < 1:
		return nil, reject(InvalidPartitions,
			"Number of partitions was set to an invalid non-positive value. The request has %d; use at least 1, or -1 for the default.",
			t.Partitions)
	case len(t.Assignments) == 0:
		return place.choose(0, int(t.Partitions), int(t.ReplicationFactor))
	case t.ReplicationFactor != -1:
		return nil, reject(InvalidRequest,
			"A manual partition assignment was specified, but replication factor was not set to -1. The request has %d.",
			t.ReplicationFactor)
	case t.Partitions != -1:
		return nil, reject(InvalidRequest,
			"A manual partition assignment was specified, but numPartitions was not set to -1. The request has %d.",
			t.Partitions)
	}
	assignments := make([][]int32, len(t.Assignments))
	for _, a := range t.Assignments {
		switch {
		case a.Partition < 0 || int(a.Partition) >= len(assignments):
			return nil, reject(InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		case assignments[a.Partition] != nil:
			return nil, reject(InvalidReplicaAssignment, "Found multiple manual partition assignments for partition %d",
				a.Partition)
		}
		if err := place.checkManual(a.Brokers, len(t.Assignments[0].Brokers)); err != nil {
			return nil, err
		}
		assignments[a.Partition] = a.Brokers
	}
	return assignments, nil
}

// checkRoom rejects new partitions whose metadata records would use the disk space that elections and deletions need.
// count includes the records that the request has produced so far. Internal topics are exempt, because consumers need
// them.
func (r *Rules) checkRoom(name string, count int) error {
	if r.HasRoomForPartitions == nil || topic.IsBrokerState(name) || r.HasRoomForPartitions(count) {
		return nil
	}
	return reject(PolicyViolation,
		"cannot create the partitions of topic %s: the disk of the active controller's metadata log is full; free space, enlarge the disk or delete a topic",
		name)
}

// whyInvalid gives Kafka's reason for a name that topic.ValidateName rejects.
func whyInvalid(name string) string {
	switch {
	case name == "":
		return "the empty string is not allowed"
	case name == "." || name == "..":
		return fmt.Sprintf("'%s' is not allowed", name)
	case len(name) > topic.NameLengthMax:
		return fmt.Sprintf("the length of '%s' is longer than the max allowed length %d",
			escaped(name), topic.NameLengthMax)
	}
	return fmt.Sprintf("'%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'",
		escaped(name))
}

// escaped returns the beginning of a client's text, without characters that a terminal or a log would interpret.
func escaped(text string) string {
	quoted := fmt.Sprintf("%.250q", text)
	return quoted[1 : len(quoted)-1]
}
