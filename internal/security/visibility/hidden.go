package visibility

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// Hidden describes the topics that a user may not describe.
type Hidden struct {
	Topics     bool `json:"topics"`     // there are some, or that cannot be ruled out
	UserTopics bool `json:"userTopics"` // likewise, without those that hold the brokers' state

	Partitions []Partitions `json:"partitions,omitempty"` // all of them, or none
}

// Unknown reports whether any broker may have replicas that neither a listing nor h shows.
func (h Hidden) Unknown() bool { return h.Topics && len(h.Partitions) == 0 }

// Partitions counts the hidden partitions that are in the same state.
type Partitions struct {
	Count    int     `json:"count"`
	Leader   int32   `json:"leader"` // -1 for none
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	MinISR   int     `json:"minIsr"`
}

// Count returns the number of hidden partitions that match.
func (h Hidden) Count(matches func(Partitions) bool) (n int) {
	for _, p := range h.Partitions {
		if matches(p) {
			n += p.Count
		}
	}
	return n
}

// A Detail says how much Topics requests.
type Detail string

// The values of extension.HiddenTag in a Metadata request.
const (
	Summary        Detail = ""
	WithPartitions Detail = "partitions" // the same as Summary without Describe on the cluster
)

var anything = Hidden{Topics: true, UserTopics: true}

// Topics returns what a list of all topics lacks. With an error, the result says that anything may be hidden.
func Topics(ctx context.Context, from kmsg.Requestor, detail Detail) (h Hidden, _ error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(extension.HiddenTag, []byte(detail))
	resp, err := req.RequestWith(ctx, from)
	if err == nil {
		value, reported := extension.Find(&resp.UnknownTags, extension.HiddenTag)
		if reported {
			err = json.Unmarshal(value, &h)
		} else {
			h, err = probeTopics(ctx, from, resp.Version)
		}
	}
	if err != nil {
		return anything, fmt.Errorf("cannot check whether ACLs hide topics: %w", err)
	}
	return h, nil
}

// HidesGroups reports whether the lists of groups of the brokers lack some, or that cannot be ruled out.
func HidesGroups(ctx context.Context, cluster kmsg.Requestor, brokers []kmsg.Requestor) bool {
	_, seesAll, _ := Probes(ctx, cluster, kmsg.ACLResourceTypeGroup) // the permission to list the ACLs also lists all groups
	return !seesAll && slices.ContainsFunc(brokers, func(broker kmsg.Requestor) bool {
		req := kmsg.NewPtrListGroupsRequest()
		req.UnknownTags.Set(extension.HiddenTag, nil)
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return true
		}
		value, _ := extension.Find(&resp.UnknownTags, extension.HiddenTag)
		return string(value) != "false"
	})
}
