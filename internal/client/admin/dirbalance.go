package admin

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// replicaWeight is added to the size of each replica, so that empty ones are spread too.
	replicaWeight = 1 << 20
	// dirImbalanceMax is the relative difference between two directories that is not worth a move.
	dirImbalanceMax = 0.05
)

// PlanDirRebalance plans to give each log directory of a broker a share of its data, in proportion to the size of its volume.
// It leaves out the directories that are offline or cordoned.
func (c *Client) PlanDirRebalance(ctx context.Context, broker int32) (*DirMovePlan, error) {
	online, err := c.onlineBrokers(ctx)
	if err == nil {
		err = checkOnline(online, broker)
	}
	if err != nil {
		return nil, err
	}
	l, err := c.listDirs(ctx, []int32{broker}, nil)
	if err != nil {
		return nil, err
	}
	return planDirRebalance(l, broker)
}

// A dirShare is a log directory as it will be after the planned moves.
type dirShare struct {
	LogDir
	capacity float64
	weight   int64     // of its replicas
	movable  []Replica // those that the plan does not move yet
}

func (d *dirShare) loadWith(weight int64) float64 { return float64(d.weight+weight) / d.capacity }

// hasRoom reports whether the directory can take a replica without becoming too full.
func (d *dirShare) hasRoom(size int64) bool {
	return d.Total <= 0 || d.Free-size >= d.Total*(100-rebalanceFillMax)/100
}

func weightOf(r Replica) int64 { return r.Size + replicaWeight }

func planDirRebalance(l dirListing, broker int32) (*DirMovePlan, error) {
	dirs := openDirs(l.dirs)
	if len(dirs) < 2 {
		return nil, fmt.Errorf("broker %d has only one log directory that is online and not cordoned: add another to log.dirs, and restart the broker", broker)
	}
	plan := &DirMovePlan{Broker: broker, Moves: []DirMove{}}
	running := map[topic.Partition]RunningDirMove{}
	for _, m := range l.dirMoves() { // a repeated command waits for the moves of an interrupted one
		running[m.Partition], plan.Moves = m, append(plan.Moves, m.DirMove)
	}
	slices.SortFunc(l.replicas, func(a, b Replica) int { return a.Partition.Compare(b.Partition) })
	for _, r := range l.replicas {
		m, moves := running[r.Partition]
		at := slices.IndexFunc(dirs, func(d *dirShare) bool { return d.Path == cmp.Or(m.To, r.Path) })
		if r.Future || at < 0 {
			continue
		}
		d := dirs[at]
		d.weight += weightOf(r)
		if moves {
			d.Free -= max(0, r.Size-m.Copied)
		} else {
			d.movable = append(d.movable, r)
		}
	}
	for _, d := range dirs {
		if !d.hasRoom(0) {
			warning := fmt.Sprintf("%s gets no replicas, because its disk is more than %d%% full", d.Path, rebalanceFillMax)
			plan.Warnings = append(plan.Warnings, warning)
		}
	}
	for m, found := nextDirMove(dirs); found; m, found = nextDirMove(dirs) {
		plan.Moves = append(plan.Moves, m)
	}
	slices.SortFunc(plan.Moves, func(a, b DirMove) int { return a.Partition.Compare(b.Partition) })
	return plan, nil
}

func openDirs(all []LogDir) (dirs []*dirShare) {
	all = slices.DeleteFunc(slices.Clone(all), func(d LogDir) bool { return !d.Online || d.Cordoned })
	sizesKnown := !slices.ContainsFunc(all, func(d LogDir) bool { return d.Total <= 0 })
	for _, d := range all {
		share := &dirShare{LogDir: d, capacity: 1}
		if sizesKnown {
			share.capacity = float64(d.Total)
		}
		dirs = append(dirs, share)
	}
	return dirs
}

// nextDirMove plans the move of one replica, from a directory that is as full as possible to one that is as empty as possible.
func nextDirMove(dirs []*dirShare) (_ DirMove, found bool) {
	slices.SortStableFunc(dirs, func(a, b *dirShare) int { return cmp.Compare(a.loadWith(0), b.loadWith(0)) })
	for i, from := range slices.Backward(dirs) {
		for _, to := range dirs[:i] {
			at := bestToMove(from, to)
			if at < 0 {
				continue
			}
			r := from.movable[at]
			from.movable = slices.Delete(from.movable, at, at+1)
			from.weight -= weightOf(r)
			to.weight += weightOf(r)
			to.Free -= r.Size
			return DirMove{r.Partition, from.Path, to.Path, r.Size}, true
		}
	}
	return DirMove{}, false
}

// bestToMove returns the index of the replica whose move leaves two directories most even, or -1 if no move is worthwhile.
func bestToMove(from, to *dirShare) int {
	best, bestGap := -1, from.loadWith(0)-to.loadWith(0)
	if bestGap <= dirImbalanceMax*from.loadWith(0) {
		return -1
	}
	bestGap *= 1 - dirImbalanceMax // a move that only swaps the roles of the two would be undone by the next plan
	for i, r := range from.movable {
		if gap := math.Abs(from.loadWith(-weightOf(r)) - to.loadWith(weightOf(r))); to.hasRoom(r.Size) && gap < bestGap {
			best, bestGap = i, gap
		}
	}
	return best
}
