//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

func (r *run) backupDir() string { return r.path("data", "backups") }

// begin starts the load, the standby and the backups on the previous release.
func (r *run) begin(ctx context.Context) error {
	err := inTurn(ctx, r.main.createDisks, r.main.start, r.createTopics, r.main.awaitHealth, r.startApplication,
		func(ctx context.Context) error { return r.startLoad(ctx, loadTopics) })
	if err != nil {
		return err
	}
	r.loaded = time.Now()
	if err := r.startStandby(ctx); err != nil {
		return err
	}
	backoff.Sleep(ctx, *interval)
	return inTurn(ctx, r.createBackup, r.main.auditAll)
}

func (c *cluster) auditAll(ctx context.Context) error {
	if err := c.audit(ctx); err != nil {
		return err
	}
	return c.auditResults(ctx)
}

func (r *run) upgrade(ctx context.Context) error {
	for _, n := range r.main.nodes {
		err := r.restart(ctx, "upgrade", n, syscall.SIGTERM, func() error {
			n.binary = r.binary
			return nil
		})
		if err != nil {
			return err
		}
		backoff.Sleep(ctx, *interval/3)
		if err := r.awaitDelivery(ctx, r.ledger.acknowledged()); err != nil {
			return err
		}
	}
	if err := inTurn(ctx, r.main.auditAll, r.upgradeStandby); err != nil {
		return err
	}
	return r.setRetention(ctx, retention.Milliseconds())
}

func (r *run) setRetention(ctx context.Context, ms int64) error {
	return r.main.do(ctx, slices.Concat([]string{"topics", "alter", "--config", fmt.Sprint("retention.ms=", ms)}, loadTopics)...)
}

// injectFaults takes the faults in a random order, and repeats that in another order.
func (r *run) injectFaults(ctx context.Context) error {
	r.faultPhase.from = time.Now()
	defer func() { r.faultPhase.to = time.Now() }()
	backups, stopBackups := context.WithCancel(ctx)
	defer stopBackups()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for backoff.Sleep(backups, *retention/2) == nil {
			if err := r.backUp(ctx); err != nil {
				r.abort(err)
			}
		}
	}()
	var pending []string
	for round := 1; time.Since(r.faultPhase.from) < *duration; round++ {
		if len(pending) == 0 {
			pending = strings.Split(*faultsFlag, ",")
			r.random.Shuffle(len(pending), func(i, j int) { pending[i], pending[j] = pending[j], pending[i] })
		}
		began := time.Now()
		if err := r.round(ctx, faults[pending[0]]); err != nil {
			return fmt.Errorf("fault %d (%s): %w", round, pending[0], err)
		}
		r.injected[pending[0]]++
		pending = pending[1:]
		backoff.Sleep(ctx, min(*interval-time.Since(began), *duration-time.Since(r.faultPhase.from)))
	}
	stopBackups()
	<-stopped
	return context.Cause(ctx)
}

// round injects a fault while a topic is deleted, checks both clusters, and replaces one consumer.
func (r *run) round(ctx context.Context, fault func(*run, context.Context) error) error {
	return inTurn(ctx,
		r.fillUndeleted,
		r.main.step("topics", "delete", undeletedTopic),
		func(ctx context.Context) error { return fault(r, ctx) },
		r.main.step("topics", "undelete", undeletedTopic),
		func(ctx context.Context) error { return r.awaitDelivery(ctx, r.ledger.acknowledged()) },
		func(ctx context.Context) error { return r.main.audit(ctx, bulkTopic) },
		func(ctx context.Context) error { return r.expectRejection(ctx, validatedTopic, kerr.InvalidRecord) },
		func(ctx context.Context) error {
			return r.expectRejection(ctx, undeletedTopic, kerr.TopicAuthorizationFailed)
		},
		r.main.auditResults,
		r.recordCommits,
		r.checkStandby,
		r.replaceConsumer,
		r.main.awaitHealth)
}

func inTurn(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// produceOnce writes records with a new client.
func (c *cluster) produceOnce(ctx context.Context, user string, records ...*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, deliveryLimit)
	defer cancel()
	producer, err := c.client(user, kgo.WithContext(ctx), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return failf("producing to %s in the cluster %s: %w", records[0].Topic, c.name, err)
	}
	return nil
}

func (r *run) fillUndeleted(ctx context.Context) error {
	s := r.ledger.streams[partition{undeletedTopic, 0}]
	var records []*kgo.Record
	for m, ok := r.ledger.next(s, 10, time.Now()); ok; m, ok = r.ledger.next(s, 10, time.Now()) {
		records = append(records, m.record())
	}
	if err := r.main.produceOnce(ctx, adminUser, records...); err != nil {
		return err
	}
	for _, written := range records {
		r.ledger.acknowledge(s.partition, recordOf(written).seq, time.Now())
	}
	return nil
}

