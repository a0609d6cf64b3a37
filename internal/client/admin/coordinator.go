package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	coordinatorTimeout = 15 * time.Second // limits the retries while a coordinator moves or loads
	coordinatorBackoff = 100 * time.Millisecond
)

// requestCoordinator sends req to the coordinator of a group, and returns the response and the coordinator's ID. status
// extracts the error of a response. franz-go neither routes nor retries all requests of share groups and streams groups, so
// this function does. A coordinator that lacks the API causes UNSUPPORTED_VERSION.
func requestCoordinator[R kmsg.Response](ctx context.Context, c *Client, group string, req kmsg.Request, status func(R) error) (resp R, id int32, err error) {
	return requestPinned(ctx, c, group, nil, req, status)
}

// requestPinned is requestCoordinator for a change to offsets. It fails if a topic in ids has been replaced.
func requestPinned[R kmsg.Response](ctx context.Context, c *Client, group string, ids topicIDs, req kmsg.Request, status func(R) error) (resp R, id int32, err error) {
	attempt := func() error {
		found := c.adm().FindGroupCoordinators(ctx, group)[group]
		if found.Err != nil {
			return found.Err
		}
		id = found.NodeID
		broker := c.kafka.Broker(int(id))
		versions, err := apiVersions(ctx, broker)
		if err != nil {
			return err
		}
		if !serves(versions, kmsg.Key(req.Key())) {
			return withMessage(kerr.UnsupportedVersion, fmt.Sprintf("broker %d does not serve %s: upgrade it", id, kmsg.NameForKey(req.Key())))
		}
		send := broker.Request
		if ids == nil {
			send = broker.RetriableRequest
		}
		response, err := send(ctx, req)
		if err != nil {
			return err
		}
		resp = response.(R)
		return status(resp)
	}
	err = awaitCoordinator(ctx, func() error {
		if ids == nil {
			return attempt()
		}
		return c.retryPinned(ctx, ids, attempt)
	})
	return resp, id, err
}

// awaitCoordinator repeats attempt for a while if the coordinator is moving or loading, or its topic is being created. It
// also does so if franz-go has asked a broker for the coordinator that an outage excludes, because it then tries no other.
func awaitCoordinator(ctx context.Context, attempt func() error) error {
	for began := time.Now(); ; {
		err := attempt()
		cause := err
		if some, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(some.Errs) > 0 {
			cause = some.Errs[0].Err
		}
		repeat, delay := isAny(cause, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress), coordinatorBackoff
		if errors.As(cause, new(unreachableError)) {
			repeat, delay = true, outageRetryBackoff
		}
		if !repeat || time.Since(began) > coordinatorTimeout || backoff.Sleep(ctx, delay) != nil {
			return err
		}
	}
}

func serves(versions *kmsg.ApiVersionsResponse, key kmsg.Key) bool {
	return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
}

var errNoResult = errors.New("the coordinator's response has no result for the group")

// A lateCoordinatorError has the ID of a coordinator that did not respond within the limit of a query.
type lateCoordinatorError int32

func (e lateCoordinatorError) Error() string {
	return fmt.Sprintf("the coordinator, broker %d, did not respond in time", int32(e))
}

func (lateCoordinatorError) Unwrap() error { return context.DeadlineExceeded }

// reachableCoordinator returns the coordinator of a group, or an error if the outage includes it.
func (c *Client) reachableCoordinator(ctx context.Context, group string) (int32, error) {
	found := c.adm().FindGroupCoordinators(ctx, group)[group]
	if found.Err != nil {
		return 0, groupError(group, fmt.Errorf("cannot find the coordinator: %w", found.Err))
	}
	if err := c.outage.brokers[found.NodeID]; err != nil {
		return 0, groupError(group, fmt.Errorf("its state and offsets are unknown, because the coordinator is broker %d, and %w", found.NodeID, err))
	}
	return found.NodeID, nil
}

// AvoidHanging returns a Client for one change to the given groups. If brokers hang, that Client does not wait for them, and
// AvoidHanging fails if one of them coordinates a group. Brokers that are merely down cause no error, because a change
// can wait for their replacement. The caller must call release.
func (c *Client) AvoidHanging(ctx context.Context, groups ...string) (_ *Client, release func(), _ error) {
	view, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, err
	}
	if !view.outage.hanging {
		release()
		return c, func() {}, nil
	}
	if err := view.FindCoordinators(ctx, groups...); err != nil {
		release()
		return nil, nil, err
	}
	return view, release, nil
}

// FindCoordinators prepares a Client from ForChange for a change to groups. It fails if one of their coordinators is
// unreachable. During an outage, franz-go would otherwise ask a single broker for a coordinator, which may be down.
func (c *Client) FindCoordinators(ctx context.Context, groups ...string) error {
	if !c.outage.exists() && !c.outage.hanging {
		return nil
	}
	ctx, cancel := c.step(ctx, surveyTimeout)
	defer cancel()
	for _, id := range groups {
		if _, err := c.reachableCoordinator(ctx, id); errors.As(err, new(unreachableError)) {
			return err
		}
		_, _ = c.group(ctx, id) // makes franz-go remember the coordinator; the change reports any failure
	}
	return nil
}

// describeError converts the error of a request that describes one type of group. It returns ErrNoGroup if the group cannot
// be of that type.
func describeError(id string, err error) error {
	if isAny(err, kerr.GroupIDNotFound, kerr.UnsupportedVersion) {
		err = ErrNoGroup
	}
	return groupError(id, err)
}

func groupError(id string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("group %q: %w", id, err)
}

// groupConfigs returns the configs that are set on a group. It returns none if the user may not read them.
func (c *Client) groupConfigs(ctx context.Context, id string) (map[string]string, error) {
	described, err := c.resourceConfigs(ctx, ConfigResource{GroupConfigs, id})
	if unauthorized(err) {
		return nil, nil
	}
	set := map[string]string{}
	for key, entry := range described {
		if entry.Origin == ConfigOrigin(GroupConfigs) {
			set[key] = *cmp.Or(entry.Value, new(""))
		}
	}
	return set, err
}

// PingCoordinators returns an error unless the coordinators of the groups respond.
func (c *Client) PingCoordinators(ctx context.Context, groups ...string) error {
	const pingedMax = 200 // enough to reach every coordinator, without a request for each of many thousand groups
	for _, id := range groups[:min(len(groups), pingedMax)] {
		if _, err := c.group(ctx, id); Recoverable(err) {
			return err
		}
	}
	return nil
}
