package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// TierRebuildOptions configure RebuildTier.
type TierRebuildOptions struct {
	DryRun  bool
	Exclude []string // IDs of segments that must not be added

	// Progress, if set, gets the numbers of examined and of found segments about once a second for each broker.
	Progress func(done, total int)
}

// A TierRebuild is what a rebuild has done, or would do.
type TierRebuild struct {
	DryRun bool `json:"dryRun"`

	// The partitions of __remote_log_metadata that needed a repair.
	Corrupt    []int32 `json:"corruptMetadataPartitions"`
	Incomplete []int32 `json:"incompleteMetadataPartitions"`

	Partitions []extension.RebuiltPartition `json:"partitions"`
	Problems   []string                     `json:"problems"` // why the metadata is not complete afterwards
}

// Complete reports whether the metadata has a segment for every remote offset afterwards.
func (r *TierRebuild) Complete() bool { return len(r.Problems) == 0 }

// A tierRebuilder is one run of RebuildTier.
type tierRebuilder struct {
	*Client
	TierRebuildOptions
	run         string
	ids         []int32 // of the brokers
	unsupported []int32 // the brokers that do not know the request
	result      TierRebuild
}

var errNoRebuild = errors.New("the broker does not support rebuilding")

// RebuildTier makes the brokers add the segments to __remote_log_metadata that it has lost. It may be interrupted and
// repeated at any time.
func (c *Client) RebuildTier(ctx context.Context, o TierRebuildOptions) (*TierRebuild, error) {
	s, err := c.loadMetadata(ctx)
	if err != nil {
		return nil, err
	}
	r := &tierRebuilder{Client: c, TierRebuildOptions: o, run: uuid.New().String(), ids: slices.Sorted(maps.Keys(s.brokers))}
	r.result = TierRebuild{DryRun: o.DryRun, Corrupt: []int32{}, Incomplete: []int32{}, Partitions: []extension.RebuiltPartition{}, Problems: []string{}}
	for _, step := range []func(context.Context) error{r.inspect, r.salvage, r.attach, r.seal} {
		if err := step(ctx); err != nil {
			return nil, fmt.Errorf("cannot rebuild the remote log metadata: %w", err)
		}
	}
	return &r.result, nil
}

func (r *tierRebuilder) inspect(ctx context.Context) error {
	all, err := r.step(ctx, extension.RebuildInspect, nil)
	if err != nil {
		return err
	}
	if len(r.unsupported) == len(r.ids) {
		return errors.New("all brokers run Apache Kafka or an earlier version of gregor")
	}
	r.result.Corrupt, r.result.Incomplete = append(r.result.Corrupt, all.Corrupt...), append(r.result.Incomplete, all.Incomplete...)
	r.checkHandled(len(all.Handled), all.Total, "partitions of "+topic.RemoteLogMetadata)
	return nil
}

func (r *tierRebuilder) salvage(ctx context.Context) error {
	if len(r.result.Corrupt) > 0 && len(r.unsupported) > 0 {
		return fmt.Errorf("%s has a corrupt batch, and the brokers %v run Apache Kafka or an earlier version of gregor, which "+
			"would take the lost segments for deleted ones; upgrade or stop these brokers, and repeat the command", topic.RemoteLogMetadata, r.unsupported)
	}
	return r.rewrite(ctx, extension.RebuildSalvage, r.result.Corrupt)
}

func (r *tierRebuilder) affected() []int32 { return sortedSet(r.result.Corrupt, r.result.Incomplete) }

