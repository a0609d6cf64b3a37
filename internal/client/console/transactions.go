package console

import (
	"context"
	"fmt"
	"sort"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// transactionCommandsMax limits the commands that the page shows for hanging transactions.
const transactionCommandsMax = 10

// A transactionRow is a transactional ID in the list of transactions.
type transactionRow struct {
	admin.Transaction
	age time.Duration // when the snapshot was taken; 0 if no transaction is open
}

// Age returns how long the transaction had been open when the snapshot was taken.
func (t *transactionRow) Age() time.Duration { return t.age.Truncate(time.Second) }

// Timeout returns the time after which the coordinator aborts the transaction.
func (t *transactionRow) Timeout() time.Duration {
	return time.Duration(t.TimeoutMs) * time.Millisecond
}

// Written returns the partitions of the open transaction as text.
func (t *transactionRow) Written() string { return partitionRanges(t.Partitions) }

// A transactionSurvey holds all transactional IDs, and the transactions that block partitions.
type transactionSurvey struct {
	rows       []transactionRow        // open transactions first, the oldest at the top
	open       []admin.OpenTransaction // hanging transactions first
	incomplete error
}

func surveyTransactions(ctx context.Context, s *session, _ transactionSurvey) (transactionSurvey, error) {
	found, incomplete, err := s.client.SurveyTransactions(ctx)
	next := transactionSurvey{rows: make([]transactionRow, len(found.Transactions)), incomplete: incomplete}
	for i, t := range found.Transactions {
		next.rows[i].Transaction = t
		if !t.Started.IsZero() {
			next.rows[i].age = max(time.Since(t.Started), 1)
		}
	}
	sort.SliceStable(next.rows, func(i, j int) bool { return next.rows[i].age > next.rows[j].age })
	for _, hanging := range []bool{true, false} {
		for _, o := range found.Open {
			if o.Hanging == hanging {
				next.open = append(next.open, o)
			}
		}
	}
	return next, err
}

type transactionsView struct {
	IDs      *list[transactionRow]
	Open     *list[admin.OpenTransaction]
	OpenJSON string // the URL of the JSON form of Open
	Taken    time.Time

	Known, Ongoing, Blocked, Hanging int
	Incomplete                       bool // the counts are lower bounds
	Oldest                           time.Duration
	Commands                         []string // abort the first hanging transactions
}

// transactionsPage has two JSON forms: the transactional IDs and, with list=partitions, the open transactions by partition.
func transactionsPage(r *request) (*page, error) {
	p := &page{template: "transactions", Title: "Transactions"}
	s, err := snapshotOf(r.ctx, r.session, p, surveyTransactions)
	if err != nil {
		return nil, err
	}
	s.announce(r)
	p.note("This page is incomplete", s.value.incomplete)
	v := &transactionsView{Taken: s.taken, Known: len(s.value.rows), Incomplete: s.value.incomplete != nil, OpenJSON: r.urlWith("list", "partitions", "format", formatJSON)}
	for i := range s.value.rows {
		if t := &s.value.rows[i]; t.age > 0 {
			v.Ongoing, v.Oldest = v.Ongoing+1, max(v.Oldest, t.Age())
		}
	}
	for _, o := range s.value.open {
		if o.HoldsLastStable {
			v.Blocked++
		}
		if o.Hanging {
			v.Hanging++
			if v.Hanging <= transactionCommandsMax {
				v.Commands = append(v.Commands, transactionAbortCommand(o))
			}
		}
	}
	if v.IDs, err = transactionListing().apply(r, s.value.rows); err != nil {
		return nil, err
	}
	if v.Open, err = transactionOpenListing().apply(r, s.value.open); err != nil {
		return nil, err
	}
	p.Data, p.View = v.IDs.Rows, v
	if r.param("list") == "partitions" {
		p.Data = v.Open.Rows
	}
	return p, nil
}

func transactionAbortCommand(o admin.OpenTransaction) string {
	partition := human.ShellWord(o.Partition.String())
	if partition[0] == '-' {
		partition = "-- " + partition
	}
	return fmt.Sprint("gregor transactions abort ", partition, " ", o.FirstOffset)
}

func transactionListing() listing[transactionRow] {
	type row = transactionRow
	id := func(t *row) string { return t.ID }
	return listing[row]{noun: "transactional IDs", text: id,
		columns: []column[row]{
			textColumn("id", "Transactional ID", id),
			textColumn("state", "State", func(t *row) string { return t.State }),
			numberColumn("age", "Age", func(t *row) time.Duration { return t.age }),
			numberColumn("timeout", "Timeout", (*row).Timeout),
			plainColumn[row]("Partitions"),
			numberColumn("producer", "Producer ID", func(t *row) int64 { return t.ProducerID }),
			numberColumn("epoch", "Epoch", func(t *row) int16 { return t.ProducerEpoch }),
			numberColumn("coordinator", "Coordinator", func(t *row) int32 { return t.Coordinator }),
		},
		subsets: []subset[row]{{"all", "All", nil}, {"open", "Open", func(t *row) bool { return t.age > 0 }}},
	}
}

func transactionOpenListing() listing[admin.OpenTransaction] {
	type row = admin.OpenTransaction
	text := func(o *row) string { return o.TransactionalID + " " + o.Partition.String() }
	return listing[row]{noun: "open transactions", prefix: "open-", text: text, shared: true, columns: []column[row]{
		{key: "partition", label: "Partition", compare: func(a, b *row) int { return a.Partition.Compare(b.Partition) }},
		textColumn("id", "Transaction", func(o *row) string { return o.TransactionalID }),
		plainColumn[row]("Status"),
		numberColumn("first", "First offset", func(o *row) int64 { return o.FirstOffset }),
		numberColumn("blocked", "Offsets blocked", func(o *row) int64 { return o.Blocked }),
		numberColumn("written", "Last write", func(o *row) int64 { return o.LastWrite.UnixMilli() }),
	}}
}
