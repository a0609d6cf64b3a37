package controller

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A ConfigOp is an operation on one configuration key.
type ConfigOp int8

// The operations of IncrementalAlterConfigs, with Kafka's numbers.
const (
	ConfigSet      ConfigOp = 0
	ConfigDelete   ConfigOp = 1 // resets the key to its default
	ConfigAppend   ConfigOp = 2 // adds missing items to a list
	ConfigSubtract ConfigOp = 3 // removes items from a list
)

// A ConfigChange changes one key.
type ConfigChange struct {
	Key   string
	Op    ConfigOp
	Value *string // unused for ConfigDelete
}

// An AlterConfig changes keys of one resource. With Replace, keys that it does not name are reset to their defaults
// (AlterConfigs). Otherwise they are kept (IncrementalAlterConfigs).
type AlterConfig struct {
	Resource metadata.ConfigResource
	Replace  bool
	Changes  []ConfigChange
	Direct   bool // the request came to the controller listener, so no broker has checked it

	Temporary bool // the throttles among the changes end with the running moves
}

// AlterConfigs changes configurations and returns one error (or nil) for each resource, in order. The changes to one
// resource are atomic.
func (c *Controller) AlterConfigs(ctx context.Context, resources []AlterConfig, validateOnly bool) ([]error, error) {
	return c.decideWithinMemory(ctx, validateOnly,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
			return alterConfigs(img, resources, g)
		})
}

func alterConfigs(img *metadata.Image, resources []AlterConfig, g decisionContext) ([]metadata.Record, []error, error) {
	var records []metadata.Record
	results := make([]error, len(resources))
	count := make(map[metadata.ConfigResource]int, len(resources))
	for _, r := range resources {
		count[r.Resource]++
	}
	var manual manualChoices
	policy := newTopicPolicy(img, &g.Rules)
	for i, r := range resources {
		if count[r.Resource] > 1 {
			results[i] = reject(InvalidRequest, "Each resource must appear at most once.")
			continue
		}
		changed, err := alterConfig(img, r, &g.Rules)
		if err == nil {
			err = policy.checkConfigs(r.Resource, changed)
		}
		var tracked []metadata.Record
		if err == nil {
			tracked, err = trackThrottles(img, r, changed, g.now)
		}
		results[i] = err
		if err != nil {
			continue
		}
		markClusterMinISR(img, r, changed)
		overrides, err := overrideRecords(img, r.Resource, changed, &g)
		if err != nil {
			return nil, nil, err
		}
		records = append(records,
			slices.Concat(changed, tracked, overrides, localGroupConfigs(img, r.Resource, changed))...)
	}
	for _, r := range records {
		c := r.(*metadata.ConfigRecord)
		setsTopicMinISR := c.ResourceType == metadata.ResourceTopic && c.Name == minISRKey && c.Value != nil
		// Without this, raiseInternalMinISRs would undo an operator's lower value.
		if setsTopicMinISR {
			manual.minISR(c.ResourceName, *c.Value)
		}
	}
	records, err := withMissingOverrides(img, records, &g.Rules)
	if err != nil {
		return nil, nil, err
	}
	records, err = withDefaultMinISRs(img, records, &g.Rules)
	return append(records, manual.records(img, &g.Rules)...), results, err
}

// chosenConfigs returns the configs of a resource as requests see them: without the defaults that the controller has
// stored on a topic.
func chosenConfigs(img *metadata.Image, r metadata.ConfigResource) map[string]string {
	if r.Type != metadata.ResourceTopic {
		return img.Configs(r)
	}
	chosen, _ := img.SplitTopicConfigs(r.Name)
	return chosen
}

// configuredTopics returns the topics for which records change one of the keys. all means that they change it for
// brokers.
func configuredTopics(records []metadata.Record, keys ...string) (names []string, all bool) {
	for _, r := range records {
		switch c, isConfig := r.(*metadata.ConfigRecord); {
		case !isConfig || !slices.Contains(keys, c.Name):
		case c.ResourceType == metadata.ResourceTopic:
			names = append(names, c.ResourceName)
		default:
			all = true
		}
	}
	slices.Sort(names)
	return slices.Compact(names), all
}

// configuredPartitions returns the partition changes that follow from configuration changes. The ELR (KIP-966) depends
// on min.insync.replicas, and unclean.leader.election.enable gives leaderless partitions a leader.
func configuredPartitions(img *metadata.Image, configs []metadata.Record, rules *Rules) ([]metadata.Record, error) {
	names, all := configuredTopics(configs, minISRKey, uncleanElectionKey)
	if len(names) == 0 && !all {
		return nil, nil
	}
	after, _, err := img.Apply(configs, img.Offset, img.Epoch)
	if err != nil {
		return nil, err
	}
	if all {
		names = after.TopicNames()
	}
	changes := newPartitionChanges(after, rules, nil)
	return changes.each(after.PartitionsIn(names...), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		// These configs can only clear an ELR or allow an election.
		if len(p.ELR) == 0 && p.Leader != metadata.NoLeader {
			return nil
		}
		return changes.of(t, p)
	}), nil
}

