package admin

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// verifyStallsMax is how many responses in a row may leave all comparisons where they were.
const verifyStallsMax = 3

// A MirrorVerification is the result of VerifyMirror.
type MirrorVerification struct {
	Name       string                 `json:"name"`
	Partitions []mirroring.Comparison `json:"partitions"`
}

// Equal reports whether every partition was compared to its end without a difference.
func (v *MirrorVerification) Equal() bool {
	return !slices.ContainsFunc(v.Partitions, func(c mirroring.Comparison) bool { return !c.Complete || c.Difference != "" || c.Error != "" })
}

// VerifyMirror compares the copies of the topics that match a pattern with their source. A broker works for a limited time on
// each request, so it repeats the request and calls unfinished in between. A partial result may come with an error.
func (c *Client) VerifyMirror(ctx context.Context, name, topics string, unfinished func(*MirrorVerification)) (*MirrorVerification, error) {
	return verifyMirror(name, unfinished, func(from []mirroring.Position) ([]mirroring.Comparison, error) {
		resp, err := c.callMirrors(ctx, mirroring.Request{Action: mirroring.Verify, Name: name, Topics: topics, From: from})
		return resp.Comparisons, err
	})
}

func verifyMirror(name string, unfinished func(*MirrorVerification), compare func([]mirroring.Position) ([]mirroring.Comparison, error)) (*MirrorVerification, error) {
	first, err := compare(nil)
	if err != nil {
		return nil, err
	}
	v := &MirrorVerification{name, append([]mirroring.Comparison{}, first...)}
	for stalls := 0; ; {
		open := map[topic.Partition]*mirroring.Comparison{}
		var from []mirroring.Position
		for i := range v.Partitions {
			switch c := &v.Partitions[i]; {
			case c.Complete || c.Difference != "" || c.Error != "":
			case stalls == verifyStallsMax:
				c.Error = "the comparison does not advance"
			default:
				open[topic.Partition{Topic: c.Topic, Partition: c.Partition}] = c
				from = append(from, mirroring.Position{Topic: c.Topic, Partition: c.Partition, Offset: c.Next})
			}
		}
		if len(from) == 0 {
			return v, nil
		}
		unfinished(v)
		more, err := compare(from)
		if err != nil {
			return v, err
		}
		stalls++
		for _, next := range more {
			if c := open[topic.Partition{Topic: next.Topic, Partition: next.Partition}]; c != nil && extendComparison(c, next) {
				stalls = 0
			}
		}
	}
}

// extendComparison adds the continuation of a comparison to it, and reports whether it has advanced.
func extendComparison(c *mirroring.Comparison, next mirroring.Comparison) bool {
	advanced := next.Next > c.Next || next.Complete
	if c.First == c.Next && next.Error == "" { // nothing was compared so far
		c.First = next.First
	}
	c.Next, c.Complete, c.Difference, c.Error = max(c.Next, next.Next), next.Complete, next.Difference, next.Error
	c.Batches += next.Batches
	c.Compacted += next.Compacted
	return advanced
}
