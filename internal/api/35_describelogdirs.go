package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// describeLogDirs lists every log directory, including offline ones, with the requested partitions in it. Future
// replicas of ongoing moves are included. A null topic list requests all partitions.
func (s *Server) describeLogDirs(_ context.Context, _ *Request, req *kmsg.DescribeLogDirsRequest) (*kmsg.DescribeLogDirsResponse, error) {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	for _, d := range s.requestedDirs(req) {
		resp.Dirs = append(resp.Dirs, describedDir(&d))
	}
	if len(req.Topics) == 0 { // finding problems visits every partition, and health checks name no topics
		if err := s.addProblems(&resp.UnknownTags); err != nil {
			return nil, err
		}
	}
	return resp, s.listSetAside(&req.UnknownTags, &resp.UnknownTags)
}

// requestedDirs returns the log directories with the logs that req names.
func (s *Server) requestedDirs(req *kmsg.DescribeLogDirsRequest) []logdir.Dir {
	if req.Topics == nil {
		return s.Logs.Dirs()
	}
	var partitions []topic.Partition
	for _, t := range req.Topics {
		partitions = slices.Grow(partitions, len(t.Partitions))
		for _, number := range t.Partitions {
			partitions = append(partitions, topic.Partition{Topic: t.Topic, Partition: number})
		}
	}
	slices.SortFunc(partitions, topic.Partition.Compare)
	return s.Logs.DirsWith(slices.Compact(partitions))
}

func describedDir(d *logdir.Dir) kmsg.DescribeLogDirsResponseDir {
	result := kmsg.NewDescribeLogDirsResponseDir()
	result.Dir = d.Absolute
	result.TotalBytes, result.UsableBytes, result.IsCordoned = -1, -1, d.Cordoned
	if !d.Online {
		result.ErrorCode = kerr.KafkaStorageError.Code
		return result
	}
	if total, free, err := d.Space(); err == nil {
		result.TotalBytes, result.UsableBytes = total, free
	}
	lag := make(map[*commitlog.Log]int64, len(d.Futures))
	logs := slices.Clone(d.Logs)
	for _, f := range d.Futures {
		lag[f.Log] = f.Lag
		logs = append(logs, f.Log)
	}
	slices.SortFunc(logs, func(a, b *commitlog.Log) int { return a.Partition().Compare(b.Partition()) })
	entries := make([]kmsg.DescribeLogDirsResponseDirTopicPartition, len(logs))
	for i, l := range logs {
		id := l.Partition()
		if n := len(result.Topics); n == 0 || result.Topics[n-1].Topic != id.Topic {
			t := kmsg.NewDescribeLogDirsResponseDirTopic()
			t.Topic, t.Partitions = id.Topic, entries[i:i]
			result.Topics = append(result.Topics, t)
		}
		p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		o := l.Offsets()
		p.Partition, p.Size, p.OffsetLag = id.Partition, l.Size(), max(0, o.HighWatermark-o.End)
		if futureLag, ok := lag[l]; ok {
			p.IsFuture, p.OffsetLag = true, futureLag
		}
		t := &result.Topics[len(result.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return result
}
