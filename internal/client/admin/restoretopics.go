package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// A TopicRestore says which topics of a backup to create in a running cluster.
type TopicRestore struct {
	Repository *archive.Repository
	Snapshot   *archive.Snapshot
	Consent    archive.Consent

	Suffix            string // is appended to the name of each topic
	ReplicationFactor int16  // 0 for that in the backup, or the cluster's default if that is higher
	AllowWiderAccess  bool   // the topics may get more readers than their originals
}

// RestoredTopics is the result of RestoreTopics.
type RestoredTopics struct {
	Backup   string             `json:"backup"`
	Time     time.Time          `json:"time"` // of the backup
	Topics   []RestoredTopic    `json:"topics"`
	Groups   []string           `json:"groups"` // whose offsets are restored
	Expiring []archive.Expiring `json:"expiring,omitempty"`
	Problems []string           `json:"problems,omitempty"`
	Warnings []string           `json:"warnings,omitempty"`
	Executed bool               `json:"executed"`
	Partial  bool               `json:"partial,omitempty"` // see archive.Snapshot.Partial
}

// A RestoredTopic is one topic of RestoredTopics.
type RestoredTopic struct {
	Name       string `json:"name"`
	From       string `json:"from"` // its name in the backup
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas,omitempty"` // a dry run does not know them
	Offsets    int64  `json:"offsets"`
	Bytes      int64  `json:"bytes"`
	Markers    int64  `json:"markers,omitempty"` // abort markers after those offsets; a dry run does not know them
	Resumed    bool   `json:"resumed,omitempty"` // an earlier run has created it
}

// A topicRestorer is one call of RestoreTopics.
type topicRestorer struct {
	TopicRestore
	c      *Client
	create mirroring.Request
	result RestoredTopics
}

// CheckRestores returns an error unless the cluster supports RestoreTopics. It saves reading a backup in vain.
func (c *Client) CheckRestores(ctx context.Context) error {
	_, err := c.mirroredTopics(ctx)
	if errors.Is(err, ErrNoMirroring) {
		return errors.New("the brokers run Apache Kafka or an earlier release of gregor, and cannot restore topics; use --data to build a new cluster")
	}
	return err
}

// RestoreTopics creates topics with the records, offsets and group offsets of a backup. It changes no existing topic, and the new
// ones are read-only until all are complete. After an interruption, the same call continues. Without execute it only plans that.
// The result may come with an error.
func (c *Client) RestoreTopics(ctx context.Context, o TopicRestore, execute bool) (*RestoredTopics, error) {
	if len(o.Snapshot.Topics) == 0 {
		return nil, fmt.Errorf("backup %s has none of the selected topics", o.Snapshot.ID)
	}
	r := &topicRestorer{TopicRestore: o, c: c}
	r.plan()
	refusal := r.Consent.Check(r.result.Expiring)
	if refusal != nil && execute {
		return nil, refusal
	}
	err := r.checkConsumers(ctx)
	if err == nil {
		err = r.begin(ctx, execute)
	}
	if err != nil && r.result.Problems == nil {
		return nil, err
	}
	if err != nil {
		return &r.result, err
	}
	r.result.Warnings = append(r.result.Warnings, r.schemaWarnings(ctx)...)
	if !execute {
		return &r.result, r.reportReplicas(ctx)
	}
	err = r.complete(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w\nthe restore is not complete; run it again with --backup %s to continue, or remove its topics with: "+
			"gregor mirror delete %s --delete-topics", err, r.Snapshot.ID, r.create.Name)
	}
	r.result.Executed = true
	return &r.result, nil
}

// plan builds the request that creates the topics. The mirror's name covers all that the user has chosen, so only a run with the
// same choices continues an interrupted one.
func (r *topicRestorer) plan() {
	s, choices := r.Snapshot, sha256.New()
	r.result = RestoredTopics{Backup: s.ID, Time: s.Time, Partial: s.Partial, Groups: []string{}, Warnings: slices.DeleteFunc(slices.Clone(s.Warnings), archive.IsAccessNote)}
	r.create = mirroring.Request{Action: mirroring.Create, Definition: &mirroring.Definition{Backup: s.ID, ReplicationFactor: r.ReplicationFactor}}
	fmt.Fprintf(choices, "%q %q %q %d", s.ClusterID, s.ID, r.Suffix, r.ReplicationFactor)
	for _, t := range s.Topics {
		renamed := *t
		renamed.Name += r.Suffix
		configs, changed := renamed.RestoredConfigs(int(r.ReplicationFactor))
		expiring, kept := r.Consent.Apply(&renamed, configs, time.Now())
		for i := range expiring {
			expiring[i].Topic = t.Name // the JSON of a result has the name in the backup
		}
		r.result.Expiring, r.result.Warnings = append(r.result.Expiring, expiring...), slices.Concat(r.result.Warnings, changed, kept)
		fmt.Fprintf(choices, "%q %q", t.Name, configs)
		wanted := mirroring.RestoredTopic{Name: renamed.Name, Configs: configs, Inherited: t.Inherited(configs)}
		listed := RestoredTopic{Name: wanted.Name, From: t.Name, Partitions: len(t.Partitions)}
		for _, p := range t.Partitions {
			fmt.Fprintln(choices, p.Start, p.End)
			wanted.Replicas = max(wanted.Replicas, len(p.Replicas))
			wanted.Epochs, listed.Offsets, listed.Bytes = append(wanted.Epochs, p.LeaderEpoch), listed.Offsets+p.End-p.Start, listed.Bytes+p.Bytes()
		}
		r.create.Restored, r.result.Topics = append(r.create.Restored, wanted), append(r.result.Topics, listed)
	}
	for _, g := range s.Groups {
		r.result.Groups, r.create.Groups = append(r.result.Groups, g.ID), append(r.create.Groups, g.ID)
	}
	r.warnAboutProducers()
	r.create.Name = fmt.Sprintf("restore-%x", choices.Sum(nil)[:8])
}