const uncleanElectionKey = "unclean.leader.election.enable"

// changesUncleanElection reports whether records set or remove unclean.leader.election.enable.
func changesUncleanElection(records []metadata.Record) bool {
	return slices.ContainsFunc(records, func(r metadata.Record) bool {
		c, ok := r.(*metadata.ConfigRecord)
		return ok && c.Name == uncleanElectionKey
	})
}

// validate calls ValidateConfigs. Its errors become INVALID_CONFIG unless they already have a Kind.
func (o *Rules) validate(r metadata.ConfigResource, configs map[string]string) error {
	err := o.ValidateConfigs(r, configs)
	if err == nil || KindOf(err) != "" {
		return err
	}
	return reject(InvalidConfig, "%v", err)
}

// checkTopicChange enforces the rules that depend on a topic's previous configs.
func checkTopicChange(img *metadata.Image, r metadata.ConfigResource, before, after map[string]string) error {
	if r.Type != metadata.ResourceTopic {
		return nil
	}
	if err := config.ValidateTopicChange(before, after); err != nil {
		return reject(InvalidConfig, "%v", err)
	}
	return cmp.Or(checkSchemaValidation(img, before, after), checkMirrorTiering(img, r.Name, after))
}

// CheckConfig returns the configs that a resource would have after a change, or the error with which a controller with
// these rules would reject it.
func (o *Rules) CheckConfig(img *metadata.Image, r AlterConfig) (map[string]string, error) {
	records, err := alterConfig(img, r, o)
	if err == nil {
		img, _, err = img.Apply(records, img.Offset, img.Epoch)
	}
	if err != nil {
		return nil, err
	}
	return chosenConfigs(img, r.Resource), nil
}

func alterConfig(img *metadata.Image, r AlterConfig, rules *Rules) ([]metadata.Record, error) {
	if err := checkResource(img, r.Resource, rules); err != nil {
		return nil, err
	}
	before := chosenConfigs(img, r.Resource)
	after := map[string]string{}
	touched := map[string]bool{}
	if !r.Replace {
		maps.Copy(after, before)
	}
	for _, change := range r.Changes {
		if touched[change.Key] {
			return nil, reject(InvalidRequest, "Error due to duplicate config keys: %s", change.Key)
		}
		touched[change.Key] = true
		if err := applyChange(after, r.Resource, change, rules); err != nil {
			return nil, err
		}
	}
	// keepRepairState modifies after, so it must come before the checks.
	err := cmp.Or(
		keepRepairState(r, before, after),
		checkCordoned(r, before, after),
		rules.validate(r.Resource, after),
		checkTopicChange(img, r.Resource, before, after),
	)
	if err != nil {
		return nil, err
	}
	err = cmp.Or(
		checkCordonSupported(img, r.Resource, after, touched),
		checkMinISR(img, r.Resource, after),
		checkValueSizes(before, after),
	)
	if err != nil {
		return nil, UnsupportedConfigError{err}
	}
	if r.Replace {
		for key := range before {
			touched[key] = true
		}
	}
	return configRecords(r.Resource, before, after, touched), nil
}

// An UnsupportedConfigError rejects a change that the key's type, the feature levels or the metadata records do not
// allow, although the value is valid.
type UnsupportedConfigError struct{ error }

// Unwrap returns the *Error.
func (e UnsupportedConfigError) Unwrap() error { return e.error }

// checkValueSizes rejects values that neither Kafka nor its clients could read. Such a value that is already stored may
// shrink.
func checkValueSizes(before, after map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(after)) {
		if size := len(after[key]); size > max(textMax, len(before[key])) {
			return reject(InvalidConfig, "the value of %s has %d bytes: want at most %d", key, size, textMax)
		}
	}
	return nil
}

