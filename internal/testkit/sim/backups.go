package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	backupInterval = 20 * time.Second // at most
	backupTimeout  = time.Minute
	burstDuration  = 300 * time.Millisecond // covers a backup's first two attempts to choose its end
	distantDelay   = 400 * time.Millisecond // about one transaction
	slowBackupRate = 20_000                 // bytes per second; the processor purges records during such a backup
)

// backups are the incremental backups of a run. Only the goroutine that takes them uses list, until done is closed.
type backups struct {
	repository *archive.Repository
	done       chan struct{}
	list       []backup // those that are complete and have all topics
	distant    string   // the address of a broker that gets the requests for offsets late, or empty
}

// A backup is a complete backup, and what was acknowledged before it began.
type backup struct {
	*create.Result
	ends    [partitions]int64
	schemas map[int32]string
}

func newBackups() *backups {
	repository, err := archive.Open(archive.Options{URL: "s3://backups", Store: storetest.New()})
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return &backups{repository: repository, done: make(chan struct{})}
}

// startBackups takes backups until ctx ends, which interrupts the last one.
func (s *simulation) startBackups(ctx context.Context) {
	s.backups = newBackups()
	rng := s.fork()
	s.running.Go(func() {
		defer close(s.backups.done)
		for ; ctx.Err() == nil; time.Sleep(upTo(rng, backupInterval)) {
			if b, err := s.backUp(ctx, pick(rng, []int64{0, 0, slowBackupRate})); err == nil && s.backups.hasAllTopics(ctx, b) {
				s.backups.list = append(s.backups.list, b)
			}
		}
	})
}

// burstTransactions lets the transactors run without pauses for a moment. At their usual rate, a backup would almost never end
// between two markers of one transaction.
func (s *simulation) burstTransactions() {
	for end := time.After(burstDuration); ; {
		select {
		case s.skipPause <- struct{}{}:
		case <-end:
			return
		}
	}
}

// A backupConn calls beforeCut when a backup lists the groups, which it does just before it chooses its end.
type backupConn struct {
	net.Conn
	beforeCut func()
	distant   bool
}

// Write implements net.Conn. It relies on each request being written in a single call.
func (c *backupConn) Write(b []byte) (int, error) {
	if len(b) > 8 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.ListGroups {
		c.beforeCut()
	}
	if len(b) > 8 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.ListOffsets && c.distant {
		time.Sleep(distantDelay)
	}
	return c.Conn.Write(b)
}

// hasAllTopics reports false for a backup that was taken between the deletion of a topic and its undelete.
func (all *backups) hasAllTopics(ctx context.Context, b backup) bool {
	m, err := all.repository.Load(ctx, b.ID)
	return err == nil && m.Topic(txnTopic) != nil && m.Topic(tableTopic) != nil
}

// backUp takes a backup, and returns an error unless it is complete. Any goroutine may call it.
func (s *simulation) backUp(ctx context.Context, bytesPerSecond int64) (b backup, err error) {
	b.schemas = s.schemas.registered()
	for p := range int32(partitions) {
		b.ends[p] = s.checker.known(p)
	}
	distant := s.backups.distant
	burst := sync.OnceFunc(func() { s.running.Go(s.burstTransactions) })
	cluster := source.New(source.Options{Bootstrap: s.addresses(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := s.clients.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &backupConn{nc, burst, address == distant}, nil
	}})
	defer cluster.Close()
	b.Result, err = create.Run(ctx, create.Options{
		Cluster: cluster, Repository: s.backups.repository, BytesPerSecond: bytesPerSecond, Patience: faultMax,
		Exclude: []string{forbiddenTopic}, // an ACL hides it, which would make the backup partial
	})
	s.logger.Info("BACKUP", "result", fmt.Sprintf("%+v", b.Result), "err", err)
	if err == nil && b.State != archive.Complete {
		err = fmt.Errorf("the backup lacks %v", b.Unread)
	}
	return b, err
}

// auditBackups takes a last backup, which must restore the cluster's contents exactly. It then restores one of the earlier
// backups, which were taken during faults.
func (s *simulation) auditBackups() {
	var last backup
	var original *contents
	taken := s.insist("the last backup", backupTimeout, func(ctx context.Context) (err error) {
		<-s.backups.done
		if original, err = s.readContents(ctx, s.addresses()); err != nil {
			return err
		}
		if last, err = s.backUp(ctx, 0); err != nil {
			return err
		}
		after, err := s.readContents(ctx, s.addresses()) // expiring locks can still cause dead letters
		if err != nil {
			return err
		}
		return original.difference(after)
	})
	if !taken || !s.auditRestore("last", last, original.difference) || len(s.backups.list) == 0 {
		return
	}
	s.auditProcessor(append(slices.Clone(s.backups.list), last))
	for _, b := range s.backups.list {
		if err := s.checkCommits(b); err != nil {
			s.checker.violate("backup %s: %v", b.ID, err)
		}
	}
	earlier := pick(s.rng, s.backups.list)
	if !earlier.maySplitTransactions() {
		s.faults["seeds that restore an earlier backup with whole transactions"]++
	}
	s.auditRestore("earlier", earlier, func(restored *contents) error { return earlier.check(original, restored) })
}