// warnAboutProducers names the topics whose former producers may be rejected. The promotion resets the sequence numbers of each
// producer ID that this cluster has issued, because it could otherwise take new records for duplicates of restored ones.
func (r *topicRestorer) warnAboutProducers() {
	var names []string
	for _, t := range r.Snapshot.Topics {
		if r.Suffix == "" && slices.ContainsFunc(t.Partitions, func(p *archive.Partition) bool { return p.ProducerIDMax() >= 0 }) {
			names = append(names, t.Name)
		}
	}
	if names != nil {
		r.result.Warnings = append(r.result.Warnings, "restart the idempotent and transactional producers that wrote to these topics and are still "+
			"running, because they get OUT_OF_ORDER_SEQUENCE_NUMBER, which is fatal in librdkafka: "+strings.Join(names, ", "))
	}
}

func (r *topicRestorer) begin(ctx context.Context, execute bool) error {
	wider, err := r.widerAccess(ctx)
	if err != nil {
		return err
	}
	r.create.Execute = execute && len(wider) == 0
	resp, err := r.c.callMirrors(ctx, r.create)
	plan, err := required(resp.Plan, err)
	if err != nil {
		return err
	}
	for i, t := range plan.Topics[:min(len(plan.Topics), len(r.result.Topics))] {
		r.result.Topics[i].Resumed = t.Existing
	}
	if len(plan.Problems) > 0 { // widerAccess relies on the broker's check of the permissions
		return r.reportProblems(plan.Problems)
	}
	return r.reportProblems(wider)
}

// reportProblems adds what prevents the restore to the result, and returns it as an error.
func (r *topicRestorer) reportProblems(problems []string) error {
	r.result.Problems = problems
	if len(problems) > 0 {
		return fmt.Errorf("the topics cannot be restored: %s", problems[0])
	}
	return nil
}

func (r *topicRestorer) complete(ctx context.Context) error {
	before, err := r.c.PlanPromotion(ctx, mirroring.Failover, r.create.Name, "")
	if err != nil {
		return err
	}
	promoted := func(t mirroring.Topic) bool { return t.State == mirroring.Promoting || t.State == mirroring.Promoted }
	if slices.ContainsFunc(before.Topics, promoted) { // the interrupted run has committed the offsets, and clients may have moved them
		r.result.Groups = []string{}
		err = r.checkEnds(before.Topics)
	} else {
		err = r.sendPartitions(ctx)
		if err == nil {
			err = r.restoreGroups(ctx)
		}
	}
	if err != nil {
		return err
	}
	after, err := r.c.Promote(ctx, mirroring.Failover, r.create.Name, "", func(*MirrorPromotion) {})
	if err == nil {
		err = r.checkEnds(after.Topics)
	}
	if err == nil {
		err = r.reportReplicas(ctx)
	}
	if err == nil {
		r.countMarkers(after.Topics)
		r.addConfigWarnings(after.Warnings)
		_, err = r.c.DeleteMirror(ctx, r.create.Name, false, true)
	}
	return err
}

// reportReplicas adds the replication factors to the result, and warns about those that are lower than in the backup.
func (r *topicRestorer) reportReplicas(ctx context.Context) error {
	cluster, err := r.c.adm().Metadata(ctx)
	if err != nil {
		return err
	}
	for i, t := range r.create.Restored {
		r.result.Topics[i].Replicas = len(cluster.Topics[t.Name].Partitions[0].Replicas)
		if got := cmp.Or(r.result.Topics[i].Replicas, int(r.ReplicationFactor), len(cluster.Brokers)); got < t.Replicas {
			r.result.Warnings = append(r.result.Warnings, fmt.Sprintf("topic %s had %d replicas and is restored with %d; "+
				"to add the others when enough brokers are running: gregor topics alter %[1]s --replicas %[2]d", t.Name, t.Replicas, got))
		}
	}
	return nil
}

// addConfigWarnings adds those warnings of a promotion to the result that say how the topics differ from the backup.
func (r *topicRestorer) addConfigWarnings(warnings []string) {
	for _, text := range warnings {
		if strings.HasPrefix(text, mirroring.ConfigWarning) {
			r.result.Warnings = append(r.result.Warnings, text)
		}
	}
}

// countMarkers adds the markers of a promotion to the result.
func (r *topicRestorer) countMarkers(promoted []mirroring.Topic) {
	markers := map[string]int64{}
	for _, t := range promoted {
		for _, p := range t.Partitions {
			markers[t.Name] += p.Markers
		}
	}
	for i, t := range r.result.Topics {
		r.result.Topics[i].Markers = markers[t.Name]
	}
}

// checkEnds returns an error unless the status of a promotion shows that all partitions are complete.
func (r *topicRestorer) checkEnds(promoted []mirroring.Topic) error {
	byName := map[string][]mirroring.Partition{}
	for _, t := range promoted {
		byName[t.Name] = t.Partitions
	}
	for _, t := range r.Snapshot.Topics {
		name := t.Name + r.Suffix
		for n, p := range t.Partitions {
			if n >= len(byName[name]) || byName[name][n].LogEnd < p.End {
				return fmt.Errorf("cannot confirm that %s-%d has all records before offset %d: it has no leader, or was deleted or made writable too early", name, n, p.End)
			}
		}
	}
	return nil
}
