package faultdir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Fixture is the log directories of one broker, into which faults are injected.
type Fixture struct {
	Name string
	Dirs []string // log.dirs
	Set  []string // additional settings
	Tree *Tree
	// Corrupt is true if the directories are already corrupt, so that any fault is a second one.
	Corrupt bool
	// Older returns an earlier version of a file, or false if there is none.
	Older func(name string) ([]byte, bool)

	once       sync.Once
	prepareErr error

	baseline *Reading
	findings map[string]bool // what "gregor check" reports without a fault
	resent   map[topic.Partition]record.Batch
	alarms   []Violation // violations that occur without a fault
	chooser  *chooser
}

// stepTimeout limits each step of a run: a startup, a reading or a shutdown.
const stepTimeout = 20 * time.Second

// A Result is the outcome of one run.
type Result struct {
	Fault      Fault
	Scope      *Scope
	StartupErr error // the startup error, if the fault justifies one
	Violations []Violation
	Skipped    bool     // a partition is not served, and the fault justifies that
	HeldBack   bool     // a transaction whose marker may be lost counts as open
	Foreign    bool     // records of another partition were read: a whole .log file was exchanged
	Reported   bool     // "gregor check" has a new finding
	Noticed    []string // differences that a client would notice
	Warnings   []string
	Findings   []string // the new findings of "gregor check"
}

// Prepare takes the baseline reading, without a fault. It must be called before Run. Later calls return the first
// result.
func (s *Fixture) Prepare() error {
	s.once.Do(func() { s.prepareErr = s.prepare() })
	return s.prepareErr
}

func (s *Fixture) prepare() error {
	fs, err := s.Tree.Mem()
	if err != nil {
		return err
	}
	findings, err := checkTree(s.Tree, s.Dirs)
	if err != nil {
		return err
	}
	s.findings = map[string]bool{}
	for _, f := range findings {
		s.findings[f.String()] = true
	}
	b, err := start(fs, s.Dirs, s.Set, stepTimeout)
	if err != nil {
		return err
	}
	if s.baseline, err = b.read(nil); err == nil {
		err = s.prepareResending(b)
	}
	s.chooser = newChooser(s.Tree, s.Older)
	return errors.Join(err, b.stop(stepTimeout))
}

// prepareResending finds the idempotent batches that the broker recognizes as duplicates when they are sent again, even
// after a restart. That excludes the producers of old directories, which have expired by then.
func (s *Fixture) prepareResending(b *server) error {
	s.resent = map[topic.Partition]record.Batch{}
	for id, p := range s.baseline.Partitions {
		if p.Sequenced != nil && !topic.IsInternal(id.Topic) {
			s.resent[id] = p.Sequenced
		}
	}
	offsets, err := b.produce(s.resent)
	if err != nil {
		return err
	}
	for id, at := range offsets {
		if at.offset != s.resent[id].BaseOffset() {
			delete(s.resent, id)
		}
	}
	c := newChecker(&Scope{}, s.baseline)
	if err := s.exercise(c, &Result{Scope: c.scope}, s.Tree); err != nil {
		return err
	}
	s.alarms = c.list
	maps.DeleteFunc(s.resent, func(id topic.Partition, _ record.Batch) bool { return c.repeated[id] })
	return nil
}

// resend retries those batches. None may be appended again unless its first copy is lost, and each one that is
// acknowledged must be readable.
func (s *Fixture) resend(c *checker, b *server, before *Reading) error {
	offsets, err := b.produce(s.resent)
	for id, got := range offsets {
		batch := s.resent[id]
		if got.offset >= 0 && got.offset != batch.BaseOffset() && !c.scope.Lost[id].has(batch.LastOffset()) {
			c.repeated[id] = true
			c.violate(Repeated, "%v: the batch of offset %d was appended again at %d", id, batch.BaseOffset(), got.offset)
		}
		want, have := s.baseline.Partitions[id], before.Partitions[id]
		if last := batch.LastOffset(); got.offset == batch.BaseOffset() && want != nil && have != nil && last >= have.Start && want.has(last) && !have.has(last) {
			c.violate(Lost, "%v: the batch of offset %d is acknowledged again, and cannot be read", id, batch.BaseOffset())
		}
	}
	return err
}

