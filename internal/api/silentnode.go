package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/api/silentnode"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file puts the prompts of package silentnode into Fetch and Produce responses.

// Neither error matches replica.ErrNotLeaderOrFollower, which would add the partition's leader to the response. A client that
// knows the leader sends no Metadata request. Only franz-go's producers get a leader; see leaderHint.
var (
	errPrompt = errcode.New(kerr.NotLeaderForPartition, "another broker has stopped responding; refresh the metadata and retry")
	errHeld   = errcode.New(kerr.NotLeaderForPartition, "an earlier batch for this partition was rejected; retry that one first")
)

// promptedClient returns the state of a request's connection, or nil if its client gets no prompts.
func promptedClient(r *Request) *silentnode.Client {
	if r.Conn == nil {
		return nil
	}
	return stateOf(r).prompted
}

// prompt fails one partition of a consumer's fetch if a prompt is due. It prefers a partition without records.
func (f *fetchWork) prompt(c *silentnode.Client) {
	if !c.Due() {
		return
	}
	served := func(p *replica.FetchPartition) bool {
		return p.Result.Err == nil && !p.Result.Diverging && !p.Result.Redirected
	}
	i := slices.IndexFunc(f.refs, func(p *replica.FetchPartition) bool { return served(p) && p.Result.Read.Slice.Size() == 0 })
	if i < 0 {
		i = slices.IndexFunc(f.refs, served)
	}
	if i >= 0 && c.Prompt() {
		f.failPartition(&f.refs[i].Result, errPrompt)
	}
}

// promptable returns the producer of a valid record set. ok is false if a retry could duplicate or reorder its records, or if
// the connection gets no prompts.
func (p *produceWork) promptable(set []byte) (_ record.Producer, ok bool) {
	b := record.Batch(set)
	if p.number == 0 || p.acks != -1 || p.transactional || b.Magic() != 2 || b.ProducerID() < 0 {
		return record.Producer{}, false
	}
	return record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()}, true
}

// promptBeforeAppend returns an error if a batch must not be appended.
func (p *produceWork) promptBeforeAppend(partition *replica.Partition, producer record.Producer) error {
	b := silentnode.Batch{Partition: partition.ID(), Producer: producer}
	switch {
	case p.client.Holds(b):
		return errHeld
	case p.client.Due() && partition.State().Leading && p.client.PromptProducer(p.number, b):
		return errPrompt
	}
	return nil
}

// promptAfterWait reports whether a committed batch must fail nevertheless. The producer's retry is then a duplicate, which
// the log does not append. A producer whose buffer is full of records for the silent broker sends no further request.
func (p *produceWork) promptAfterWait(wait *produceWait) bool {
	return wait.promptable && p.client.PromptProducer(p.number, silentnode.Batch{Partition: wait.p.ID(), Producer: wait.producer})
}

// leaderHint returns the leader and epoch that the response names for a partition, and has their endpoints listed. The
// partition has either moved or been prompted. The leader is -1 if the response names none.
//
// franz-go adopts endpoints only together with a later leader epoch. Its prompt therefore names this broker with such an
// epoch, and lists the silent brokers without a port, so that it drops their connections.
func (p *produceWork) leaderHint(name []byte, id uuid.UUID, i int32, prompted bool) (leader, epoch int32) {
	img := p.s.Metadata()
	t := topicIn(img, name, id)
	leader, epoch = partitionLeader(img, t, i)
	switch {
	case leader < 0, prompted && !p.client.NeedsHint():
		return -1, -1
	case prompted && leader == p.s.NodeID:
		epoch, p.silent = p.s.SilentNodes.HintEpoch(topic.Partition{Topic: t.Name, Partition: i}, epoch), p.s.SilentNodes.Silent()
		p.leader = append(p.leader, p.silent...)
		for _, b := range img.Brokers() { // older releases of franz-go forget the brokers that a hint omits
			if !b.Fenced {
				p.leader = append(p.leader, b.ID)
			}
		}
	case p.client.IgnoresHint(topic.Partition{Topic: t.Name, Partition: i}, epoch):
		return -1, -1
	}
	p.leader = append(p.leader, leader)
	return leader, epoch
}
