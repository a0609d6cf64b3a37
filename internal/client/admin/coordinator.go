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

	"github.com/gregor-kafka/gregor/internal/backoff"
)

const (
	coordinatorTimeout = 15 * time.Second // limits the retries while a coordinator moves or loads
	coordinatorBackoff = 100 * time.Millisecond
)

// requestCoordinator sends req to the coordinator of a group, and returns the response and the coordinator's ID. status
// extracts the error of a response. franz-go neither routes nor retries all requests of share groups and streams groups, so
// this function does. A coordinator that lacks the API causes UNSUPPORTED_VERSION.
func requestCoordinator[R kmsg.Response](ctx context.Context, c *Client, group string, req kmsg.Request, status func(R) error) (resp R, id int32, err error) {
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
		response, err := broker.RetriableRequest(ctx, req)
		if err != nil {
			return err
		}
		resp = response.(R)
		return status(resp)
	}
	err = awaitCoordinator(ctx, attempt)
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
