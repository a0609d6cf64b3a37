package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// DirMoveOptions select replicas of one broker and the log directory that they move to.
type DirMoveOptions struct {
	Broker     int32
	Partitions []Selection // empty for all
	From       string      // if not empty, only the replicas in this directory move
	To         string      // if empty, the replicas are spread over the directories other than From by free space
}

// A DirMove moves a replica to another log directory of its broker. If From equals To, it cancels a running move.
type DirMove struct {
	Partition topic.Partition `json:"partition"`
	From      string          `json:"from"`
	To        string          `json:"to"`
	Size      int64           `json:"size"` // in bytes
}

// A DirMovePlan lists the moves that MoveReplicas carries out.
type DirMovePlan struct {
	Broker int32     `json:"broker"`
	Moves  []DirMove `json:"moves"` // sorted by partition

	Throttles []ThrottleChange `json:"throttles,omitempty"` // set by PlanDirThrottle
	Warnings  []string         `json:"warnings,omitempty"`
}

// PlanDirMoves plans to move replicas between the log directories of one broker (KIP-113).
func (c *Client) PlanDirMoves(ctx context.Context, o DirMoveOptions) (*DirMovePlan, error) {
	s, err := c.selectPartitions(ctx, o.Partitions)
	if err == nil {
		err = checkOnline(s.brokerIDs(), o.Broker)
	}
	if err != nil {
		return nil, err
	}
	var partitions []topic.Partition // nil also lists those of hidden topics
	if len(o.Partitions) > 0 {
		partitions = s.partitionIDs()
	}
	l, err := c.listDirs(ctx, []int32{o.Broker}, partitions)
	if err != nil {
		return nil, err
	}
	return planDirMoves(l, o)
}

func planDirMoves(l dirListing, o DirMoveOptions) (*DirMovePlan, error) {
	from, err := l.findDir(o.Broker, o.From)
	if err != nil {
		return nil, err
	}
	to, err := l.findDir(o.Broker, o.To)
	if err != nil {
		return nil, err
	}
	if from != "" && from == to {
		return nil, fmt.Errorf("%s is both the source and the target", to)
	}
	if err := l.checkHosted(o); err != nil {
		return nil, err
	}
	targets := slices.DeleteFunc(slices.Clone(l.dirs), func(d LogDir) bool {
		return !d.Online || d.Cordoned || d.Path == from || to != "" && d.Path != to
	})
	futures := map[topic.Partition]string{}
	for _, r := range l.replicas {
		if r.Future {
			futures[r.Partition] = r.Path
		}
	}
	plan := &DirMovePlan{Broker: o.Broker, Moves: []DirMove{}}
	slices.SortFunc(l.replicas, func(a, b Replica) int { return cmp.Or(cmp.Compare(b.Size, a.Size), a.Partition.Compare(b.Partition)) })
	for _, r := range l.replicas { // largest first, which balances best
		if r.Future || from != "" && r.Path != from || r.Path == to && futures[r.Partition] == "" {
			continue
		}
		move := DirMove{r.Partition, r.Path, to, r.Size}
		switch running := slices.IndexFunc(targets, func(d LogDir) bool { return d.Path == futures[r.Partition] }); {
		case r.Path == to:
		case len(targets) == 0 && to != "":
			return nil, fmt.Errorf("%s on broker %d is cordoned: remove it from cordoned.log.dirs first", to, o.Broker)
		case len(targets) == 0:
			return nil, fmt.Errorf("broker %d has no other log directory that is online and not cordoned: use `gregor cluster drain %[1]d` to move its replicas to other brokers", o.Broker)
		case running >= 0: // keeps what has been copied
			move.To = targets[running].Path
		default:
			slices.SortStableFunc(targets, func(a, b LogDir) int { return cmp.Compare(b.Free, a.Free) })
			if targets[0].Total != Unknown && targets[0].Free < r.Size {
				return nil, fmt.Errorf("%s on broker %d has too little free space for %v and the other replicas that move", targets[0].Path, o.Broker, r.Partition)
			}
			move.To = targets[0].Path
			targets[0].Free -= max(r.Size, 1) // spreads empty replicas too
		}
		plan.Moves = append(plan.Moves, move)
	}
	slices.SortFunc(plan.Moves, func(a, b DirMove) int { return a.Partition.Compare(b.Partition) })
	return plan, nil
}

// findDir returns the broker's spelling of the path of an online log directory. It returns "" for "".
func (l *dirListing) findDir(broker int32, wanted string) (string, error) {
	if wanted == "" {
		return "", nil
	}
	var paths []string
	for _, d := range l.dirs {
		paths = append(paths, d.Path)
		if path.Clean(d.Path) != path.Clean(wanted) {
			continue
		}
		if !d.Online {
			return "", fmt.Errorf("%s on broker %d is offline: repair or replace the disk, then restart the broker", d.Path, broker)
		}
		return d.Path, nil
	}
	return "", fmt.Errorf("broker %d has no log directory %q: want one of %s", broker, wanted, strings.Join(paths, ", "))
}

