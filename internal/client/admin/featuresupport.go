package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	shareFeature   = "share.version"
	streamsFeature = "streams.version"
)

// featureAPI returns the API that a broker must serve before a feature is enabled. Earlier gregor releases register as
// supporting these features although they do not serve them, so the controller's own check passes.
func featureAPI(feature string) (kmsg.Key, bool) {
	switch feature {
	case shareFeature:
		return kmsg.ShareFetch, true
	case streamsFeature:
		return kmsg.StreamsGroupHeartbeat, true
	}
	return 0, false
}

// checkFeatureAPIs checks that all brokers serve the features that a plan raises. If one does not, a feature that the user
// has named causes an error, and a feature that only a release implies keeps its level. A broker that cannot be checked causes a
// warning.
func (c *Client) checkFeatureAPIs(ctx context.Context, plan *FeaturePlan, named map[string]int16) error {
	if !slices.ContainsFunc(plan.Changes, func(change FeatureChange) bool { _, needed := change.neededAPI(); return needed }) {
		return nil
	}
	ids, versions, err := c.brokerVersions(ctx)
	if err != nil {
		return err
	}
	return plan.checkAPIs(named, ids, versions)
}

func (change FeatureChange) neededAPI() (kmsg.Key, bool) {
	key, ok := featureAPI(change.Name)
	return key, ok && change.New > change.Old
}

func (p *FeaturePlan) checkAPIs(named map[string]int16, ids []int32, versions []*kmsg.ApiVersionsResponse) (err error) {
	for i := range p.Changes {
		change := &p.Changes[i]
		key, needed := change.neededAPI()
		if !needed {
			continue
		}
		var lacking, unknown []int32
		for j, v := range versions {
			if v == nil {
				unknown = append(unknown, ids[j])
			} else if !serves(v, key) {
				lacking = append(lacking, ids[j])
			}
		}
		reason := fmt.Sprintf("brokers %v do not serve %s: upgrade them first", lacking, key.Name())
		switch _, isNamed := named[change.Name]; {
		case lacking != nil && isNamed:
			err = errors.Join(err, fmt.Errorf("%s cannot be raised, because %s", change.Name, reason))
		case lacking != nil:
			change.New = change.Old
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s keeps its level, because %s", change.Name, reason))
		case unknown != nil:
			p.Warnings = append(p.Warnings, fmt.Sprintf(
				"brokers %v are offline or do not respond, so their support of %s was not checked: upgrade them before they start again", unknown, change.Name))
		}
	}
	return err
}

// brokerVersions returns the IDs of the registered brokers and their ApiVersions responses, which are nil for those that are
// fenced or do not respond.
func (c *Client) brokerVersions(ctx context.Context) (ids []int32, versions []*kmsg.ApiVersionsResponse, err error) {
	if ids, err = c.onlineBrokers(ctx); err != nil {
		return nil, nil, err
	}
	versions = make([]*kmsg.ApiVersionsResponse, len(ids))
	limited, cancel := context.WithTimeout(ctx, connectTimeout/2)
	defer cancel()
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) {
		if v, err := apiVersions(limited, broker); err == nil {
			versions[i] = v
		}
	})
	fenced, err := c.fencedBrokers(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, id := range fenced {
		ids, versions = append(ids, id), append(versions, nil)
	}
	return ids, versions, nil
}
