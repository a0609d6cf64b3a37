package repair

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A result is the outcome of a job.
type result struct {
	*Report
	failed bool // the log could not be loaded or read
	loaded bool // the fields below are set

	end, recoveryPoint int64
	start              checkpoint.LogStart
	startListed        bool // the log start offset needs a checkpoint entry

	bytesAdded, largestSegment int64
}

// A job repairs one partition, or rehearses that.
type job struct {
	*partition
	o   *Options
	fs  *guard
	out *Report
	log *offlineLog

	epochs      []checkpoint.EpochEntry      // leader-epoch-checkpoint before the repair
	knownLosses []checkpoint.Loss            // gregor-losses before the repair
	recorded    []checkpoint.LostTransaction // the transactions whose marker is still lost
	gaps        []checkpoint.Loss            // offsets that recovery has taken for unsynced, and not quarantined

	epochsWrong bool // the batches contradict leader-epoch-checkpoint

	sourcesOpened bool
	opened        []*Copy
	lacking       []string // the names of the sources that do not have the partition
	diverged      map[*Copy]bool
}

// repair runs a job and stores its result. An error ends the whole repair, so a problem of this log alone is only
// reported.
func (p *partition) repair(g *guard, o *Options) error {
	p.result = result{Report: newReport()}
	j := &job{partition: p, o: o, fs: g, out: p.result.Report, diverged: map[*Copy]bool{}}
	err := j.run()
	if j.log != nil {
		j.log.Abandon()
	}
	for _, c := range j.opened {
		c.Close()
	}
	if err == nil && g.failed() == nil {
		return nil
	}
	p.result.failed = true
	p.result.loaded = false
	j.out.Restored = nil // the job may have stopped before it wrote them
	affectsOtherLogs := isSystemFault(err) && !errors.Is(err, record.ErrCorrupt)
	if g.failed() != nil || affectsOtherLogs {
		return fmt.Errorf("%s: %w", p.Path, cmp.Or(g.failed(), err))
	}
	if g.dryRun {
		j.out.Steps = nil // Execute skips a partition without steps, so the log stays as it is
	}
	j.out.Unresolved = append(j.out.Unresolved, Problem{p.Path, "cannot be repaired: " + human.ErrorLine(err),
		"Correct the cause and repeat the command, or move the directory out of the log directory."})
	return nil
}

func (j *job) run() error {
	if j.missing && !j.shouldRecreate() {
		return nil
	}
	for _, step := range []func() error{j.prepare, j.load, j.fillRanges, j.extend} {
		if err := step(); err != nil {
			return err
		}
	}
	j.reportGaps()
	j.compareStarts()
	j.recordState()
	var err error
	if j.fs.dryRun {
		err = j.planDerived()
	} else {
		err = j.rebuildDerived()
	}
	j.reportTransactions()
	j.warnAboutLosses()
	return err
}

// load runs the broker's recovery, and quarantines the corrupt ranges.
func (j *job) load() (err error) {
	o := j.dir.LogOptions(j.Partition, j.config, j.assignment)
	o.FS = j.fs
	o.TopicID = j.TopicID
	o.TopicIDRead = true
	o.OnRecovery = j.recordAction
	startIsLost := j.dir.StartsLost && !o.LogStartKnown
	if startIsLost && j.dir.Clean && len(j.epochs) > 0 {
		if o.LogStartOffset, err = j.startFromEpochs(); err != nil {
			return err
		}
	}
	j.fs.onAside = func(file, aside string, size int64) {
		// A pending deletion alone needs no repair.
		isOnlyPendingDeletion := filepath.Ext(file) == ".deleted" && len(j.out.Steps) == 0
		if !j.fs.dryRun || !isOnlyPendingDeletion {
			j.out.step(SetAside, file, "%s to %s", human.Bytes(size), filepath.Base(aside))
		}
	}
	defer func() { j.fs.onAside = nil }()
	l, err := openLog(o)
	if err != nil {
		return err
	}
	j.log = l
	j.log.runTasks()
	j.gaps = l.PendingGaps()
	j.fs.onAside = nil
	looksIntact := len(j.findings) == 0 && len(j.log.Quarantine()) == 0 && len(j.out.Steps) == 0
	if looksIntact && !exists(j.fs, j.file(checkpoint.TransactionsFile)) {
		return nil // the check has just read every batch, so a scrub would find nothing
	}
	if err := j.log.Scrub(func(int) error { return j.fs.failed() }); err != nil {
		return err
	}
	if err := j.findLostEnds(); err != nil {
		return err
	}
	// The corrupt bytes can show the outcome of a transaction, so it must be stored before they leave the log.
	if _, err := j.log.UndecidedTxns(); err != nil {
		return err
	}
	return j.readRecorded()
}

// startFromEpochs returns the log start offset that the leader epochs show, because every broker truncates them there.
// It returns 0 if they start after batches of an old format, which have no leader epoch.
func (j *job) startFromEpochs() (int64, error) {
	start := j.epochs[0].StartOffset
	bases, err := listFiles(j.fs, j.Path, files.LogFile)
	found := false   // the last batch that begins below start
	hasEpoch := true // of that batch
	for _, base := range slices.Backward(bases) {
		if err != nil || found || base >= start {
			continue
		}
		err = scanFile(j.fs, j.Path, base, func(span files.Span) bool {
			if span.Err == nil && span.Batch.BaseOffset() < start {
				found = true
				hasEpoch = span.Batch.LeaderEpoch() >= 0
			}
			return span.Err != nil || span.Batch.BaseOffset() < start
		})
	}
	if !hasEpoch {
		return 0, err
	}
	return start, err
}

