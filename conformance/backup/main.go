// Command backup is the bank of the conformance suite of the same name.
//
//	backup BROKERS transfer     transfers money until it is killed
//	backup BROKERS audit MIN    checks the accounts and the groups, transfers some more, and checks again
//
// Each teller is a group that reads the topic orders. For each order it writes two entries to ledger and two balances to the
// compacted topic balances, and commits its offset, in one transaction. One teller speaks the protocol of Kafka 3.7, in which
// all transactions have the same producer epoch.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

const accountsPerTeller = 7

var tellers = map[string]*kversion.Versions{"old": kversion.V3_7_0(), "new": kversion.Stable()}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: backup BROKERS transfer | audit MIN")
	}
	ctx, seeds := context.Background(), kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	if os.Args[2] == "transfer" {
		transferAll(ctx, seeds, nil, -1)
		return
	}
	const more = 3
	before := must(audit(ctx, seeds))
	transferAll(ctx, seeds, before.balances, more)
	after := must(audit(ctx, seeds))
	for name := range tellers {
		if before.transfers[name] < must(strconv.ParseInt(os.Args[3], 10, 64)) || after.transfers[name] != before.transfers[name]+more {
			log.Fatalf("teller %s has %d transfers, and %d after %d more", name, before.transfers[name], after.transfers[name], more)
		}
	}
	fmt.Println("transfers:", before.transfers)
}

// transferAll lets each teller commit count transfers, or any number if count is negative.
func transferAll(ctx context.Context, seeds kgo.Opt, balances map[string]int64, count int) {
	var running sync.WaitGroup
	for name, versions := range tellers {
		own := map[string]int64{}
		maps.Copy(own, balances)
		running.Go(func() {
			session := must(kgo.NewGroupTransactSession(seeds, kgo.MaxVersions(versions), kgo.TransactionalID(name), kgo.ConsumerGroup(name),
				kgo.ConsumeTopics("orders"), kgo.ProducerLinger(0), kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond)))
			defer session.Close()
			for attempt, left := 1, count; left != 0; attempt++ {
				orders := session.PollRecords(ctx, 1).Records()
				if len(orders) > 0 && transfer(ctx, session, name, orders[0].Offset, own, attempt%20 != 0) {
					left--
				}
			}
		})
	}
	running.Wait()
}

// transfer reports whether it has committed the transaction, and updates balances if so.
func transfer(ctx context.Context, session *kgo.GroupTransactSession, teller string, order int64, balances map[string]int64, commit bool) bool {
	must(0, session.Begin())
	changes := map[string]int64{
		fmt.Sprint(teller, "/", order%accountsPerTeller):     -order - 1,
		fmt.Sprint(teller, "/", (order+3)%accountsPerTeller): order + 1,
	}
	var records []*kgo.Record
	for account, change := range changes {
		records = append(records,
			&kgo.Record{Topic: "ledger", Key: []byte(account), Value: fmt.Append(nil, change)},
			&kgo.Record{Topic: "balances", Key: []byte(account), Value: fmt.Append(nil, balances[account]+change)})
	}
	failure := session.ProduceSync(ctx, records...).FirstErr()
	if !must(session.End(ctx, kgo.TransactionEndTry(commit && failure == nil))) {
		return false
	}
	for account, change := range changes {
		balances[account] += change
	}
	return true
}

type books struct{ balances, transfers map[string]int64 }

// audit reads the committed records. The ledger must add up to the balances and to zero, and each group must be at its next order.
func audit(ctx context.Context, seeds kgo.Opt) (books, error) {
	client := must(kgo.NewClient(seeds, kgo.ConsumeTopics("ledger", "balances"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond)))
	defer client.Close()
	admin, b, sums, total := kadm.NewClient(client), books{map[string]int64{}, map[string]int64{}}, map[string]int64{}, int64(0)
	ends := stableEnds(ctx, admin)
	for len(ends) > 0 {
		for _, r := range client.PollFetches(ctx).Records() {
			id, account := fmt.Sprint(r.Topic, r.Partition), string(r.Key)
			if r.Offset+1 >= ends[id] {
				delete(ends, id)
			}
			if r.Attrs.IsControl() {
				continue
			}
			amount := must(strconv.ParseInt(string(r.Value), 10, 64))
			if r.Topic == "balances" {
				b.balances[account] = amount
				continue
			}
			sums[account], total = sums[account]+amount, total+amount
			if amount > 0 {
				teller, _, _ := strings.Cut(account, "/")
				b.transfers[teller]++
			}
		}
	}
	if total != 0 || !maps.Equal(sums, b.balances) {
		return b, fmt.Errorf("the ledger adds up to %d, with the accounts %v, and the balances are %v", total, sums, b.balances)
	}
	var wrong error
	for name := range tellers {
		offset, _ := must(admin.FetchOffsets(kadm.RequireStable(ctx), name)).Lookup("orders", 0)
		if offset.At != b.transfers[name] {
			wrong = errors.Join(wrong, fmt.Errorf("group %s resumes at order %d after %d transfers", name, offset.At, b.transfers[name]))
		}
	}
	return b, wrong
}

// stableEnds waits until no transaction is open, and returns the ends of the partitions that have records.
func stableEnds(ctx context.Context, admin *kadm.Client) map[string]int64 {
	for ; ; time.Sleep(50 * time.Millisecond) {
		ends, settled := map[string]int64{}, true
		stable, stableErr := admin.ListCommittedOffsets(ctx, "ledger", "balances")
		high, highErr := admin.ListEndOffsets(ctx, "ledger", "balances")
		high.Each(func(o kadm.ListedOffset) {
			settled = settled && stable[o.Topic][o.Partition].Offset == o.Offset
			if o.Offset > 0 {
				ends[fmt.Sprint(o.Topic, o.Partition)] = o.Offset
			}
		})
		if settled && errors.Join(stableErr, highErr, stable.Error(), high.Error()) == nil {
			return ends
		}
	}
}
