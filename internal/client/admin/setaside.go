package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// SetAsideData is the kind of problem of a broker that has set aside records which the cluster may lack.
const SetAsideData ProblemKind = "set-aside"

// A SetAside is a directory that a node has set aside.
type SetAside struct {
	Node int32 `json:"node"`
	extension.SetAsideDir
}

// Name returns the last element of the path, which may be that of another operating system.
func (s *SetAside) Name() string { return s.Path[strings.LastIndexAny(s.Path, `/\`)+1:] }

// ListSetAside returns what the given brokers, or else all, have set aside. The error names those that could not be asked.
func (c *Client) ListSetAside(ctx context.Context, brokers ...int32) ([]SetAside, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.loadMetadata(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 {
		brokers = slices.Collect(maps.Keys(s.nodes()))
	}
	all := []SetAside{}
	var errs []error
	for _, id := range slices.Compact(slices.Sorted(slices.Values(brokers))) {
		var dirs []extension.SetAsideDir
		err := errors.New("it is not an online broker; use --data on its machine")
		if _, online := s.brokers[id]; online {
			dirs, err = c.setAsideOf(ctx, id)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("cannot list what node %d has set aside: %w", id, err))
		}
		for _, d := range dirs {
			all = append(all, SetAside{id, d})
		}
	}
	if len(all) == 0 && len(errs) > 0 {
		all = nil // an empty list would claim that there is nothing
	}
	return all, errors.Join(errs...)
}

func (c *Client) setAsideOf(ctx context.Context, broker int32) (dirs []extension.SetAsideDir, err error) {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{}
	req.UnknownTags.Set(extension.SetAsideTag, nil)
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(broker)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	list, ok := extension.Find(&resp.UnknownTags, extension.SetAsideTag)
	if !ok {
		return nil, errors.New("it runs Apache Kafka or an earlier version of gregor; use --data on its machine")
	}
	err = json.Unmarshal(list, &dirs)
	return dirs, err
}

// SelectSetAside returns the directories that have one of the given names or paths. Each must match at least one.
func SelectSetAside(list []SetAside, names []string) ([]SetAside, error) {
	var selected []SetAside
	matched := map[string]bool{}
	for _, s := range list {
		if slices.Contains(names, s.Name()) || slices.Contains(names, s.Path) {
			selected, matched[s.Name()], matched[s.Path] = append(selected, s), true, true
		}
	}
	for _, name := range names {
		if !matched[name] {
			return nil, AbsentError(fmt.Sprintf("no directory %q is set aside; gregor set-aside list shows the names", name))
		}
	}
	return selected, nil
}

// RemoveSetAside destroys a directory from ListSetAside.
func (c *Client) RemoveSetAside(ctx context.Context, s SetAside) error {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.UnknownTags.Set(extension.SetAsideTag, []byte(s.Path))
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(s.Node)))
	if err == nil {
		switch failure, answered := extension.Find(&resp.UnknownTags, extension.SetAsideTag); {
		case !answered: // the response has no other place for a denial
			err = kerr.ClusterAuthorizationFailed
		case len(failure) > 0:
			err = errors.New(string(failure))
		default:
			return nil
		}
	}
	return fmt.Errorf("cannot remove %s on broker %d: %w", s.Name(), s.Node, err)
}
