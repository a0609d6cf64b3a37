package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// HandleClusterGroups registers the route that collects what all brokers know about a group:
//
//	GET /cluster/group?id=GROUP   returns a ClusterGroupReport
func (s *Server) HandleClusterGroups(explain func(ctx context.Context, id string) []rpc.BrokerView) {
	s.Handle("GET /cluster/group", JSON(func(r *http.Request) (any, error) {
		id := r.URL.Query().Get("id")
		return mergeViews(id, explain(r.Context(), id))
	}))
}

// A ClusterGroupReport is the coordinator's report of a group and, for a share group, the reports of the partition leaders.
type ClusterGroupReport struct {
	GroupReport
	Shares *ShareReport `json:"shares,omitempty"`
}

// A ShareReport lists the records that a share group has in flight.
type ShareReport struct {
	DeliveryCountLimit int              `json:"deliveryCountLimit,omitempty"`
	MaxRecordLocks     int              `json:"maxRecordLocks,omitempty"`
	Partitions         []SharePartition `json:"partitions"`        // those that members are fetching
	Missing            []MissingBroker  `json:"missing,omitempty"` // brokers whose partitions are not listed
	Hidden             int              `json:"hidden,omitempty"`  // partitions of topics that the caller may not describe

	Repairs []extension.ShareRepair `json:"repairs,omitempty"` // of the last hour
}

// A SharePartition is a leader's report of one partition. Its times are relative to the Now of the whole report.
type SharePartition struct {
	Leader int32 `json:"leader"`
	share.PartitionExplanation
}

// A MissingBroker is a broker that has not reported.
type MissingBroker struct {
	Broker int32  `json:"broker"`
	Error  string `json:"error"`
}

// unknownState is the state of a share group whose coordinator has not reported.
const unknownState = "Unknown"

func mergeViews(id string, views []rpc.BrokerView) (*ClusterGroupReport, error) {
	r, shares := new(ClusterGroupReport), &ShareReport{Partitions: []SharePartition{}}
	for _, v := range views {
		if v.Group != nil {
			r.GroupReport = GroupReport(*v.Group)
		}
	}
	for _, v := range views {
		if v.Err != nil {
			shares.Missing = append(shares.Missing, MissingBroker{v.Broker, v.Err.Error()})
		}
		if v.Shares != nil {
			shares.Repairs = append(shares.Repairs, v.Shares.Repairs...)
		}
		if v.Shares == nil || len(v.Shares.Partitions) == 0 {
			continue
		}
		if r.Type == "" {
			r.GroupReport = GroupReport{Group: id, Type: "share", State: unknownState, Now: v.Shares.Now}
		}
		shares.add(v.Broker, v.Shares, r.Now)
	}
	slices.SortFunc(shares.Partitions, func(a, b SharePartition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	switch {
	case r.Type == "share":
		r.Shares = shares
	case r.Type != "":
	case shares.Missing == nil || slices.ContainsFunc(views, func(v rpc.BrokerView) bool { return v.Coordinator }):
		return nil, statusErrorf(http.StatusNotFound, "group %q does not exist", id)
	default:
		return nil, statusErrorf(http.StatusNotFound, "this broker is not the coordinator of group %q, and broker %d %w: %s",
			id, shares.Missing[0].Broker, api.ErrNotReported, shares.Missing[0].Error)
	}
	return r, nil
}

// add adds a leader's partitions, and converts their times from the leader's clock to that of now.
func (r *ShareReport) add(leader int32, e *share.Explanation, now time.Time) {
	r.DeliveryCountLimit, r.MaxRecordLocks = e.DeliveryCountLimit, e.MaxRecordLocks
	convert := func(list []share.RecordRange) []share.RecordRange {
		list = slices.Clone(list)
		for i, held := range list {
			if !held.LockExpires.IsZero() {
				list[i].LockExpires = now.Add(held.LockExpires.Sub(e.Now))
			}
		}
		return list
	}
	for _, p := range e.Partitions {
		p.InFlight, p.Redelivered = convert(p.InFlight), convert(p.Redelivered)
		r.Partitions = append(r.Partitions, SharePartition{leader, p})
	}
}

// ExplainClusterGroup returns the report of a group from any broker.
func (c *Client) ExplainClusterGroup(ctx context.Context, id string) (*ClusterGroupReport, error) {
	r := new(ClusterGroupReport)
	return r, c.Get(ctx, "/cluster/group?id="+url.QueryEscape(id), r)
}

// rangesShown limits the ranges in flight that the text lists for one partition.
const rangesShown = 10

// Text returns the report as text.
func (r *ClusterGroupReport) Text() string {
	if r.Shares == nil {
		return r.GroupReport.Text()
	}
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(human.Printable(fmt.Sprintf(format, args...)) + "\n") }
	if r.State == unknownState {
		line("group %s: share; its coordinator has not reported", r.Group)
	} else {
		b.WriteString(r.GroupReport.Text())
	}
	for _, repair := range r.Shares.Repairs {
		line("warning: %v", repair)
	}
	for _, p := range r.Shares.Partitions {
		line("%s-%d on broker %d: start offset %d, %s not delivered yet", p.Topic, p.Partition, p.Leader, p.StartOffset,
			human.Count(max(p.HighWatermark-p.EndOffset, 0), "offset"))
		if p.Full {
			line("  no new record is delivered until offset %d is acknowledged, because share.partition.max.record.locks=%d is reached", p.StartOffset, r.Shares.MaxRecordLocks)
		}
		if len(p.InFlight) == 0 {
			line("  no record is in flight")
		}
		shown := p.InFlight[:min(len(p.InFlight), rangesShown)]
		for _, held := range shown {
			line("  in flight: %s", r.rangeText(held))
		}
		if more := len(p.InFlight) - len(shown) + p.Omitted; more > 0 {
			line("  in flight: %s", human.Count(more, "more range"))
		}
		for _, held := range p.Redelivered {
			line("  redelivered: %s", r.rangeText(held))
		}
	}
	if r.Shares.Hidden > 0 {
		line("not shown without the permission Describe on the topic: %s", human.Count(r.Shares.Hidden, "partition"))
	} else if len(r.Shares.Partitions) == 0 && len(r.Shares.Missing) == 0 {
		line("no member is fetching, so no record is acquired; gregor groups describe shows the start offsets and the lag")
	}
	for _, m := range r.Shares.Missing {
		line("the partitions that broker %d leads are missing: %s", m.Broker, m.Error)
	}
	return b.String()
}

func (r *ClusterGroupReport) rangeText(held share.RecordRange) string {
	text := fmt.Sprintf("offsets %d to %d", held.First, held.Last)
	if held.First == held.Last {
		text = fmt.Sprintf("offset %d", held.First)
	}
	text += fmt.Sprintf(", %d of %d deliveries, ", held.DeliveryCount, r.Shares.DeliveryCountLimit)
	holder := fmt.Sprintf("%s (client %q at %s)", held.Member, held.ClientID, strings.TrimPrefix(held.ClientHost, "/"))
	switch {
	case held.State == "acquired" && held.LockExpires.IsZero():
		return text + "held by " + holder
	case held.State == "acquired":
		return text + "held by " + holder + ", lock expires in " + human.Duration(max(held.LockExpires.Sub(r.Now), 0))
	case held.State == "archiving":
		return text + "being written to the dead letter queue"
	case held.Member != "":
		return text + held.State + ", last held by " + holder
	}
	return text + held.State
}
