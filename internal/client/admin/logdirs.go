package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// logDirsTimeout limits the wait for each broker's DescribeLogDirs response.
const logDirsTimeout = 5 * time.Second

// storageProblems requests the disk problems of all brokers concurrently.
func (c *Client) storageProblems(ctx context.Context, brokers map[int32]kgo.BrokerMetadata) []brokerProblem {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	ids := slices.Sorted(maps.Keys(brokers))
	found := make([][]brokerProblem, len(ids))
	var requests sync.WaitGroup
	for i, id := range ids {
		requests.Go(func() {
			req := kmsg.NewPtrDescribeLogDirsRequest()
			req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no topics; nil would mean all
			resp, err := req.RequestWith(ctx, c.kafka.Broker(int(id)))
			if err != nil {
				found[i] = []brokerProblem{{problemf(Unresponsive, "broker %d does not respond (%v): check its process, its network and its disks", id, err), id}}
				return
			}
			for _, problem := range problemsIn(resp) {
				found[i] = append(found[i], brokerProblem{problemf(storageProblemKind(problem), "broker %d: %s", id, problem), id})
			}
		})
	}
	requests.Wait()
	return slices.Concat(found...)
}

// problemsIn extracts the problems from a response. An Apache Kafka broker reports only offline log directories.
func problemsIn(resp *kmsg.DescribeLogDirsResponse) (list []string) {
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == extension.StorageProblemsTag {
			list = strings.Split(string(value), "\n")
		}
	})
	if list != nil {
		return list
	}
	for _, d := range resp.Dirs {
		if d.ErrorCode == kerr.KafkaStorageError.Code {
			list = append(list, fmt.Sprintf("log directory %s is offline; repair or replace the disk, then restart the broker", d.Dir))
		}
	}
	return list
}