// applyChange changes one key of after.
func applyChange(after map[string]string, r metadata.ConfigResource, c ConfigChange, rules *Rules) error {
	switch {
	case c.Op == ConfigDelete:
		delete(after, c.Key)
		return nil
	case c.Op < ConfigSet || c.Op > ConfigSubtract:
		return reject(InvalidRequest, "operation %d on key %s: want 0 (set), 1 (delete), 2 (append) or 3 (subtract)",
			c.Op, c.Key)
	case c.Value == nil:
		return reject(InvalidRequest, "Null value not supported for : %s (delete the key to reset it)", c.Key)
	case c.Op == ConfigSet:
		after[c.Key] = *c.Value
		return nil
	}
	current, isList := rules.ListConfig(r, c.Key)
	if !isList {
		operation := "APPEND"
		if c.Op == ConfigSubtract {
			operation = "SUBTRACT"
		}
		return UnsupportedConfigError{
			reject(InvalidConfig, "Can't %s to key %s because its type is not LIST.", operation, c.Key),
		}
	}
	if set, ok := after[c.Key]; ok {
		current = set
	}
	items := splitList(current)
	for _, item := range splitList(*c.Value) {
		at := slices.Index(items, item)
		switch {
		case c.Op == ConfigAppend && at < 0:
			items = append(items, item)
		case c.Op == ConfigSubtract && at >= 0:
			items = slices.Delete(items, at, at+1)
		}
	}
	after[c.Key] = strings.Join(items, ",")
	return nil
}

// splitList splits a value of list type; the empty string is the empty list.
func splitList(value string) []string {
	var items []string
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// configRecords returns a record for each touched key, even if its value is unchanged. Setting a key again makes
// brokers reload the file that it names (KAFKA-14136).
func configRecords(
	r metadata.ConfigResource, before, after map[string]string, touched map[string]bool,
) []metadata.Record {
	var records []metadata.Record
	for _, key := range slices.Sorted(maps.Keys(touched)) {
		record := &metadata.ConfigRecord{ResourceType: r.Type, ResourceName: r.Name, Name: key}
		if value, ok := after[key]; ok {
			record.Value = &value
		} else if _, was := before[key]; !was {
			continue
		}
		records = append(records, record)
	}
	return records
}

// CordonedKey names the log directories of a broker that take no new replicas. (KIP-1066)
const CordonedKey = "cordoned.log.dirs"

// checkCordonSupported rejects a cordon that the metadata.version cannot store in the broker's registration, because
// the controller would keep placing replicas there. A value that is already stored can be removed, and blocks no other
// key.
func checkCordonSupported(
	img *metadata.Image, r metadata.ConfigResource, after map[string]string, touched map[string]bool,
) error {
	_, stored := img.Configs(r)[CordonedKey]
	removes := stored && len(splitList(after[CordonedKey])) == 0
	cordons := r.Type == metadata.ResourceBroker && touched[CordonedKey] && !removes
	if level := img.Feature(metadata.MetadataVersion); cordons && !metadata.SupportsCordonedDirs(level) {
		return reject(InvalidConfig,
			"%s cannot be set because it requires %s >= 4.3-IV0 (%d), but the cluster has %d; upgrade the feature first",
			CordonedKey, metadata.MetadataVersion, metadata.Level4_3IV0, level)
	}
	return nil
}

// checkCordoned rejects cordoning a directory that the broker has not validated. Uncordoning needs no broker.
func checkCordoned(r AlterConfig, before, after map[string]string) error {
	if !r.Direct || r.Resource.Type != metadata.ResourceBroker {
		return nil
	}
	cordoned := splitList(before[CordonedKey])
	for _, dir := range splitList(after[CordonedKey]) {
		if !slices.Contains(cordoned, dir) {
			return reject(InvalidConfig,
				"%s: only the broker can check %q, so send the request to it (--bootstrap-server); a controller only removes entries",
				CordonedKey, dir)
		}
	}
	return nil
}

// checkResource rejects resources that do not exist. Resources of type BROKER also hold the configs of dedicated
// controllers.
func checkResource(img *metadata.Image, r metadata.ConfigResource, rules *Rules) error {
	switch r.Type {
	case metadata.ResourceTopic:
		if img.Topic(r.Name) == nil {
			return unknownTopic(r.Name)
		}
	case metadata.ResourceBroker:
		if r.Name == "" {
			return nil
		}
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return reject(InvalidRequest, "broker %q: want a broker id, or an empty name for the cluster-wide default",
				r.Name)
		}
		node := int32(id)
		registered := img.Broker(node) != nil || img.Controllers()[node] != nil
		// A controller may not have registered yet, and cannot below metadata.version 3.7.
		if !registered && !slices.Contains(rules.Controllers, node) {
			return reject(BrokerIDNotRegistered, "node %d is not registered as a broker or a controller", id)
		}
	case metadata.ResourceClientMetrics, metadata.ResourceGroup:
		if r.Name == "" {
			return reject(InvalidRequest, "resource type %d has no cluster-wide default: name a resource", r.Type)
		}
	default:
		return reject(InvalidRequest, "resources of type %d have no configs", r.Type)
	}
	return nil
}