// checkHosted returns an error if the broker has no replica of a selected topic or partition.
func (l *dirListing) checkHosted(o DirMoveOptions) error {
	topics, partitions := map[string]bool{}, map[topic.Partition]bool{}
	for _, r := range l.replicas {
		topics[r.Partition.Topic], partitions[r.Partition] = true, true
	}
	for _, s := range o.Partitions {
		if !topics[s.Topic] && s.Partitions == nil {
			return fmt.Errorf("broker %d has no replica of topic %s; `gregor log-dirs describe %[2]s` lists them", o.Broker, s.Topic)
		}
		for _, n := range s.Partitions {
			if p := (topic.Partition{Topic: s.Topic, Partition: n}); !partitions[p] {
				return fmt.Errorf("broker %d has no replica of %v; `gregor log-dirs describe %s` lists them", o.Broker, p, s.Topic)
			}
		}
	}
	return nil
}

// MoveReplicas starts the moves of a plan and waits for them. With a throttle, it sets DirThrottleKey on the broker, and
// restores the previous value afterwards. If ctx ends, the moves keep running under the throttle.
func (c *Client) MoveReplicas(ctx context.Context, plan *DirMovePlan, o ReassignOptions) error {
	return c.withThrottle(ctx, c.dirMoveWork(plan, o.Throttle), o, func() error {
		if err := c.startDirMoves(ctx, plan); err != nil {
			return err
		}
		return poll(ctx, o, func(bool) (ReassignProgress, error) { return c.dirMoveProgress(ctx, plan) })
	})
}

// PlanDirThrottle sets plan.Throttles to the configs that MoveReplicas would change for a rate.
func (c *Client) PlanDirThrottle(ctx context.Context, plan *DirMovePlan, rate uint64) (err error) {
	plan.Throttles, err = c.planThrottle(ctx, c.dirMoveWork(plan, rate))
	return err
}

// dirMoveWork returns the config that limits the moves to a rate, or none for rate 0.
func (c *Client) dirMoveWork(plan *DirMovePlan, rate uint64) (w throttledWork) {
	if rate == 0 || len(plan.Moves) == 0 {
		return w
	}
	w.wanted = rateChanges(plan.Broker, rate, DirThrottleKey)
	w.running = func(ctx context.Context) (own bool, busy map[int32]bool, _ error) {
		l, err := c.listDirs(ctx, []int32{plan.Broker}, nil)
		copying := map[topic.Partition]bool{}
		for _, m := range l.dirMoves() {
			copying[m.Partition] = true
		}
		own = slices.ContainsFunc(plan.Moves, func(m DirMove) bool { return copying[m.Partition] })
		return own, map[int32]bool{plan.Broker: len(copying) > 0}, err
	}
	return w
}

func (c *Client) startDirMoves(ctx context.Context, plan *DirMovePlan) error {
	byDir := map[string][]topic.Partition{}
	for _, m := range plan.Moves {
		byDir[m.To] = append(byDir[m.To], m.Partition)
	}
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	for dir, partitions := range byDir {
		d := kmsg.AlterReplicaLogDirsRequestDir{Dir: dir}
		for name, numbers := range byTopic(partitions) {
			d.Topics = append(d.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: name, Partitions: numbers})
		}
		req.Dirs = append(req.Dirs, d)
	}
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(plan.Broker)))
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if failure := kerr.ErrorForCode(p.ErrorCode); failure != nil {
				err = errors.Join(err, fmt.Errorf("move %s-%d: %w", t.Topic, p.Partition, failure))
			}
		}
	}
	return err
}

// dirMoveProgress returns what remains of the moves. It fails if a replica is neither in its target nor being copied there.
func (c *Client) dirMoveProgress(ctx context.Context, plan *DirMovePlan) (ReassignProgress, error) {
	var partitions []topic.Partition
	for _, m := range plan.Moves {
		partitions = append(partitions, m.Partition)
	}
	for attempt := 1; ; attempt++ {
		l, err := c.listDirs(ctx, []int32{plan.Broker}, partitions)
		var progress ReassignProgress
		if err == nil {
			progress, err = plan.progress(l.replicas)
		}
		// A response is not a snapshot, so it can miss a log that replaces another at that moment.
		if err == nil || attempt == 3 || backoff.Sleep(ctx, 500*time.Millisecond) != nil {
			return progress, cmp.Or(ctx.Err(), err)
		}
	}
}

func (p *DirMovePlan) progress(replicas []Replica) (progress ReassignProgress, _ error) {
	current, future := map[topic.Partition]Replica{}, map[topic.Partition]Replica{}
	for _, r := range replicas {
		if r.Future {
			future[r.Partition] = r
		} else {
			current[r.Partition] = r
		}
	}
	for _, m := range p.Moves {
		switch now, copied := current[m.Partition], future[m.Partition]; {
		case now.Path == m.To:
		case copied.Path == m.To:
			progress.Remaining++
			progress.Bytes += max(0, now.Size-copied.Size)
		default:
			return progress, fmt.Errorf("the move of %v to %s was cancelled or has failed: check the log of broker %d", m.Partition, m.To, p.Broker)
		}
	}
	return progress, nil
}