// expectRejection sends a record without a schema as the user of the load.
func (r *run) expectRejection(ctx context.Context, topic string, want error) error {
	err := r.main.produceOnce(ctx, appUser, &kgo.Record{Topic: topic, Value: []byte("no schema")})
	if f, ok := errors.AsType[failure](err); !ok || !errors.Is(f.error, want) {
		return failf("a record for %s got the result %v instead of %v", topic, err, want)
	}
	return nil
}

// replaceConsumer makes the next group resume from its committed offsets. The Streams applications take a turn too.
func (r *run) replaceConsumer(ctx context.Context) error {
	turn := r.replaced % (len(libraries) + 1)
	r.replaced++
	if turn == len(libraries) {
		return inTurn(ctx, r.application.stop, r.main.runApplication)
	}
	r.clients[libraries[turn]].consume()
	return nil
}

// recordCommits passes the groups' offsets to the ledger.
func (r *run) recordCommits(ctx context.Context) error {
	return await(ctx, "the offsets of the groups", time.Minute, func() (all error) {
		for _, group := range libraries {
			offsets, err := r.admin.FetchOffsets(ctx, group)
			offsets.Each(func(o kadm.OffsetResponse) {
				if o.Err == nil {
					r.ledger.commit(group, partition{o.Topic, o.Partition}, o.At)
				}
			})
			all = errors.Join(all, err, offsets.Error())
		}
		return all
	})
}

func (r *run) createBackup(ctx context.Context) error {
	return r.main.do(ctx, "backup", "create", r.backupDir(), "--exclude", undeletedTopic, "--timeout", "20m")
}

// backUp takes a backup, prunes and verifies. A backup may be partial only if it overlaps with an injection.
func (r *run) backUp(ctx context.Context) error {
	before := r.disturbances.Load()
	err := r.createBackup(ctx)
	if err != nil && (before%2 == 1 || r.disturbances.Load() != before) {
		log.Printf("a backup during an injection is incomplete: %v", err)
		r.partialBackups++
		return nil
	}
	if err != nil {
		return err
	}
	r.backups++
	return r.main.script(ctx, []string{"backup", "prune", r.backupDir(), "--keep", "2"}, []string{"backup", "verify", r.backupDir(), "--timeout", "20m"})
}

// finish stops the load, and reads the main cluster once more. It ends retention first, because the checks of the copies
// could otherwise take so long that all records expire.
func (r *run) finish(ctx context.Context) error {
	if err := r.setRetention(ctx, -1); err != nil {
		return err
	}
	return inTurn(ctx, r.stopLoad, r.main.auditAll, r.application.stop, r.recordCommits)
}

func (r *run) restoreBackup(ctx context.Context) error {
	if err := r.backUp(ctx); err != nil {
		return err
	}
	if err := r.main.do(ctx, "backup", "restore", r.backupDir(), "--data", r.restored.nodes[0].data, "--nodes", "1", "--keep-all"); err != nil {
		return err
	}
	return inTurn(ctx, r.restored.start, r.restored.checkCopy, r.restored.checkWritable)
}

// checkCopy checks that a cluster has the records and the group offsets of the main one.
func (c *cluster) checkCopy(ctx context.Context) error {
	if err := c.audit(ctx, undeletedTopic); err != nil {
		return err
	}
	return inTurn(ctx, c.auditResults, c.checkOffsets)
}

// checkOffsets checks that no group is before the offsets that recordCommits has seen.
func (c *cluster) checkOffsets(ctx context.Context) error {
	client, err := c.client(adminUser)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, group := range libraries {
		var offsets kadm.OffsetResponses
		err := await(ctx, "the offsets of the group "+group, time.Minute, func() (err error) {
			offsets, err = kadm.NewClient(client).FetchOffsets(ctx, group)
			return errors.Join(err, offsets.Error())
		})
		if err != nil {
			return err
		}
		for p, least := range c.ledger.commits(group) {
			if o, _ := offsets.Lookup(p.topic, p.index); o.At < least {
				return failf("the cluster %s has offset %d of %v for the group %s, which had committed %d", c.name, o.At, p, group, least)
			}
		}
	}
	return nil
}

func (c *cluster) checkWritable(ctx context.Context) error {
	return c.produceOnce(ctx, adminUser, &kgo.Record{Topic: plainTopic, Value: []byte("writable")})
}

// shutDown stops all nodes cleanly, and checks their directories.
func (r *run) shutDown(ctx context.Context) error {
	nodes := slices.Concat(r.restored.nodes, r.standby.nodes, r.main.nodes)
	for _, n := range nodes {
		if err := n.stop(syscall.SIGTERM); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := n.cluster.do(ctx, "check", "--quiet", n.data); err != nil {
			return err
		}
	}
	return nil
}