func (r *tierRebuilder) attach(ctx context.Context) error {
	all, err := r.step(ctx, extension.RebuildAttach, r.affected())
	if err != nil {
		return err
	}
	slices.SortFunc(all.Partitions, func(a, b extension.RebuiltPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	r.result.Partitions = append(r.result.Partitions, all.Partitions...)
	handled := map[topic.Partition]bool{}
	for _, p := range all.Partitions {
		id := topic.Partition{Topic: p.Topic, Partition: p.Partition}
		handled[id] = true
		if problem := rebuildProblem(&p); problem != "" {
			r.result.Problems = append(r.result.Problems, fmt.Sprintf("%v: %s", id, problem))
		}
	}
	r.checkHandled(len(handled), all.Total, "tiered partitions")
	return nil
}

func rebuildProblem(p *extension.RebuiltPartition) string {
	switch {
	case p.Error != "":
		return p.Error
	case len(p.Conflicts) > 0:
		return "segments of two histories fit the log, as after a rollback or the start of a clone; name the wrong ones with --exclude"
	case len(p.Missing) > 0:
		return fmt.Sprintf("the bucket has no usable segment for %s, starting with the offsets %d to %d; check the tier's location and restore "+
			"the objects and repeat the command, or give up only the missing offsets with the value of gregor.tier.accept.loss that gregor cluster health shows",
			human.Count(len(p.Missing), "range"), p.Missing[0].First, p.Missing[0].Last)
	}
	return ""
}

func (r *tierRebuilder) seal(ctx context.Context) error {
	if !r.result.Complete() {
		return nil
	}
	return r.rewrite(ctx, extension.RebuildSeal, r.affected())
}

// rewrite runs a step that changes partitions of the metadata topic.
func (r *tierRebuilder) rewrite(ctx context.Context, step extension.RebuildStep, partitions []int32) error {
	if r.DryRun || len(partitions) == 0 {
		return nil
	}
	all, err := r.step(ctx, step, partitions)
	r.checkHandled(len(all.Handled), len(partitions), "affected partitions of "+topic.RemoteLogMetadata)
	return err
}

// checkHandled records a problem if no broker has handled some partitions.
func (r *tierRebuilder) checkHandled(handled, total int, what string) {
	if handled >= total {
		return
	}
	remedy := "repeat the command when each has a leader"
	if len(r.unsupported) > 0 {
		remedy += fmt.Sprintf(" other than the brokers %v, which run Apache Kafka or an earlier version of gregor", r.unsupported)
	}
	r.result.Problems = append(r.result.Problems, fmt.Sprintf("%d of %d %s were left out; %s", total-handled, total, what, remedy))
}

// step runs a step on all brokers, and merges their reports. The failure of one broker is a problem, not an error.
func (r *tierRebuilder) step(ctx context.Context, step extension.RebuildStep, affected []int32) (all extension.RebuildReport, _ error) {
	reports, errs := r.pollAll(ctx, extension.RebuildOrder{Run: r.run, Step: step, DryRun: r.DryRun, Affected: affected, Exclude: r.Exclude})
	for i, one := range reports {
		switch err := errs[i]; {
		case ctx.Err() != nil:
			return all, ctx.Err()
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return all, fmt.Errorf("the command needs Alter on the cluster: %w", err)
		case errors.Is(err, errNoRebuild):
			r.unsupported = sortedSet(r.unsupported, r.ids[i:i+1])
		case err != nil:
			problem := fmt.Sprintf("broker %d: %v", r.ids[i], err)
			if !slices.Contains(r.result.Problems, problem) {
				r.result.Problems = append(r.result.Problems, problem)
			}
		}
		all.Total, all.Partitions = max(all.Total, one.Total), append(all.Partitions, one.Partitions...)
		all.Handled, all.Corrupt, all.Incomplete = sortedSet(all.Handled, one.Handled), sortedSet(all.Corrupt, one.Corrupt), sortedSet(all.Incomplete, one.Incomplete)
	}
	return all, nil
}

func sortedSet(a, b []int32) []int32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// pollAll repeats an order until each broker has finished it or has failed.
func (r *tierRebuilder) pollAll(ctx context.Context, order extension.RebuildOrder) ([]extension.RebuildReport, []error) {
	reports, errs := make([]extension.RebuildReport, len(r.ids)), make([]error, len(r.ids))
	var polling sync.WaitGroup
	var mu sync.Mutex // guards done and total, and serializes Progress
	done, total := 0, 0
	for i, id := range r.ids {
		polling.Go(func() {
			for errs[i] == nil && !reports[i].Finished {
				before := reports[i]
				reports[i], errs[i] = r.poll(ctx, id, order)
				mu.Lock()
				done, total = done+reports[i].Read-before.Read, total+reports[i].Listed-before.Listed
				if r.Progress != nil && errs[i] == nil && !reports[i].Finished {
					r.Progress(done, total)
				}
				mu.Unlock()
			}
		})
	}
	polling.Wait()
	return reports, errs
}

func (r *tierRebuilder) poll(ctx context.Context, broker int32, order extension.RebuildOrder) (report extension.RebuildReport, _ error) {
	body, err := json.Marshal(order)
	if err != nil {
		return report, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.TierRebuildTag, body)
	resp, err := req.RequestWith(ctx, r.kafka.Broker(int(broker)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return report, err
	}
	body, ok := extension.Find(&resp.UnknownTags, extension.TierRebuildTag)
	if !ok {
		return report, errNoRebuild
	}
	err = json.Unmarshal(body, &report)
	if err == nil && report.Error != "" {
		err = errors.New(report.Error)
	}
	return report, err
}