// recordAction reports the actions of recovery that a healthy log would not need after a crash.
func (j *job) recordAction(a recovery.Action) {
	startsSegment := a.Kind == recovery.CreateSegment && a.Offset > 0
	needsStep := startsSegment || a.Kind == recovery.FinishSwap || a.Kind == recovery.WriteLosses
	routine := a.Severity == recovery.Routine && !needsStep
	if routine || a.Kind == recovery.Report {
		return
	}
	file := j.Path
	detail := string(a.Kind) + ": " + a.Reason
	if len(a.Files) == 1 {
		file = j.file(a.Files[0])
	}
	if startsSegment {
		detail = fmt.Sprintf("%s at offset %d: %s", a.Kind, a.Offset, a.Reason)
	}
	if a.Detail != "" {
		detail += " (" + a.Detail + ")"
	}
	j.out.step(Recover, file, "%s", detail)
}

// reportGaps reports the offsets of the gaps that no source has filled as lost. A broker may treat them as the normal
// result of a power loss, but an old recovery point makes a damaged disk look the same.
func (j *job) reportGaps() {
	left := j.gaps
	for _, r := range slices.Concat(j.out.Restored, j.out.Lost) {
		left = checkpoint.Without(left, checkpoint.Loss{First: r.First, End: r.Last + 1})
	}
	for _, gap := range left {
		j.out.Lost = append(j.out.Lost, j.rangeOf(gap.First, gap.End, ""))
	}
	slices.SortFunc(j.out.Lost, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
}

func (j *job) recordState() {
	r := &j.result
	r.loaded = true
	r.end = max(r.end, j.log.Offsets().End) // a rehearsal of extend raises r.end without appending
	r.recoveryPoint = j.log.RecoveryPoint()
	r.start, r.startListed = j.log.StoredLogStart()
}

// warnAboutLosses says what lost offsets mean for the other copies of the partition, and for the readers of its state.
func (j *job) warnAboutLosses() {
	if len(j.out.Lost) == 0 {
		return
	}
	j.warnAboutAbsentCopies()
	for _, c := range j.opened {
		switch {
		case j.diverged[c]: // usablePart has said why
		case slices.ContainsFunc(j.out.Lost, func(r Range) bool { return r.First < c.Start || r.Last >= c.End }):
			j.out.warn("%s: %s has only the offsets from %d to before %d", j.Path, c.Name, c.Start, c.End)
		default:
			j.out.warn("%s: %s has no usable batches for the lost offsets", j.Path, c.Name)
		}
		if c.source.dir == "" {
			j.out.warn("%s: another backup than %s may have the lost offsets; "+
				"see gregor backup list, and choose one with --backup", j.Path, c.Name)
		}
	}
	const advice = "gregor copies the lost offsets from an in-sync replica after its startup. " +
		"Kafka never does, and its consumers skip them whenever this replica leads. " +
		"For Kafka, repeat the command with --from, " +
		"or move the directory away so that the broker copies the partition again"
	switch {
	case j.assignment == nil:
		j.out.warn("%s: the partition may have other replicas that still have these records. %s", j.Path, advice)
	case !j.isOnlyReplica():
		isOwn := func(id int32) bool { return id == j.dir.meta.NodeID }
		others := slices.DeleteFunc(slices.Clone(j.assignment.Replicas), isOwn)
		j.out.warn("%s: the replicas on brokers %s probably still have these records. %s",
			j.Path, strings.Trim(fmt.Sprint(others), "[]"), advice)
	}
	if j.config.Tiered {
		j.out.warn("%s: the tier may have the lost records; "+
			"a broker reads them from there once it has deleted the local segment", j.Path)
	}
	if !topic.IsRegular(j.Partition.Topic) {
		j.out.warn("%s: the lost records held internal state, so groups, "+
			"transactions or schemas may return to an earlier state", j.Path)
	}
}

// warnAboutAbsentCopies names the sources that lack the partition.
func (j *job) warnAboutAbsentCopies() {
	if len(j.lacking) > 0 {
		j.out.warn("%s: this partition is not in %s", j.Path, strings.Join(j.lacking, " or "))
	}
}

func (j *job) rangeOf(first, end int64, source string) Range {
	return Range{
		Topic: j.Partition.Topic, Partition: j.Partition.Partition, Dir: j.Path,
		First: first, Last: end - 1, Source: source,
	}
}

// reopen closes the log, runs between, and loads the log again as after a clean shutdown.
func (j *job) reopen(between func() error) error {
	at := j.log.Offsets()
	err := j.log.close()
	if err == nil {
		err = between()
	}
	if err != nil {
		return err
	}
	o := j.dir.LogOptions(j.Partition, j.config, j.assignment)
	l, err := openLog(commitlog.Options{
		FS: j.fs, Dir: j.Path, Partition: j.Partition, TopicID: j.TopicID, TopicIDRead: true,
		Config: j.config, Clean: true,
		RecoveryPoint: at.End, HighWatermark: at.End, LogStartOffset: at.LogStart, LogStartKnown: true,
		Disk: &commitlog.Disk{Caches: o.Disk.Caches, Producers: o.Disk.Producers},
	})
	if err == nil {
		j.log = l
	}
	return err
}