func checkTree(t *Tree, dirs []string) ([]check.Finding, error) {
	fs, err := t.Mem()
	if err != nil {
		return nil, err
	}
	report, err := check.Dirs(context.Background(), dirs, check.Options{FS: fs})
	return report.Findings, err
}

func (s *server) read(baseline *Reading) (*Reading, error) {
	c, err := s.connect(stepTimeout)
	if err != nil {
		return nil, err
	}
	defer c.close()
	return read(c, baseline)
}

// Run injects the faults into a copy of the fixture, runs a broker on it, and checks the result.
func (s *Fixture) Run(faults ...Fault) (*Result, error) {
	tree := s.Tree
	r := &Result{Scope: &Scope{}}
	for _, f := range faults {
		next, err := f.Apply(tree, s.Older)
		if err != nil {
			return nil, err
		}
		scope := scopeOf(f, tree, next)
		if r.Fault.Kind == "" {
			r.Fault, r.Scope = f, scope
		} else {
			r.Scope.merge(scope)
		}
		tree = next
	}
	c := newChecker(r.Scope, s.baseline)
	findings, err := checkTree(tree, s.Dirs)
	if err != nil {
		findings = append(findings, check.Finding{File: tree.Names()[0], Message: err.Error()})
	}
	for _, f := range findings {
		if !s.findings[f.String()] {
			r.Findings = append(r.Findings, f.String())
		}
	}
	r.Reported = len(r.Findings) > 0
	err = s.exercise(c, r, tree)
	r.Noticed, r.Skipped, r.HeldBack, r.Foreign = c.noticed, c.skipped, c.heldBack, c.foreign
	if r.StartupErr != nil {
		r.Noticed = append(r.Noticed, "startup failed: "+r.StartupErr.Error())
	}
	if len(r.Noticed) > 0 && !r.Reported && !r.Scope.Silent {
		c.violate(Unseen, "%s", r.Noticed[0])
	}
	if r.Fault.Kind == Vanished && len(r.Noticed) > 0 && !r.Scope.Silent && !r.brokerReportsLoss() {
		c.violate(Unreported, "%s", r.Noticed[0])
	}
	r.Violations = c.list
	if s.Corrupt || len(faults) > 1 {
		r.Violations = slices.DeleteFunc(r.Violations, func(o Violation) bool { return !o.Rule.always() })
	}
	return r, err
}

// brokerReportsLoss reports whether the broker has logged that the partition with the fault has lost records.
func (r *Result) brokerReportsLoss() bool {
	p, _ := partitionOf(r.Fault.Path)
	return slices.ContainsFunc(r.Warnings, func(line string) bool {
		namesLoss := strings.Contains(line, "lost") || strings.Contains(line, "missing")
		onlyPrecaution := strings.Contains(line, "without a trace") // a margin follows a crash of Kafka, also without a fault
		return namesLoss && !onlyPrecaution && strings.Contains(line, "partition="+p.String())
	})
}

// merge adds the scope of another fault.
func (s *Scope) merge(o *Scope) {
	s.MayFailStartup = s.MayFailStartup || o.MayFailStartup
	s.Unclean, s.ForeignTxns = s.Unclean || o.Unclean, s.ForeignTxns || o.ForeignTxns
	s.MinEnd = o.MinEnd
	maps.Copy(s.Shifted, o.Shifted)
	for p := range o.Touched {
		s.Touched[p] = true
		s.Lost[p] = append(s.Lost[p], o.Lost[p]...)
	}
	for p := range o.Epochs {
		s.Epochs[p], s.OtherEpochs[p] = true, s.OtherEpochs[p] || o.OtherEpochs[p]
	}
	for p, apart := range o.MaySkip {
		s.MaySkip[p] = s.MaySkip[p] || apart
	}
	for p := range o.Returned {
		s.Returned[p] = true
	}
	for p := range o.Foreign {
		s.Foreign[p] = true
	}
	for p := range o.Gaps {
		s.Gaps[p] = true
	}
	for p, longer := range o.Longer {
		s.Longer[p] = s.Longer[p] || longer
	}
	for p := range o.Starts {
		s.Starts[p] = true
	}
}

