package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A LogDir is one log directory of a broker.
type LogDir struct {
	Broker   int32  `json:"broker"`
	Path     string `json:"path"`
	Online   bool   `json:"online"`
	Cordoned bool   `json:"cordoned"`
	Replicas int    `json:"replicas"`
	Size     int64  `json:"size"`  // of the replicas, in bytes
	Free     int64  `json:"free"`  // on the directory's volume, in bytes, or Unknown
	Total    int64  `json:"total"` // of the directory's volume, in bytes, or Unknown

	// A broker reports its problems only in a listing of all partitions or of none.
	Status         DirStatus `json:"status"`
	Reason         string    `json:"reason,omitempty"`         // with the remedy, unless Status is DirOnline
	BrokerProblems []string  `json:"brokerProblems,omitempty"` // of disks and replicas, for which the broker names no directory
}

// A Replica is the log of a partition in one log directory.
type Replica struct {
	Partition topic.Partition `json:"partition"`
	Broker    int32           `json:"broker"`
	Path      string          `json:"path"`   // of the log directory
	Size      int64           `json:"size"`   // in bytes
	Lag       int64           `json:"lag"`    // in offsets, behind the high watermark or, if Future, behind the current log
	Future    bool            `json:"future"` // the log is the target of a running move
}

// A dirListing is what some brokers report about their log directories.
type dirListing struct {
	dirs     []LogDir  // sorted by broker and path
	replicas []Replica // in no particular order
}

// listDirs requests the log directories of the brokers concurrently, with the given partitions, or with all if partitions is
// nil. It returns what the brokers reported within logDirsTimeout, together with the failures of the others.
func (c *Client) listDirs(ctx context.Context, brokers []int32, partitions []topic.Partition) (l dirListing, _ error) {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	var topics []kmsg.DescribeLogDirsRequestTopic
	if partitions != nil {
		topics = []kmsg.DescribeLogDirsRequestTopic{}
	}
	for name, numbers := range byTopic(partitions) {
		topics = append(topics, kmsg.DescribeLogDirsRequestTopic{Topic: name, Partitions: numbers})
	}
	responses, failures := make([]*kmsg.DescribeLogDirsResponse, len(brokers)), make([]error, len(brokers))
	c.eachBroker(brokers, func(i int, broker kmsg.Requestor) {
		resp, err := (&kmsg.DescribeLogDirsRequest{Topics: topics}).RequestWith(ctx, broker)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		responses[i] = resp
		if err != nil {
			responses[i], failures[i] = nil, fmt.Errorf("log directories of broker %d: %w", brokers[i], err)
		}
	})
	for i, resp := range responses {
		if resp != nil {
			l.add(brokers[i], resp)
		}
	}
	slices.SortFunc(l.dirs, func(a, b LogDir) int { return cmp.Or(cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Path, b.Path)) })
	return l, errors.Join(failures...)
}

func (l *dirListing) add(broker int32, resp *kmsg.DescribeLogDirsResponse) {
	diagnosis := diagnoseDirs(broker, resp)
	for _, d := range resp.Dirs {
		dir := LogDir{Broker: broker, Path: d.Dir, Online: d.ErrorCode == 0, Cordoned: d.IsCordoned, Free: d.UsableBytes, Total: d.TotalBytes}
		dir.Status, dir.Reason = diagnosis.status(&d)
		dir.BrokerProblems = diagnosis.ofBroker
		l.replicas = slices.Grow(l.replicas, len(d.Topics))
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				l.replicas = append(l.replicas, Replica{topic.Partition{Topic: t.Topic, Partition: p.Partition}, broker, d.Dir, p.Size, p.OffsetLag, p.IsFuture})
				dir.Replicas++
				dir.Size += p.Size
			}
		}
		l.dirs = append(l.dirs, dir)
	}
}

// partitionSizes returns the size of the largest replica of each partition.
func (l *dirListing) partitionSizes() map[topic.Partition]int64 {
	sizes := make(map[topic.Partition]int64, len(l.replicas))
	for _, r := range l.replicas {
		sizes[r.Partition] = max(sizes[r.Partition], r.Size)
	}
	return sizes
}

// cordonedBrokers returns the brokers that accept no new replicas, because all of their log directories are cordoned.
func (l *dirListing) cordonedBrokers() map[int32]bool {
	cordoned := map[int32]bool{}
	for _, d := range l.dirs {
		all, seen := cordoned[d.Broker]
		cordoned[d.Broker] = d.Cordoned && (all || !seen)
	}
	return cordoned
}

func (s *clusterState) partitionIDs() []topic.Partition {
	ids := make([]topic.Partition, len(s.partitions))
	for i, p := range s.partitions {
		ids[i] = partitionID(p)
	}
	return ids
}

// chooseBrokers returns the wanted brokers in ascending order, or all online brokers if none is wanted.
func chooseBrokers(online, wanted []int32) ([]int32, error) {
	for _, id := range wanted {
		if err := checkOnline(online, id); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(online, func(id int32) bool { return len(wanted) > 0 && !slices.Contains(wanted, id) }), nil
}

// ListLogDirs returns the log directories of the given brokers, or of all online brokers, sorted by broker and path.
func (c *Client) ListLogDirs(ctx context.Context, brokers ...int32) ([]LogDir, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	online, err := c.onlineBrokers(ctx)
	if err == nil {
		brokers, err = chooseBrokers(online, brokers)
	}
	if err != nil {
		return nil, err
	}
	l, err := c.listDirs(ctx, brokers, nil)
	return l.dirs, err
}

// OfflineBrokers returns the registered brokers that are offline or fenced, whose log directories no listing has. Kafka names them
// only since version 4.0.
func (c *Client) OfflineBrokers(ctx context.Context) ([]int32, error) {
	return promptly(ctx, c.fencedBrokers)
}

// DescribeReplicas returns the replicas of the selected partitions on the given brokers, sorted by partition and broker.
// An empty list of either kind means all.
func (c *Client) DescribeReplicas(ctx context.Context, brokers []int32, selected ...Selection) ([]Replica, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.selectPartitions(ctx, selected)
	if err == nil {
		brokers, err = chooseBrokers(s.brokerIDs(), brokers)
	}
	if err != nil {
		return nil, err
	}
	var partitions []topic.Partition
	if len(selected) > 0 {
		partitions = s.partitionIDs()
	}
	l, err := c.listDirs(ctx, brokers, partitions)
	slices.SortFunc(l.replicas, func(a, b Replica) int {
		return cmp.Or(a.Partition.Compare(b.Partition), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Path, b.Path))
	})
	return l.replicas, err
}