// checkCommits returns an error unless a backup has equally many committed transactions in the partitions of txnTopic, or has warned.
// Few cuts fall between two markers, so this check needs no node and runs for every backup.
func (s *simulation) checkCommits(b backup) error {
	m, err := s.backups.repository.Load(s.ctx, b.ID)
	if err != nil || b.maySplitTransactions() {
		return err
	}
	var commits [transactors]int
	for i, p := range m.Topic(txnTopic).Partitions {
		var transactions archive.Transactions
		for batch, err := range s.backups.repository.Batches(s.ctx, p, p.Start) {
			if err != nil {
				return err
			}
			if f, ended := transactions.Add(batch); ended && f.Committed {
				commits[i]++
			}
		}
	}
	if commits[0] != commits[1] {
		return fmt.Errorf("the partitions of %s have %v committed transactions", txnTopic, commits)
	}
	return nil
}

// auditRestore restores a backup to a new node, and checks its contents.
func (s *simulation) auditRestore(host string, b backup, check func(*contents) error) bool {
	disk := vfs.NewMem()
	restored := s.insist("restoring backup "+b.ID, serviceTimeout, func(ctx context.Context) error {
		_, err := restore.Run(ctx, restore.Options{
			Archive: s.backups.repository, Backup: b.ID, FS: disk, Dir: "/data", Brokers: []int32{1}, KeepAll: true, Random: s.streams.Stream("restore " + host), Now: time.Now,
		})
		return err
	})
	if !restored {
		return false
	}
	n, ok := s.startStandalone(host, disk)
	defer n.stop()
	return ok && s.insist("reading the restored backup "+b.ID, serviceTimeout, func(ctx context.Context) error {
		got, err := s.readContents(ctx, n.addresses)
		if err != nil {
			return err
		}
		return errors.Join(check(got), s.checkCopy(ctx, n, b.schemas))
	})
}

// check compares the restore of an earlier backup with the cluster's final contents. It must have the same records up to
// its end, including all that were acknowledged before it began, and it must have whole transactions.
func (b backup) check(final, restored *contents) error {
	for _, p := range copiedPartitions {
		got, want := restored.records[p], final.records[p]
		if p.Topic == topicName && len(got) > 0 && got[len(got)-1].Offset+1 < b.ends[p.Partition] {
			return fmt.Errorf("%v ends at offset %d, but offset %d was acknowledged before the backup", p, got[len(got)-1].Offset, b.ends[p.Partition]-1)
		}
		for len(got) > 0 && p.Topic == topicName && got[0].Offset < want[0].Offset { // the cluster has deleted these since
			got = got[1:]
		}
		if p.Topic != txnTopic && !slices.EqualFunc(got, want[:min(len(got), len(want))], isSameRecord) {
			return fmt.Errorf("%v has the records %v, but the backup has %v", p, offsetsOf(want), offsetsOf(got))
		}
	}
	for i := range transactors {
		id := transactionalID(int32(i))
		all, _ := final.transactions(id)
		got, err := restored.transactions(id)
		switch {
		case !slices.Equal(got, all[:min(len(got), len(all))]):
			return fmt.Errorf("%s has committed the transactions %v, but the backup has %v", id, all, got)
		case b.maySplitTransactions():
		case err != nil:
			return err
		case len(got) > 0 && restored.offsets[i] != got[len(got)-1]:
			return fmt.Errorf("the last transaction of %s is %d, but the group's offset is %d", id, got[len(got)-1], restored.offsets[i])
		}
	}
	return nil
}

func (b backup) maySplitTransactions() bool {
	return slices.ContainsFunc(b.Warnings, func(w string) bool { return strings.Contains(w, "transaction") })
}

// transactions returns the numbers of a transactor's committed transactions in the first partition, and an error unless the other
// partitions have the same.
func (c *contents) transactions(id string) ([]int64, error) {
	first, second := numbersOf(id, c.records[topic.Partition{Topic: txnTopic}]), numbersOf(id, c.records[topic.Partition{Topic: txnTopic, Partition: 1}])
	var inTable []int64
	for key := range c.table {
		if text, own := strings.CutPrefix(key, id+"-"); own {
			number, _ := strconv.ParseInt(text, 10, 64) // the transactor has formatted it
			inTable = append(inTable, number)
		}
	}
	slices.Sort(inTable)
	if !slices.Equal(first, second) || !slices.Equal(first, inTable) {
		return first, fmt.Errorf("the transactions of %s are not atomic: the partitions have %v and %v, and the compacted topic %v", id, first, second, inTable)
	}
	return first, nil
}
