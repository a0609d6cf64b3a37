package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/problem"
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
			resp, err := req.RequestWith(ctx, c.promptBroker(id))
			if err == nil {
				found[i], err = problemsIn(id, resp)
			}
			if err != nil {
				found[i] = []brokerProblem{{Problem: contactProblem(id, cmp.Or(c.outage.brokers[id], err)), broker: id}}
			}
		})
	}
	requests.Wait()
	return slices.Concat(found...)
}

// contactProblem describes a broker to which a request has failed.
func contactProblem(id int32, err error) Problem {
	p := newProblem(problem.NodeUnresponsive, fmt.Sprintf("broker %d does not respond", id), "check its process, its network and its disks").failureOf(id)
	if Unauthenticated(err) {
		p = newProblem(problem.Unauthorized, fmt.Sprintf("broker %d was not checked, because it %s", id, credentialsRejected), newPasswordRemedy)
		p.Node = &id
	}
	p.Detail = contactFailure(err)
	return p
}

// problemsIn extracts the problems from a broker's response. Apache Kafka reports only offline log directories.
func problemsIn(id int32, resp *kmsg.DescribeLogDirsResponse) (list []brokerProblem, _ error) {
	node := fmt.Sprintf("broker %d", id)
	var reported []problem.Problem
	if encoded, found := extension.Find(&resp.UnknownTags, extension.ProblemsTag); found {
		if err := json.Unmarshal(encoded, &reported); err != nil {
			return nil, fmt.Errorf("cannot decode its problems: %w", err)
		}
	} else {
		reported = offlineDirProblems(resp)
	}
	for _, p := range append(reported, unreadableDirProblems(resp)...) {
		list = append(list, brokerProblem{reportedProblem(id, node, p), id, p})
	}
	return list, nil
}

// volumeSizesVersion is the first version of DescribeLogDirs that has the size of each volume (KIP-827).
const volumeSizesVersion = 4

// unreadableDirProblems finds the directories that are gone although they are online. An idle broker does not notice that.
func unreadableDirProblems(resp *kmsg.DescribeLogDirsResponse) (list []problem.Problem) {
	for _, d := range resp.Dirs {
		if resp.Version >= volumeSizesVersion && d.ErrorCode == 0 && d.TotalBytes < 0 {
			p := problem.DiskUnreadable.New(fmt.Sprintf("the size of the volume of log directory %s cannot be read", d.Dir),
				"check that the directory exists and is accessible")
			p.Dir = d.Dir
			list = append(list, p)
		}
	}
	return list
}

const offlineDirRemedy = "repair or replace the disk, then restart the broker"

func offlineDirProblems(resp *kmsg.DescribeLogDirsResponse) (list []problem.Problem) {
	for _, d := range resp.Dirs {
		if d.ErrorCode == kerr.KafkaStorageError.Code {
			p := problem.DiskOffline.New(fmt.Sprintf("log directory %s is offline", d.Dir), offlineDirRemedy)
			p.Dir = d.Dir // a path on the broker's machine, which InDir would resolve on this one
			list = append(list, p)
		}
	}
	return list
}
