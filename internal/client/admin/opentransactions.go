package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An OpenTransaction is the part of an unfinished transaction that is in one partition.
type OpenTransaction struct {
	Partition       topic.Partition `json:"partition"`
	FirstOffset     int64           `json:"firstOffset"`
	HighWatermark   int64           `json:"highWatermark"`
	ProducerID      int64           `json:"producerId"`
	ProducerEpoch   int16           `json:"producerEpoch"`
	TransactionalID string          `json:"transactionalId"` // "" if no coordinator has reported the producer ID
	LastWrite       time.Time       `json:"lastWrite,omitzero"`

	// HoldsLastStable is set for the oldest open transaction of the partition. Its first offset is the last stable offset.
	HoldsLastStable bool `json:"holdsLastStableOffset"`

	// Blocked is the number of offsets from FirstOffset to the high watermark. read_committed consumers cannot read them
	// before the transaction ends.
	Blocked int64 `json:"blocked"`

	Hanging bool `json:"hanging"` // see HangingTransaction

	// Unchecked means that no coordinator has reported the transaction, and that it is unknown whether it hangs.
	Unchecked bool `json:"unchecked,omitempty"`
}

// A TransactionSurvey is what the coordinators and the partitions' leaders know about transactions.
type TransactionSurvey struct {
	Transactions []Transaction     // sorted by ID
	Open         []OpenTransaction // sorted by partition and first offset
}

// SurveyTransactions describes all transactional IDs, and the open transactions of each partition whose last stable
// offset is below its high watermark. What a broker does not report in time, or the user may not see, is missing, and
// incomplete says why.
func (c *Client) SurveyTransactions(ctx context.Context) (s TransactionSurvey, incomplete, err error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return s, nil, err
	}
	defer release()
	m, err := topicMetadata(ctx, c.kafka)
	if err != nil {
		return s, nil, err
	}
	leaders := leaderTableOf(m.Topics)
	var openErr, listErr, hangingErr error
	s.Open, openErr = c.blockingTransactions(ctx, leaders)

	limited, cancel := context.WithTimeout(ctx, 2*surveyTimeout)
	defer cancel()
	s.Transactions, listErr = c.DescribeTransactions(limited)
	listErr = cmp.Or(listErr, offlineCoordinators(leaders, topic.TransactionState, "transactions"))
	byProducer := make(map[int64]*Transaction, len(s.Transactions))
	for i := range s.Transactions {
		byProducer[s.Transactions[i].ProducerID] = &s.Transactions[i]
	}
	var untracked kadm.TopicsSet
	var suspects []*OpenTransaction
	for i := range s.Open {
		o := &s.Open[i]
		x := cmp.Or(byProducer[o.ProducerID], &Transaction{})
		o.TransactionalID = x.ID
		if !slices.Contains(x.Partitions[o.Partition.Topic], o.Partition.Partition) {
			untracked.Add(o.Partition.Topic, o.Partition.Partition)
			suspects = append(suspects, o)
		}
	}
	if len(untracked) > 0 && listErr == nil {
		if hangingErr = c.markHanging(limited, s.Open, untracked); hangingErr != nil {
			hangingErr = fmt.Errorf("cannot tell whether transactions hang: %w", hangingErr)
		}
	}
	for _, o := range suspects {
		o.Unchecked = !o.Hanging && (listErr != nil || hangingErr != nil)
	}
	if listErr == nil && hangingErr == nil { // otherwise the survey is already marked as incomplete
		listErr = c.checkTransactionVisibility(limited)
	}
	return s, errors.Join(listErr, openErr, hangingErr, c.CheckTopicVisibility(limited)), ctx.Err()
}

// blockingTransactions returns the open transactions of the partitions whose last stable offset is below their high
// watermark. Comparing the offsets first is much cheaper than describing the producers of all partitions.
func (c *Client) blockingTransactions(ctx context.Context, leaders leaderTable) (list []OpenTransaction, _ error) {
	stable, stableErr := c.offsetsFromLeaders(ctx, leaders, LatestTimestamp, true)
	ends, endErr := c.offsetsFromLeaders(ctx, leaders, LatestTimestamp, false)
	var blocked []Selection
	for name, offsets := range stable {
		s := Selection{Topic: name}
		for n, offset := range offsets {
			if offset >= 0 && offset < ends.at(name, int32(n)) {
				s.Partitions = append(s.Partitions, int32(n))
			}
		}
		if s.Partitions != nil {
			blocked = append(blocked, s)
		}
	}
	if len(blocked) == 0 {
		return nil, cmp.Or(stableErr, endErr)
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	producers, err := c.DescribeProducers(ctx, blocked...)
	for _, p := range producers {
		end := ends.at(p.Partition.Topic, p.Partition.Partition)
		if p.TransactionStart >= 0 {
			list = append(list, OpenTransaction{Partition: p.Partition, FirstOffset: p.TransactionStart, HighWatermark: end,
				ProducerID: p.ProducerID, ProducerEpoch: int16(p.ProducerEpoch), LastWrite: p.LastWrite, Blocked: max(end-p.TransactionStart, 0)})
		}
	}
	slices.SortFunc(list, func(a, b OpenTransaction) int {
		return cmp.Or(a.Partition.Compare(b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	for i := range list {
		list[i].HoldsLastStable = (i == 0 || list[i-1].Partition != list[i].Partition) && list[i].Blocked > 0
	}
	return list, errors.Join(cmp.Or(stableErr, endErr), err)
}

// markHanging sets Hanging for the transactions in the given partitions. After an error, some may be left unmarked.
func (c *Client) markHanging(ctx context.Context, open []OpenTransaction, in kadm.TopicsSet) error {
	hanging, err := c.hanging(ctx, in)
	for _, h := range hanging {
		i, found := slices.BinarySearchFunc(open, h, func(o OpenTransaction, h HangingTransaction) int {
			return cmp.Or(o.Partition.Compare(h.Partition), cmp.Compare(o.FirstOffset, h.FirstOffset))
		})
		if found {
			open[i].Hanging = true
		}
	}
	return err
}