// exercise starts a broker on the tree, reads everything and appends a record. Then it checks a restart after a clean
// shutdown, and one after a kill.
func (s *Fixture) exercise(c *checker, r *Result, tree *Tree) error {
	fs, err := tree.Mem()
	if err != nil {
		return err
	}
	b, err := start(fs, s.Dirs, s.Set, stepTimeout)
	if err != nil {
		s.checkStartupError(c, r, err)
		return nil
	}
	defer func() { r.Warnings = b.log.all() }()
	first, err := b.read(s.baseline)
	if err != nil {
		c.violate(Fails, "reading: %v", err)
		_ = b.stop(stepTimeout) // the failure is already reported
		return nil
	}
	c.checkReading(first)
	appended, err := b.append(first)
	if err != nil {
		c.violate(Fails, "appending: %v", err)
		_ = b.stop(stepTimeout) // the failure is already reported
		return nil
	}
	c.checkAppends(first, appended)
	killed, err := b.tree()
	if err != nil {
		return err
	}
	if err := b.stop(stepTimeout); err != nil {
		c.violate(Fails, "shutdown: %v", err)
		return nil
	}
	clean, err := b.tree()
	if err != nil {
		return err
	}
	if err := s.checkFalseAlarms(c, r, clean); err != nil {
		return err
	}
	for id := range c.baseline.Partitions {
		if first.Partitions[id] == nil && !samePartition(id, tree, clean) {
			c.violate(Lost, "%v: the partition is not served, and its files have changed", id)
		}
	}
	s.restart(c, "clean shutdown", clean, first, appended)
	s.restart(c, afterKill, killed, first, appended)
	return nil
}

const afterKill = "kill"

// samePartition reports whether the files of a partition are the same in two trees.
func samePartition(p topic.Partition, a, b *Tree) bool {
	files := func(t *Tree) map[string]string {
		list := map[string]string{}
		for name, file := range t.Files {
			if path.Base(path.Dir(name)) == p.String() {
				list[name] = string(file.Data)
			}
		}
		return list
	}
	return maps.Equal(files(a), files(b))
}

// checkFalseAlarms reports corruption that "gregor check" finds away from the fault, that is, in what the broker wrote.
func (s *Fixture) checkFalseAlarms(c *checker, r *Result, clean *Tree) error {
	findings, err := checkTree(clean, s.Dirs)
	if err != nil {
		return err
	}
	for _, f := range findings {
		if f.Severity == check.Damage && !s.findings[f.String()] && !r.Fault.near(f.File) && !r.Scope.covers(f) {
			if o := (Violation{FalseAlarm, f.String()}); !slices.Contains(s.alarms, o) {
				c.violate(FalseAlarm, "%v", f)
			}
		}
	}
	return nil
}

// covers reports whether a finding is about a partition that the fault affects.
func (s *Scope) covers(f check.Finding) bool {
	for _, list := range []map[topic.Partition]bool{s.Touched, s.Longer, s.MaySkip} {
		for p, is := range list {
			if is && (strings.Contains(f.Message, p.String()) || strings.Contains(f.File, p.String())) {
				return true
			}
		}
	}
	return false
}

// near reports whether a file is changed by the fault, or belongs to the same partition as one that is.
func (f Fault) near(file string) bool {
	for _, touched := range []string{f.Path, f.Other} {
		_, partition := partitionOf(touched)
		if touched != "" && (file == touched || path.Dir(file) == touched || partition && (path.Dir(file) == path.Dir(touched) || file == path.Dir(touched))) {
			return true
		}
	}
	return false
}

func (s *Fixture) checkStartupError(c *checker, r *Result, err error) {
	switch {
	case errors.Is(err, errHangs):
		c.violate(Hangs, "%v", err)
	case !r.Scope.MayFailStartup:
		c.violate(StartupFailed, "%v", err)
	case !names(err, r.Fault.Path):
		r.StartupErr = err
		c.violate(Unnamed, "%v", err)
	default:
		r.StartupErr = err
	}
}

