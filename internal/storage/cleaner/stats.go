package cleaner

import "time"

// Stats holds the values of the cleaner's metrics. Ratios range from 0 to 1.
type Stats struct {
	Threads     []ThreadStats
	DeadThreads int // threads that have exited (DeadThreadCount)

	// Computed over the last cleaning of each thread, as in Kafka, and the last forced cleaning.
	RecopyRatio    float64       // bytes written for each byte read (cleaner-recopy-percent)
	MaxCleanTime   time.Duration // max-clean-time-secs
	MaxUtilization float64       // of the offset map (max-buffer-utilization-percent)

	// From the last assessment of all logs.
	MaxDirtyRatio      float64       // max-dirty-percent
	MaxCompactionDelay time.Duration // beyond max.compaction.lag.ms (max-compaction-delay-secs)
	Skipped            map[Skip]int  // compacted logs that were not due
	Next               *NextReport   // the log that was chosen, or nil

	SinceLastChoice time.Duration // negative before the first assessment (time-since-last-run-ms)

	Uncleanable      map[string]int   // partitions, by directory (uncleanable-partitions-count)
	UncleanableBytes map[string]int64 // their dirty bytes, by directory

	Totals Totals
}

// ThreadStats describe one thread.
type ThreadStats struct {
	Alive     bool
	Partition string // "" while the thread is idle
	Progress  ProgressReport
}

// Stats returns a snapshot. It may read timestamps of segments of uncleanable logs.
func (m *Manager) Stats() Stats {
	now := m.now()
	m.mu.Lock()
	s := Stats{
		MaxDirtyRatio:      m.mu.lastChoice.dirtiest,
		MaxCompactionDelay: m.mu.lastChoice.overdue,
		Skipped:            m.mu.lastChoice.skipped,
		SinceLastChoice:    -1,
		Uncleanable:        make(map[string]int),
		UncleanableBytes:   make(map[string]int64),
		Totals:             m.mu.totals,
	}
	if best := m.mu.lastChoice.best; best != nil {
		s.Next = &NextReport{best.partition().String(), best.ratio, best.overdue}
	}
	if at := m.mu.lastChoice.at; !at.IsZero() {
		s.SinceLastChoice = now.Sub(at)
	}
	for dir, partitions := range m.mu.uncleanable {
		s.Uncleanable[dir] = len(partitions)
	}
	pool := m.mu.pool
	last := []*Outcome{m.mu.lastForced}
	m.mu.Unlock()
	if pool != nil {
		s.addThreads(pool, now)
		for _, t := range pool.threads {
			last = append(last, t.last.Load())
		}
	}
	s.addOutcomes(last)
	m.addUncleanable(&s, now)
	return s
}

func (s *Stats) addThreads(p *pool, now time.Time) {
	for _, t := range p.threads {
		stats := ThreadStats{Alive: t.alive.Load()}
		if c := t.current.Load(); c != nil {
			stats.Partition = c.log.Partition().String()
			stats.Progress = c.report(now)
		}
		if !stats.Alive {
			s.DeadThreads++
		}
		s.Threads = append(s.Threads, stats)
	}
}

// addOutcomes computes the statistics of the last cleanings. It skips nil entries.
func (s *Stats) addOutcomes(last []*Outcome) {
	var read, written int64
	for _, out := range last {
		if out != nil {
			read += out.BytesRead
			written += out.BytesWritten
			s.MaxCleanTime = max(s.MaxCleanTime, time.Duration(out.TookMs)*time.Millisecond)
			s.MaxUtilization = max(s.MaxUtilization, out.MapUtilization)
		}
	}
	if read > 0 {
		s.RecopyRatio = float64(written) / float64(read)
	}
}

func (m *Manager) addUncleanable(s *Stats, now time.Time) {
	if len(s.Uncleanable) == 0 {
		return
	}
	for l, dir := range m.logs.Placed() {
		p := l.Partition()
		if m.uncleanable(dir, p) == nil {
			continue
		}
		config := l.Config()
		if a, err := assess(layoutOf(l), m.checkpoints.get(dir, p), &config, now); err == nil {
			s.UncleanableBytes[dir] += a.cleanableBytes
		}
	}
}
