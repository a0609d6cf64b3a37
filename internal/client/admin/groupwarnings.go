package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

const (
	groupCheckTimeout = time.Second // for each of the checks in this file, which only add warnings
	groupWarningsMax  = 5           // of each kind; the rest are only counted
)

// PastEndWarning returns the consequence and the remedy if offsets of the group are past the log end, or else "".
func (g *Group) PastEndWarning() string {
	i := slices.IndexFunc(g.Partitions, func(p *GroupPartition) bool { return p.PastEnd })
	if i < 0 {
		return ""
	}
	p, advice := g.Partitions[i], "nothing is needed if health has the notice unsynced-lost for the partition; "+
		"otherwise its consumers may skip new records; stop them and run gregor groups reset"
	if g.Type == ShareGroup {
		advice = "a gregor leader moves the start offset back when a member fetches; with Apache Kafka, run gregor groups reset"
	}
	return fmt.Sprintf("group %.255q is past the log end in %s (%s-%d: offset %d, log end %d), so the log may have been truncated: %s",
		g.Group, human.Count(TotalsOf(g.Partitions).PastEnd, "partition"), p.Topic, p.Partition, p.Committed, p.End, advice)
}

// DeletedUnreadWarning returns the consequence and the remedy if records were deleted before the group had read them,
// or else "".
func (g *Group) DeletedUnreadWarning() string {
	affected := slices.DeleteFunc(slices.Clone(g.Partitions), func(p *GroupPartition) bool { return p.DeletedUnread == 0 })
	if len(affected) == 0 {
		return ""
	}
	p, advice := affected[0], "its consumers continue where auto.offset.reset says; gregor groups reset --to beginning makes them read the remaining records"
	if g.Type == ShareGroup {
		advice = "its members continue at the log start"
	}
	return fmt.Sprintf("group %.255q has %s deleted unread in %s (%s-%d: offset %d, log start %d): %s",
		g.Group, human.Count(TotalsOf(affected).DeletedUnread, "offset"), human.Count(len(affected), "partition"),
		p.Topic, p.Partition, p.Committed, p.Start, advice)
}

// deletedUnreadNotices returns one notice for all groups that have lost records, with the largest losses first.
func deletedUnreadNotices(groups []GroupSummary) []Problem {
	// Many clients do not commit past the marker of the last transaction.
	isRecord := func(p *GroupPartition) bool { return p.DeletedUnread > 1 }
	affected := slices.DeleteFunc(slices.Clone(groups), func(g GroupSummary) bool {
		return g.Totals == nil || !slices.ContainsFunc(g.Partitions, isRecord)
	})
	if len(affected) == 0 {
		return nil
	}
	slices.SortStableFunc(affected, func(a, b GroupSummary) int { return cmp.Compare(b.Totals.DeletedUnread, a.Totals.DeletedUnread) })
	var names []string
	for _, g := range affected {
		names = append(names, fmt.Sprintf("%.255q (%s)", g.Group.Group, human.Count(g.Totals.DeletedUnread, "offset")))
	}
	cause := fmt.Sprintf("records were deleted unread for %s, namely %s",
		human.Count(len(affected), "group"), strings.Join(firstWarnings(names, "further groups"), ", "))
	return []Problem{newProblem(problem.DeletedUnread, cause, "run gregor groups describe, and then reset or delete the group")}
}

// RepairWarnings describes the latest repairs of a share group.
func (g *Group) RepairWarnings() []string { return repairWarnings(g.Repairs) }

func repairWarnings(repairs []extension.ShareRepair) (list []string) {
	for _, r := range repairs {
		list = append(list, r.String())
	}
	return firstWarnings(list, "further repairs of share partitions, which the brokers have logged")
}

func firstWarnings(list []string, rest string) []string {
	if len(list) <= groupWarningsMax {
		return list
	}
	return append(list[:groupWarningsMax], fmt.Sprintf("%s: %d", rest, len(list)-groupWarningsMax))
}

// groupWarnings names the groups that are past the log end or were recently repaired, as far as brokers report them in time.
// The notices name those that have lost records, and their messages are among the warnings.
func (c *Client) groupWarnings(ctx context.Context) (warnings []string, notices []Problem) {
	ctx, cancel := context.WithTimeout(ctx, groupCheckTimeout)
	defer cancel()
	var repaired, pastEnd []string
	var requests sync.WaitGroup
	requests.Go(func() { repaired = repairWarnings(c.shareRepairs(ctx, "")) })
	groups, _, _ := c.SummarizeGroups(ctx, LagOptions{}) // other checks report brokers that do not respond
	for i := range groups {
		if warning := groups[i].PastEndWarning(); warning != "" {
			pastEnd = append(pastEnd, warning)
		}
	}
	requests.Wait()
	warnings, notices = append(firstWarnings(pastEnd, "further groups that are past the log end"), repaired...), deletedUnreadNotices(groups)
	for _, notice := range notices {
		warnings = append(warnings, notice.Message)
	}
	return warnings, notices
}

// shareRepairs returns the recent repairs of a share group, or of all if id is empty, with the latest first. It omits brokers
// that do not respond in time or lack the extension.
func (c *Client) shareRepairs(ctx context.Context, id string) []extension.ShareRepair {
	ctx, cancel := context.WithTimeout(ctx, groupCheckTimeout)
	defer cancel()
	brokers := c.kafka.DiscoveredBrokers()
	lists := make([][]extension.ShareRepair, len(brokers))
	var requests sync.WaitGroup
	for i, broker := range brokers {
		requests.Go(func() {
			req := kmsg.NewPtrDescribeClusterRequest()
			req.UnknownTags.Set(extension.ShareRepairsTag, []byte(id))
			resp, err := req.RequestWith(ctx, broker)
			if err != nil {
				return
			}
			value, _ := extension.Find(&resp.UnknownTags, extension.ShareRepairsTag)
			if json.Unmarshal(value, &lists[i]) != nil {
				lists[i] = nil
			}
		})
	}
	requests.Wait()
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b extension.ShareRepair) int { return b.Time.Compare(a.Time) })
	return all
}