// names reports whether an error names a file. For a fault in the metadata log, it is enough that the error mentions
// the metadata.
func names(err error, file string) bool {
	if kindOf(file) == MetaProperties && strings.Contains(err.Error(), "node.id") {
		return true // the file disagrees with the other directories
	}
	return strings.Contains(err.Error(), path.Base(file)) || strings.Contains(file, metadataDir) && strings.Contains(err.Error(), "metadata")
}

// restart starts a broker again, and compares what clients read with the first reading plus the appended records.
func (s *Fixture) restart(c *checker, what string, tree *Tree, first *Reading, appended map[topic.Partition]Record) {
	fs, err := tree.Mem()
	if err != nil {
		c.violate(Fails, "%v", err)
		return
	}
	b, err := start(fs, s.Dirs, s.Set, stepTimeout)
	if err != nil {
		c.violate(Changed, "startup after %s: %v", what, err)
		return
	}
	got, err := b.read(s.baseline)
	if err == nil {
		c.checkRestart(what, tree, first, got, appended)
		err = s.resend(c, b, got)
	}
	if err != nil {
		c.violate(Changed, "after %s: %v", what, err)
	}
	if err := b.stop(stepTimeout); err != nil {
		c.violate(Fails, "shutdown after %s: %v", what, err)
	}
}

// newRecord is the record that is appended to each partition.
var newRecord = record.Record{Timestamp: 1_760_000_000_000, Key: []byte("new"), Value: []byte("written after a fault")}

// append appends a record to each partition that clients may write to, and returns the records as stored. If an append
// is rejected, the record's offset is -1 minus the error code.
func (s *server) append(r *Reading) (map[topic.Partition]Record, error) {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(newRecord); err != nil {
		return nil, err
	}
	batch := b.Build()
	batches := map[topic.Partition]record.Batch{}
	for id, p := range r.Partitions {
		if !topic.IsInternal(id.Topic) && p.Err == "" {
			batches[id] = batch
		}
	}
	offsets, err := s.produce(batches)
	appended := map[topic.Partition]Record{}
	for id, at := range offsets {
		r := newRecord
		r.Offset = at.offset
		if at.appendTime >= 0 {
			r.Timestamp, r.TimestampType = at.appendTime, record.LogAppendTime
		}
		appended[id] = Record{r.Offset, r.Timestamp, digest(r), -1, -1}
	}
	return appended, err
}

// A place is where a batch was written. If it was rejected, offset is -1 minus the error code.
type place struct{ offset, appendTime int64 }

// produce sends one batch to each of the partitions.
func (s *server) produce(batches map[topic.Partition]record.Batch) (map[topic.Partition]place, error) {
	places := map[topic.Partition]place{}
	if len(batches) == 0 {
		return places, nil
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10_000
	for _, id := range slices.SortedFunc(maps.Keys(batches), topic.Partition.Compare) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: id.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		batch := slices.Clone(batches[id])
		batch.SetBaseOffset(0)
		last.Partitions = append(last.Partitions, kmsg.ProduceRequestTopicPartition{Partition: id.Partition, Records: batch})
	}
	c, err := s.connect(stepTimeout)
	if err != nil {
		return nil, err
	}
	defer c.close()
	resp, err := request[*kmsg.ProduceResponse](c, 9, req)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			at := place{p.BaseOffset, p.LogAppendTime}
			if p.ErrorCode != 0 {
				at.offset = -1 - int64(p.ErrorCode)
			}
			places[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = at
		}
	}
	return places, nil
}

// checkAppends checks the offsets of the new records.
func (c *checker) checkAppends(first *Reading, appended map[topic.Partition]Record) {
	for id, r := range appended {
		offset := r.Offset
		want, have := c.baseline.Partitions[id], first.Partitions[id]
		switch {
		case offset < 0:
			c.violate(Unavailable, "%v: append: %s", id, codeName(int16(-1-offset)))
		case want != nil && offset < c.minEnd(id, want):
			c.violate(Reused, "%v: a new record has offset %d, the log ended at %d", id, offset, want.End)
		case offset != have.End:
			c.violate(Wrong, "%v: a new record has offset %d, the log ended at %d", id, offset, have.End)
		}
	}
}

// checkRestart checks a reading after a restart. It must equal the first reading plus the appended records.
func (c *checker) checkRestart(what string, tree *Tree, first, got *Reading, appended map[topic.Partition]Record) {
	for _, id := range first.partitions() {
		want, have := first.Partitions[id], got.Partitions[id]
		if c.scope.Foreign[id] {
			continue // a log with the records of two partitions cannot be consistent
		}
		if have != nil && have.Err == "" && notServed(want.Err) && c.scope.MaySkip[id] {
			want = c.baseline.Partitions[id] // at the first reading, the broker had not yet reported its partitions' directories to the controller
		}
		if have == nil || have.Err != want.Err {
			c.violate(Changed, "%v after %s: %s, was %s", id, what, have.state(), want.state())
			continue
		}
		end, stable := want.End, want.LastStable
		uncommitted, committed := want.Uncommitted, want.Committed
		loose := c.scope.Touched[id] || c.scope.Longer[id] // a lost batch may have ended a transaction
		advanced := loose && have.LastStable > stable
		if added, ok := appended[id]; ok && added.Offset >= 0 {
			uncommitted = append(slices.Clone(uncommitted), added)
			if stable == end || advanced && added.Offset < have.LastStable {
				stable, committed = added.Offset+1, append(slices.Clone(committed), added)
			}
			end = added.Offset + 1
		}
		if what == afterKill && c.killHidesEnd(id, first, end, tree) && have.End == end+topic.OffsetMargin {
			if stable == end {
				stable = have.End
			}
			end = have.End
		}
		if advanced {
			stable = max(stable, have.LastStable)
		}
		longer := c.scope.Longer[id] && have.End > end && have.LastStable >= stable
		if have.Start != want.Start || !longer && (have.End != end || have.LastStable != stable) {
			c.violate(Changed, "%v after %s: start %d, last stable %d, end %d, was %d, %d, %d", id, what,
				have.Start, have.LastStable, have.End, want.Start, stable, end)
		}
		if !slices.Equal(have.Uncommitted, uncommitted) {
			c.violate(Changed, "%v after %s: %s", id, what, difference(have.Uncommitted, uncommitted))
		}
		if advanced {
			committed = c.decided(id, want, have, committed)
		}
		if !slices.Equal(have.Committed, committed) {
			c.violate(Changed, "%v after %s, committed: %s", id, what, difference(have.Committed, committed))
		}
	}
}

// decided returns what read_committed consumers must get if the last stable offset has advanced since the first
// reading: the same records as before, plus the records in between that the baseline has as committed.
func (c *checker) decided(id topic.Partition, want, have *PartitionReading, committed []Record) []Record {
	baseline, found := c.baseline.Partitions[id], byOffset(have.Uncommitted)
	list := slices.DeleteFunc(slices.Clone(committed), func(r Record) bool { return r.Offset >= have.LastStable })
	if baseline == nil {
		return list
	}
	got := byOffset(have.Committed)
	for _, r := range baseline.toBeCommitted() {
		given := got[r.Offset] == r // otherwise consumers get an error, because its marker is lost
		if found[r.Offset] == r && (given || !c.undecided(baseline, r, c.scope.Lost[id])) && r.Offset >= want.LastStable && r.Offset < have.LastStable {
			list = append(list, r)
		}
	}
	slices.SortFunc(list, func(a, b Record) int { return cmp.Compare(a.Offset, b.Offset) })
	return slices.Compact(list)
}

// state describes whether a partition is served.
func (p *PartitionReading) state() string {
	switch {
	case p == nil:
		return "unknown"
	case p.Err == "":
		return "served"
	}
	return p.Err
}

// difference describes the first difference between two lists of records.
func difference(got, want []Record) string {
	for i := range max(len(got), len(want)) {
		switch {
		case i >= len(got):
			return fmt.Sprintf("offset %d is gone", want[i].Offset)
		case i >= len(want):
			return fmt.Sprintf("offset %d is new", got[i].Offset)
		case got[i] != want[i]:
			return fmt.Sprintf("offset %d is %+v, was %+v", got[i].Offset, got[i], want[i])
		}
	}
	return ""
}
